/** A 32-bit counter for concurrent writers (Curator's `DistributedAtomicInteger`: 4 bytes, big-endian). */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { shareClasses } from 'zookeeper-client-ts/internal';
import { type Arithmetic, DistributedAtomicNumber } from './atomic-number.ts';
import type { AtomicOptions } from './atomic-znode.ts';
import { int32 } from './big-endian.ts';

/** Like `DistributedAtomicLong`, but with `number` values of 32 bits. */
export class DistributedAtomicInteger extends DistributedAtomicNumber<number> {
  constructor(client: CuratorFramework, path: string, options: AtomicOptions = {}) {
    super(client, path, numbers, options);
  }
}

shareClasses({ DistributedAtomicInteger });

const numbers: Arithmetic<number> = {
  serializer: int32,
  zero: 0,
  one: 1,
  add: (a, b) => a + b,
  negate: (a) => -a,
};
