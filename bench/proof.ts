/**
 * `npm run bench -- proof`: what idle holders add to the transaction log of Apache's server, by proving their leases. They
 * hold a lock each, with no options. The count begins when all proofs have their steady pace.
 */
import { mkdtemp, readdir, readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { printTable } from './rates.ts';
import { ask, MeasuredServer } from './servers.ts';

const HOLDERS = 100;
const WARM_UP_MS = 20_000;
const DURATION_MS = 120_000;
const DAY_MS = 86_400_000;

export async function proof(): Promise<void> {
  const folder = await mkdtemp(join(tmpdir(), 'bench-proof-'));
  await using server = await MeasuredServer.start('Apache ZooKeeper', folder, { preAllocSize: 1024 });
  await using holders = new AsyncDisposableStack();
  for (let index = 0; index < HOLDERS; index++) {
    const client = holders.use(await connect(server.hosts));
    await new InterProcessMutex(client, `/locks/${index}`).acquire();
    await sleep(WARM_UP_MS / 2 / HOLDERS);
  }
  await sleep(WARM_UP_MS / 2);
  const count = () => Promise.all([server.writeCount(), loggedBytes(join(folder, 'data', 'version-2'))]);
  const [writesBefore, bytesBefore] = await count();
  await sleep(DURATION_MS);
  const [writes, bytes] = await count();
  const version = /version: ([\d.]+)/.exec((await ask(server.port, 'srvr')) ?? '')?.[1] ?? 'unknown';
  const eachIn = (ms: number, amount: number) => (amount / HOLDERS) * (ms / DURATION_MS);
  printTable(
    ['Apache ZooKeeper', 'transactions a minute, each holder', 'MB a day, each holder'],
    [
      [
        version,
        eachIn(60_000, writes - writesBefore).toFixed(1),
        eachIn(DAY_MS, (bytes - bytesBefore) / 1e6).toFixed(2),
      ],
    ],
  );
}

/** The server fills the rest of each log with zeros. */
async function loggedBytes(folder: string): Promise<number> {
  let bytes = 0;
  for (const name of await readdir(folder)) {
    if (name.startsWith('log.')) bytes += (await readFile(join(folder, name))).findLastIndex((byte) => byte !== 0) + 1;
  }
  return bytes;
}
