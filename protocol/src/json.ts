/**
 * Adds a `toJSON` that writes bigints as strings, because `JSON.stringify` rejects them. It is not enumerable, so
 * copies, comparisons and `structuredClone` ignore it.
 */
export const withJson = <T extends object>(result: T): T => Object.defineProperty(result, 'toJSON', TO_JSON);

/** The own properties, with bigints as decimal numbers in text. */
export function toJson(this: object): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(this).map(([name, value]) => [name, typeof value === 'bigint' ? String(value) : value]),
  );
}

const TO_JSON: PropertyDescriptor = { value: toJson, enumerable: false, configurable: true, writable: true };
