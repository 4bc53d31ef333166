import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';

/** It has a process of its own, so that the heap is the client's alone. */
const PROGRAM = `
  import { connect } from 'zookeeper-client-ts';
  import { lockManager } from 'zookeeper-recipes-ts';
  const client = await connect(process.argv[1], { sessionTimeoutMs: 40_000 });
  const locks = lockManager(client, '/locks');
  let [asked, granted] = [0, 0];
  async function lock(count) {
    const end = asked + count;
    const caller = async (_, index) => {
      const options = index % 2 === 0 ? {} : { timeoutMs: 60_000, signal };
      while (asked < end) await locks.request('order-' + asked++, options, () => granted++);
    };
    await Promise.all(Array.from({ length: 200 }, caller));
    const znodes = await client.zookeeper.getAllChildrenNumber('/');
    gc();
    return { granted, znodes, heapBytes: process.memoryUsage().heapUsed };
  }
  const { signal } = new AbortController();
  await client.create('/locks');
  const { znodes } = await lock(0);
  console.log(JSON.stringify({ znodes, warm: await lock(50_000), after: await lock(1_000_000) }));
  await client.close();
`;

it("a million names, each locked once, leave the server's znodes and the client's heap where they were", {
  tags: ['measures'],
  timeout: 400_000,
}, async () => {
  // The server does not help.
  await using server = await TestingServer.start({ containerCheckIntervalMs: 3_600_000 });
  const words = ['--expose-gc', '--input-type=module', '--eval', PROGRAM, server.connectString];
  const { stdout } = await promisify(execFile)(process.execPath, words, { cwd: import.meta.dirname, timeout: 390_000 });
  const { znodes, warm, after } = JSON.parse(stdout);
  console.info(stdout);
  expect(after).toMatchObject({ granted: 1_050_000, znodes });
  // A single pointer for each name would take four times as much.
  expect(after.heapBytes - warm.heapBytes).toBeLessThan(2_000_000);
});
