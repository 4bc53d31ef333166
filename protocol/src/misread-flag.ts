/**
 * Whether a value says "no" to a person but is truthy to JavaScript, such as `'false'` from an environment variable.
 */
export const isMisreadFlag = (value: unknown): boolean =>
  typeof value === 'string' && /^\s*(false|f|0+(\.0*)?|no|n|off|disabled?|never|none|null|undefined)\s*$/i.test(value);
