/**
 * A read-write lock: readers of a catalog work together, a writer works alone, and one that has written goes on as a
 * reader without letting another writer in between.
 *
 *     npx tsx node_modules/curator-ts/examples/read-write-lock.ts
 *
 * It uses the folder ./data, unless CONNECT names your servers.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, InterProcessReadWriteLock, LockUpgradeError } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const connectString = process.env.CONNECT ?? embedded('./data');
await using alice = await connect(connectString);
await using bob = await connect(connectString);

const catalogs = [alice, bob].map((client) => new InterProcessReadWriteLock(client, '/example/catalog'));
const [ofAlice, ofBob] = catalogs as [InterProcessReadWriteLock, InterProcessReadWriteLock];

let readers = 0;
let most = 0;
await Promise.all(
  catalogs.map(({ readLock }) =>
    readLock.using(async () => {
      most = Math.max(most, ++readers);
      // The readers wait for each other here. With an exclusive lock this would deadlock.
      while (most < catalogs.length) await sleep(10);
      readers--;
    }),
  ),
);
console.log(`readers at the same time: ${most}`);

// The lock is fair: alice asked first, so bob reads after she has written.
const catalog: string[] = [];
const writing = await ofAlice.writeLock.acquire();
const bobReads = ofBob.readLock.using(() => console.log(`bob reads: ${catalog.join(', ')}`));
catalog.push('apples', 'pears');

// Downgrade from writing to reading, with no other writer in between.
const reading = await ofAlice.readLock.acquire({ owner: writing });
await writing.release();
await bobReads;
console.log(
  `alice still reads: ${reading.isHeld()}; bob could write: ${(await ofBob.writeLock.tryAcquire()) !== undefined}`,
);

// An upgrade would deadlock, so it is refused.
try {
  await ofAlice.writeLock.acquire({ owner: reading });
} catch (error) {
  if (!(error instanceof LockUpgradeError)) throw error;
  console.log('from reading to writing: refused');
}
await reading.release();
