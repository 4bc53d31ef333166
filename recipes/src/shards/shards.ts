/** Spreads keys over the instances of a service, so that each key has one owner. */

import { type CuratorFramework, InvalidArgumentError } from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  internalsOf,
  type Listenable,
  type ListenerOf,
  nameOfKind,
  optionNames,
} from 'zookeeper-client-ts/internal';
import type { CallLimit } from '../call/limited-call.ts';
import { checkRecipe, checkWhole } from '../call/recipe-arguments.ts';
import type { RecipeState } from '../lifecycle/recipe-state.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { Instance } from './instance.ts';
import { toKeys } from './keys.ts';
import type { ShardsEvents } from './run-log.ts';

/** Options of {@link shards}. */
export interface ShardsOptions {
  /**
   * The keys that this instance can work on: up to 100,000 texts of up to 4,096 characters. They are copied. Instances
   * may know different keys, and a key goes only to one that knows it. On Apache's servers, one instance holds
   * about 18,000 keys of a UUID's length: see `EphemeralLimitError`.
   */
  readonly keys: Iterable<string>;
  /**
   * This instance's name, for `ownerOf` and the console, such as its address. At most 256 characters. Default: what a
   * lock stores, as a rule `host:pid`.
   */
  readonly id?: string | undefined;
  /**
   * How long new instances and new keys wait, so that those that come together move a key only once. 500 by default, and
   * at most an hour. The shortest time of all instances applies. An instance that leaves ends the wait.
   */
  readonly settleMs?: number | undefined;
  /**
   * Makes the shares of instances that know the same keys differ by at most one key. More keys then move when an instance
   * joins or leaves. It applies while all instances have it, also those without keys. Default: false.
   */
  readonly even?: boolean | undefined;
}

/** One instance of {@link shards}. */
export interface ShardsHandle extends AsyncDisposable, Omit<Listenable<ShardsEvents>, 'on'> {
  /** This instance's name. */
  readonly id: string;
  /** `CLOSED` once it has left and all its work has returned: after `close`, a drain, or the close of its client. */
  readonly state: RecipeState;
  /** The keys whose work runs here, and whose signal has not fired. Each change makes a new set. */
  readonly ownedKeys: ReadonlySet<string>;
  /**
   * The `id` of the instance that owns the key or is about to, for routing. It answers from memory, also for keys that
   * only other instances know. During a hand-over or an outage the answer may be wrong, so the receiver must check that it
   * has the key. Undefined for an unknown key, before the first plan, and once this instance stops its keys.
   * @throws InvalidArgumentError if the key is no text
   */
  ownerOf(key: string): string | undefined;
  /**
   * Replaces this instance's keys. The work of a removed key gets its signal now, and a new key starts after `settleMs`.
   * It has no effect once this instance closes or drains.
   * @throws InvalidArgumentError, and the former keys stay
   */
  setKeys(keys: Iterable<string>): void;
  /**
   * - `error`: the work for `key` threw. Without a key, a server refused a request, or the path has another layout;
   * - `ownedKeysChanged`: at most once in a turn of the event loop;
   * - `closed`: `state` has become `CLOSED`.
   *
   * Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<ShardsEvents, Name>,
    listener: ListenerOf<ShardsEvents, Name>,
  ): () => void;
  /**
   * Leaves: fires the signals of all work, and waits until it has returned. Each key passes on when its own work has. A
   * limit ends only the wait. May be called twice. Inside the work it resolves at once.
   */
  close(options?: CallLimit): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

const OPTIONS = optionNames<keyof ShardsOptions>({ keys: true, id: true, settleMs: true, even: 'flag' });

const SETTLE_MS = 500;
const SETTLE_MS_MAX = 3_600_000;
/** The id is part of a znode's name, which all instances list. */
const ID_LENGTH_MAX = 256;

/**
 * Runs `work` for each key, in one of the processes that use the same path. It starts at once. The work must go on until
 * `ownership.signal` fires, and then return: only then does the key pass on, unless the session has ended. Each run has
 * a higher `ownership.token` than all earlier runs of its key. An Observable that the work returns runs until it ends, or
 * the signal unsubscribes.
 *
 * If the instances know the same keys, no share is more than a quarter above the mean, or one key if that is more.
 * When an instance joins or leaves, few keys move besides its own. An owner gives a key up only to an instance that
 * waits for it, and a key that nobody takes goes to the next best instance.
 *
 * Work that throws or returns before its signal starts again in the same instance. The pause before that doubles from
 * 100 ms to 30 s, and begins anew after a run of a minute. What the work throws becomes an `error` event, unless it is the
 * reason of its signal. To finish a key, remove it with `setKeys`.
 *
 * In an outage the signals fire as the client's error policy says, and the work starts again afterwards. A client that
 * drains takes no more keys, and hands over those that it has.
 *
 *     const tenants = shards(client, '/tenants', { keys }, (key, { signal, token }) => serve(key, token, signal));
 *     await tenants.close();
 *
 * @throws InvalidArgumentError
 */
export function shards(
  client: CuratorFramework,
  path: string,
  options: ShardsOptions,
  work: (key: string, ownership: Ownership) => unknown,
): ShardsHandle {
  checkRecipe(client, path);
  checkOptions('shards(client, path, options, work)', options, OPTIONS);
  const { id = Buffer.from(internalsOf(client).lockData).toString().slice(0, ID_LENGTH_MAX), settleMs = SETTLE_MS } =
    options;
  if (typeof id !== 'string') throw new InvalidArgumentError('id', `a text is needed, not ${nameOfKind(id)}`);
  if (id.length > ID_LENGTH_MAX)
    throw new InvalidArgumentError('id', `it has ${id.length} characters: shorten it to ${ID_LENGTH_MAX}`);
  checkWhole('settleMs', settleMs, { min: 0, max: SETTLE_MS_MAX });
  if (typeof work !== 'function')
    throw new InvalidArgumentError('work', `a function is needed, not ${nameOfKind(work)}`);
  return new Instance(client, path, { id, keys: toKeys(options.keys), settleMs, even: Boolean(options.even), work });
}
