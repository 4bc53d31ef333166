/**
 * Ports for servers whose port must be known before they start, and be free again after a restart. They lie below the range that the
 * system hands out. Each worker of the test runner has a range of its own, and walks through it, so no two tests get the same port.
 */
import { createServer } from 'node:net';

const PORTS_PER_WORKER = 2000;
/** Each runner numbers its workers from 1. `TEST_WORKERS_BEFORE=5` gives a second runner on one machine other ports. */
const worker = Number(process.env.TEST_WORKERS_BEFORE ?? 0) + Number(process.env.VITEST_POOL_ID ?? 0);
const first = 12_000 + (worker % 10) * PORTS_PER_WORKER;
/** Random, for two test runs on one machine. */
let next = Math.floor(Math.random() * PORTS_PER_WORKER);

export async function freePort(): Promise<number> {
  for (let tries = 0; tries < PORTS_PER_WORKER; tries++) {
    const port = first + (next++ % PORTS_PER_WORKER);
    if (await isFree(port)) return port;
  }
  throw new Error(`no free port from ${first} to ${first + PORTS_PER_WORKER}`);
}

export const freePorts = (count: number): Promise<number[]> => Promise.all(Array.from({ length: count }, freePort));

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
