/**
 * The types of the options `authorization` and `sasl`. They were plain values at first, and programs read them so. Other
 * programs put functions there. Only `any` serves both. A setter's type would not: the compiler checks an object literal
 * against the getter's.
 */
import type { Renewable } from '../asking-transport.ts';

/**
 * What a program writes must fit each half of the intersection, so it is checked. What it reads has both types at once:
 * `any` if `Read` is `any`, and the exact type if `Read` is `unknown`. Our own functions pass `unknown`.
 */
export type WithReadableSecrets<Options, Secrets extends keyof Options, Read> = {
  [Name in keyof Options]: Name extends 'sasl' ? Options[Name] | IfAny<Read, Renewable<WidenedSasl>> : Options[Name];
} & { readonly [Name in Secrets]?: Read };

/** Before TypeScript 5.7, the `any` makes the compiler widen `'DIGEST-MD5'` to `string`. */
type WidenedSasl = { readonly mechanism: string; readonly [name: string]: unknown };

type IfAny<T, Then> = 0 extends 1 & T ? Then : never;
