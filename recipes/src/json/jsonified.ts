/** The types of values that have been through JSON. */

/**
 * What JSON leaves of a `T`: a `Date` is a `string`, and methods are gone. It is `T` itself if nothing changes. Generic
 * code may use it as a `T`.
 */
export type Jsonified<T> = { same: T; changed: Parsed<T> }[KeyOf<Verdict<T>>];

/** While `T` is open, the compiler takes this for the union of its branches. That is `string`, which stands for `same`. */
type Verdict<T> = [Parsed<T>, T] extends [T, Parsed<T>] ? string : 'changed';

/** The outer condition makes the compiler put that union in. */
type KeyOf<Answer> = Answer extends unknown ? (string extends Answer ? 'same' : 'changed') : never;

/** JSON refuses the collections, so only a serializer can have stored them. */
type Kept = string | number | boolean | bigint | ArrayBufferView | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>;

type Parsed<T> = T extends Kept
  ? T
  : T extends { toJSON(): infer Json }
    ? Json
    : T extends readonly (infer Item)[]
      ? Item[] extends T
        ? Parsed<Item>[]
        : { [Index in keyof T]: Parsed<T[Index]> }
      : T extends object
        ? { [Key in keyof T as T[Key] extends (...args: never) => unknown ? never : Key]: Parsed<T[Key]> }
        : T;
