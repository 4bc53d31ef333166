/** A client that runs for long keeps nothing of what has ended, and calls that wait can't fill its heap. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { queryObjects } from 'node:v8';
import { expect, it } from 'vitest';
import { connect, ZooKeeper } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

/** It collects the garbage first. */
const countOf = (type: new (...args: never[]) => object): number => queryObjects(type, { format: 'count' });

it('a client forgets the sessions that it has lost', async () => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  for (let count = 0; count < 10; count++) {
    const { sessionId } = client;
    await server.expireSession(sessionId ?? expect.unreachable());
    await expect.poll(() => client.sessionId !== sessionId && client.state, { timeout: 10_000 }).toBe('RECONNECTED');
  }
  // The last lost session may still be in use.
  expect(countOf(ZooKeeper)).toBeLessThanOrEqual(2);
});

it.each(['after', 'before'])('a loop forgets its locks, if each turn takes the next %s it ends', async (when) => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  class Turn {}
  const turns = new WeakMap<object, Turn>();
  const last = Promise.withResolvers<number>();
  const turn = (number: number, onHeld?: () => void): void =>
    void new InterProcessMutex(client, `/locks/${number}`)
      .using(async (held) => {
        turns.set(held, new Turn());
        onHeld?.();
        if (number === 100) last.resolve(countOf(Turn));
        else if (when === 'before') await new Promise<void>((resolve) => turn(number + 1, resolve));
        else setTimeout(() => turn(number + 1));
      })
      .catch(last.reject);
  turn(1);
  expect(await last.promise).toBeLessThan(20);
});

/** Makes calls without awaiting them until one is refused. Prints why, and the share of the heap that is in use then. */
const FLOOD = `
  import { connect } from 'zookeeper-client-ts';
  import * as recipes from 'zookeeper-recipes-ts';
  const logger = { debug() {}, info() {}, warn() {}, error() {} };
  const client = await connect(process.argv[1], { logger });
  const text = () => crypto.getRandomValues(Buffer.alloc(20_000)).toString('hex');
  const serializer = recipes.string;
  const make = await (async () => { SET_UP })();
  console.error('ready');
  if (process.argv[2] === 'offline') await client.waitForState('SUSPENDED');
  let refusal;
  while (refusal === undefined) {
    for (let count = 0; count < 100; count++) make().catch((error) => (refusal ??= error));
    await new Promise(setImmediate);
  }
  gc();
  console.log(JSON.stringify({ message: refusal.message, share: process.memoryUsage().heapUsed / 2 ** 26 }));
  process.kill(process.pid, 'SIGKILL');
`;

const FLOODS = {
  setData: `return () => client.setData('/a', 'here')`,
  'setData of long texts': `return () => client.setData('/a', text())`,
  transaction: `return () => client.transaction([client.op.check('/a'), client.op.setData('/a', 'here')])`,
  add: `const jobs = new recipes.JobQueue(client, '/a'); return () => jobs.add('mail')`,
  'add of long texts': `const jobs = new recipes.JobQueue(client, '/a'); return () => jobs.add(text())`,
  'put of long texts': `const queue = new recipes.DistributedQueue(client, '/a', { serializer }); return () => queue.put(text())`,
  increment: `return () => new recipes.DistributedAtomicLong(client, '/a').increment()`,
  'a model of long texts': `const Text = recipes.model('/a', serializer); return () => Text.at(client).set(text())`,
  'a node of long texts': `const node = new recipes.PersistentNode(client, '/a', { serializer }).start(); return () => node.setData(text())`,
  'a lock': `const mutex = new recipes.InterProcessMutex(client, '/a'); return () => mutex.using(() => undefined)`,
};

const ROWS = Object.entries(FLOODS).flatMap(([name, setUp]) =>
  ['without replies', 'offline'].map((state) => [name, state, setUp]),
);

it.each(ROWS)(
  'a flood of %s, %s, is refused before it fills a heap of 64 MiB',
  { tags: ['measures'] },
  async (_, state, setUp) => {
    await using server = await TestingServer.start();
    const program = FLOOD.replace('SET_UP', setUp);
    const flags = ['--expose-gc', '--max-old-space-size=64', '--input-type=module'];
    const running = promisify(execFile)(process.execPath, [...flags, '--eval', program, server.connectString, state], {
      cwd: import.meta.dirname,
    });
    running.child.stderr?.once('data', () => (state === 'offline' ? server.stop() : server.pause()));
    const { stdout, stderr } = await running.catch((killed) => killed);
    expect(stdout, stderr).not.toBe('');
    const { message, share } = JSON.parse(stdout);
    if (state !== 'offline') server.resume();
    expect(message).toContain('await some before you make more');
    expect(share).toBeLessThan(0.85);
  },
);
