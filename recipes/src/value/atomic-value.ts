/**
 * A value that clients change atomically, without a lock (Curator's `DistributedAtomicValue`, compatible with it on the
 * same path).
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { checkOptions, optionNames, shareClasses } from 'zookeeper-client-ts/internal';
import { type OptionsFor, type Serializer, toSerializer } from '../serializer/serializer.ts';
import { type AtomicOptions, AtomicZnode } from './atomic-znode.ts';

export interface AtomicValueOptions<T = Uint8Array> extends AtomicOptions {
  /** Converts the value to and from the znode's data. By default the value is bytes. */
  readonly serializer?: Serializer<T> | undefined;
}

const OPTIONS = optionNames<keyof AtomicValueOptions<unknown>>({ serializer: true, retry: true, promotedToLock: true });

/**
 * A value that clients change atomically, without a lock. Where there is no znode, the value is undefined.
 * `AtomicZnode` states what a change promises.
 *
 * ```ts
 * const leader = new DistributedAtomicValue(client, '/epoch', { serializer: json<Epoch>() });
 * const result = await leader.compareAndSet(known, next);
 * if (!result.succeeded) return result.preValue;
 * ```
 */
export class DistributedAtomicValue<T = Uint8Array> extends AtomicZnode<T, undefined> {
  constructor(client: CuratorFramework, path: string, ...[options = {}]: OptionsFor<T, AtomicValueOptions<T>>) {
    checkOptions('new DistributedAtomicValue(client, path, options)', options, OPTIONS);
    const { serializer, ...atomicOptions } = options;
    super(client, path, { serializer: toSerializer(serializer), missing: undefined, options: atomicOptions });
  }
}

shareClasses({ DistributedAtomicValue });
