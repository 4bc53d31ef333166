/** The keys that a program passes to `shards`. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import { fingerprintOf, KEYS_MAX, type KeyList, toKeyList } from './layout.ts';

/** A key is part of a path, and a server drops the connection at a request that is too long. */
const KEY_LENGTH_MAX = 4096;

export interface Keys {
  /** By key. */
  readonly fingerprints: ReadonlyMap<string, number>;
  readonly list: KeyList;
}

/** Copies the keys. @throws InvalidArgumentError */
export function toKeys(keys: Iterable<string>): Keys {
  // A text is iterable too, and each of its characters would become a key.
  if (typeof keys !== 'object' || typeof keys?.[Symbol.iterator] !== 'function')
    throw new InvalidArgumentError('keys', `an array or another iterable of texts is needed, not ${nameOfKind(keys)}`);
  const fingerprints = new Map<string, number>();
  for (const key of keys) {
    checkKey('keys', key);
    if (key.length > KEY_LENGTH_MAX)
      throw new InvalidArgumentError('keys', `a key has ${key.length} characters: shorten it to ${KEY_LENGTH_MAX}`);
    if (fingerprints.set(key, fingerprintOf(key)).size > KEYS_MAX)
      throw new InvalidArgumentError('keys', `there are more than ${KEYS_MAX}: let one key stand for several things`);
  }
  return { fingerprints, list: toKeyList(fingerprints.values()) };
}

export function checkKey(argument: string, key: string): void {
  if (typeof key !== 'string')
    throw new InvalidArgumentError(argument, `a key is a text, not ${nameOfKind(key)}: convert it with String()`);
}
