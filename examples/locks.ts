/**
 * Locks: three workers share one report. A mutex admits one at a time, and its fencing token stops a worker that has
 * lost the lock without noticing. The example ends with a semaphore and a multi lock.
 *
 *     npx tsx node_modules/curator-ts/examples/locks.ts
 *
 * It uses the folder ./data, unless CONNECT names your servers.
 */
import {
  AcquireTimeoutError,
  connect,
  InterProcessMultiLock,
  InterProcessMutex,
  InterProcessSemaphoreV2,
} from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

/** What the lock protects. It remembers the highest token that it has seen, and refuses lower ones. */
class Report {
  readonly lines: string[] = [];
  #highestToken = 0n;

  append(line: string, { token }: { readonly token: bigint }): void {
    if (token < this.#highestToken) throw new Error(`refused, somebody else has had the lock since: ${line}`);
    this.#highestToken = token;
    this.lines.push(line);
  }
}

const connectString = process.env.CONNECT ?? embedded('./data');
await using alice = await connect(connectString);
await using bob = await connect(connectString);

// One at a time, in the order in which they came.
const report = new Report();
await Promise.all(
  [alice, bob].map(async (client, worker) => {
    const mutex = new InterProcessMutex(client, '/example/report');
    for (let line = 1; line <= 3; line++) {
      await mutex.using(async (held) => {
        report.append(`worker ${worker}, line ${line}`, held);
        // The holder enters again by showing its handle.
        await mutex.using(() => undefined, { owner: held });
      });
    }
  }),
);
console.log(`the report has ${report.lines.length} lines`);

// A caller can limit its wait, or not wait at all. Giving up leaves no znode behind.
const mutex = new InterProcessMutex(alice, '/example/report');
{
  await using _held = await mutex.acquire();
  const other = new InterProcessMutex(bob, '/example/report');
  console.log(`without waiting: ${(await other.tryAcquire()) === undefined ? 'taken' : 'free'}`);
  try {
    await other.acquire({ timeoutMs: 100 });
  } catch (error) {
    if (!(error instanceof AcquireTimeoutError)) throw error;
    console.log(error.message);
  }
}

// A worker whose session is over has lost the lock. Its signal fires. If the worker ignores that, the report refuses
// its token.
const carol = await connect(connectString);
const lost = await new InterProcessMutex(carol, '/example/report').acquire();
await carol.close();
console.log(`carol holds the lock: ${lost.isHeld()}`);
{
  await using held = await mutex.acquire();
  report.append('alice takes over', held);
}
try {
  report.append('carol goes on regardless', lost);
} catch (error) {
  console.log(error instanceof Error ? error.message : String(error));
}

// Two at a time.
const presses = new InterProcessSemaphoreV2(bob, '/example/presses', 2);
{
  await using both = await presses.acquireMany(2);
  const third = await presses.tryAcquire();
  console.log(`${both.parts.length} presses run, a third one ${third === undefined ? 'has to wait' : 'runs'}`);
}

// Both or none: if the second lock fails, the first is released.
const move = new InterProcessMultiLock(bob, ['/example/from', '/example/to']);
await move.using((held) => console.log(`both locks held: ${held.isHeld()}`), { timeoutMs: 5_000 });
