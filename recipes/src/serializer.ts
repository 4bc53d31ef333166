/**
 * Converts values to and from znode data, for caches, nodes, queues, shared values and discovery (Curator's
 * `QueueSerializer`, `InstanceSerializer` and `ModelSerializer`).
 *
 * What must always hold: every recipe expects unreadable data from other clients. It causes a
 * {@link DeserializationError}, which names the znode, and never ends the recipe (CURATOR-574, 609).
 */
import { InvalidArgumentError, type Stat, ZooKeeperError } from 'zookeeper-client-ts';
import { nameOfKind, shareClasses } from 'zookeeper-client-ts/internal';

/** Both methods are synchronous, and must not keep or modify their argument. */
export interface Serializer<T> {
  /** Its errors reach the caller that writes the value. */
  serialize(value: T): Uint8Array;
  /** Throws any error for invalid data. It may receive empty data, from znodes that were created as parents. */
  deserialize(data: Uint8Array): T;
}

/** Passes bytes through unchanged. This is the default serializer. */
export const bytes: Serializer<Uint8Array> = {
  serialize(value) {
    if (value instanceof Uint8Array) return value;
    const advice = 'pass a serializer, such as `string` or `json()`';
    throw new InvalidArgumentError(
      'value',
      `without a serializer it must be bytes, not ${nameOfKind(value)}: ${advice}`,
    );
  },
  deserialize: (data) => data,
};

/**
 * The serializer that a recipe was given, or {@link bytes}. A recipe that only reads or only writes needs one method.
 * @throws InvalidArgumentError
 */
export function toSerializer<T>(given: Serializer<T> | undefined, argument = 'serializer'): Serializer<T> {
  // Without a serializer, T is its default, Uint8Array.
  const serializer = given ?? (bytes as Serializer<unknown> as Serializer<T>);
  if (typeof serializer.serialize === 'function' || typeof serializer.deserialize === 'function') return serializer;
  throw new InvalidArgumentError(argument, `a serializer is needed, not ${nameOfKind(given)}: ${adviceFor(given)}`);
}

function adviceFor(given: unknown): string {
  if (typeof given === 'function' && given.prototype?.serialize !== undefined) return `write new ${given.name}()`;
  if (typeof given === 'function' && given.name === json.name) return 'call it: json()';
  return 'pass `json()`, `string`, or an object with serialize and deserialize';
}

/** The last argument of a recipe whose values are `T`: bytes need no options, others need a serializer. */
export type OptionsFor<T, Options> = Uint8Array extends T ? [options?: Options] : [options: Options];

/** Text in UTF-8. Invalid bytes cause an error instead of replacement characters. */
export const string: Serializer<string> = {
  serialize: (value) => encoder.encode(value),
  deserialize: (data) => decoder.decode(data),
};

/**
 * JSON in UTF-8.
 * @param parse validates and converts the parsed JSON, and throws if it is invalid (a schema's `parse`, for example).
 *   By default nothing is validated.
 */
export function json<T>(parse: (value: unknown) => T = unchecked): Serializer<T> {
  return {
    serialize(value) {
      const text: string | undefined = JSON.stringify(value);
      if (text === undefined) throw new TypeError(`JSON can't represent a value of type ${typeof value}`);
      return string.serialize(text);
    },
    deserialize: (data) => parse(JSON.parse(string.deserialize(data))),
  };
}

/** Trusts the caller's type. */
const unchecked = <T>(value: unknown): T => value as T;

const encoder = new TextEncoder();
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

/** The serializer cannot read a znode's data. `cause` says why. */
export class DeserializationError extends ZooKeeperError {
  override readonly name = 'DeserializationError';
  override readonly code = 'DESERIALIZATION';
}

shareClasses({ DeserializationError });

/** The value of a znode. @throws DeserializationError */
export function deserialize<T>(serializer: Serializer<T>, path: string, data: Uint8Array, stat?: Stat): T {
  try {
    return serializer.deserialize(data);
  } catch (cause) {
    const version = stat === undefined ? '' : `version ${stat.version}, `;
    const reason = cause instanceof Error ? cause.message : String(cause);
    throw new DeserializationError(`the data can't be read: ${path} (${version}${data.length} bytes): ${reason}`, {
      path,
      cause,
    });
  }
}
