/**
 * Ten tests for a lock, a leader or a queue. Each finds a mistake that services with ZooKeeper often make. Copy a test,
 * and call your own code instead of the function above it. Each "wrong" comment shows the mistake that fails a test.
 *
 *     npx tsx node_modules/curator-ts/examples/ten-tests.ts
 *
 * For vitest, import `afterEach`, `beforeEach` and `test` from 'vitest'. For jest, remove that import. The tests also
 * pass with fake timers.
 */
import assert from 'node:assert/strict';
import { afterEach, beforeEach, test } from 'node:test';
import * as timers from 'node:timers/promises';
import {
  type CuratorFramework,
  connect,
  DistributedQueue,
  InterProcessMutex,
  LeaderSelector,
  PersistentNode,
  PersistentWatcher,
  string,
} from 'curator-ts';
import { TestingServer } from 'curator-ts/testing';

let server: TestingServer;
beforeEach(async () => {
  server = await TestingServer.start();
});
afterEach(() => server.close());

const sleep = timers.setTimeout; // the real one, also when a test fakes timers

async function until(what: string, isTrue: () => boolean | Promise<boolean>) {
  for (let looks = 0; looks < 400; looks++) {
    if (await isTrue()) return;
    await sleep(10);
  }
  assert.fail(`not within four seconds: ${what}`);
}

// 1. Two leaders
// A leader that has lost its session must stop: another instance leads now.

function startScheduler(client: CuratorFramework, runJob: (token: bigint) => Promise<unknown>) {
  const selector = new LeaderSelector(client, '/scheduler', {
    async takeLeadership(_client, { signal, token }) {
      while (!signal.aborted) await runJob(token); // wrong: while (true) await runJob(token);
    },
  });
  selector.autoRequeue(); // wrong: without this line
  selector.start();
}

test('a leader that has lost its session works no more', async () => {
  await using first = await connect(server.connectString);
  await using second = await connect(server.connectString);
  const runs: string[] = [];
  const job = (name: string) => () => {
    runs.push(name);
    return second.getData('/');
  };
  startScheduler(first, job('first'));
  await until('the first instance leads', () => runs.includes('first'));
  startScheduler(second, job('second'));
  await server.expireSession(first.sessionId);
  await until('only the second instance works', () => runs.slice(-20).every((name) => name === 'second'));
});

// 2. No leader
// An instance that has lost its leadership must rejoin the election. Otherwise, nobody leads after some outages.

test('an instance that has lost its session leads again', async () => {
  await using client = await connect(server.connectString);
  const tokens = new Set<bigint>();
  startScheduler(client, (token) => client.getData('/').then(() => tokens.add(token)));
  await until('it leads', () => tokens.size === 1);
  await server.expireSession(client.sessionId);
  await until('it leads again', () => tokens.size === 2);
});

// 3. Work that outlives its lock
// Long work must keep checking that it still holds the lock, or pass on the signal.

async function sendInvoices(client: CuratorFramework, invoices: string[], send: (invoice: string) => Promise<unknown>) {
  await new InterProcessMutex(client, '/locks/invoices').using(async ({ signal }) => {
    for (const invoice of invoices) {
      signal.throwIfAborted(); // wrong: without this line
      await send(invoice);
    }
  });
}

test('work ends when its lock is lost', async () => {
  await using client = await connect(server.connectString);
  const sent: string[] = [];
  const sending = sendInvoices(client, ['first', 'second'], async (invoice) => {
    sent.push(invoice);
    const noticed = client.waitForState('LOST');
    await server.expireSession(client.sessionId);
    await noticed;
  });
  await assert.rejects(sending);
  assert.deepEqual(sent, ['first']);
});

// 4. A late write
// The lock may be lost between the last check and the write. `transaction` writes only while it is held.

async function sell(client: CuratorFramework, askForPayment: () => Promise<unknown>) {
  await new InterProcessMutex(client, '/locks/stock').using(async (held) => {
    const stock = Number((await client.getData('/stock')).data);
    await askForPayment();
    const data = String(stock - 1);
    await held.transaction([held.op.setData('/stock', data)]); // wrong: await client.setData('/stock', data);
  });
}

test('who has lost the lock writes nothing', async () => {
  await using client = await connect(server.connectString);
  await using rival = await connect(server.connectString);
  await client.create('/stock', { data: '10' });
  const selling = sell(client, async () => {
    await server.expireSession(client.sessionId);
    await rival.setData('/stock', '0'); // the lock is free, and somebody else sells
  });
  await assert.rejects(selling);
  assert.equal(String((await client.getData('/stock')).data), '0');
});

// 5. An abandoned lock
// `Promise.race` stops the caller's wait, but does not cancel the acquisition. The lock is granted later and never
// released.

async function report(client: CuratorFramework, signal: AbortSignal) {
  const mutex = new InterProcessMutex(client, '/locks/report');
  await using _held = await mutex.acquire({ signal }); // wrong: await Promise.race([mutex.acquire(), sleep(60_000, 0, { signal })]);
}

test('a request that is cancelled does not take the lock', async () => {
  await using client = await connect(server.connectString);
  const mutex = new InterProcessMutex(client, '/locks/report');
  const held = await mutex.acquire();
  const request = new AbortController();
  const reporting = report(client, request.signal);
  await until('it waits', async () => (await mutex.getParticipantNodes()).length === 2);
  request.abort();
  await assert.rejects(reporting);
  await held.release();
  assert.ok(await mutex.tryAcquire());
});

// 6. A lost job
// A job must stay in the queue until it is done.

function startWorker(client: CuratorFramework, work: (job: string) => Promise<void>) {
  const jobs = new DistributedQueue(client, '/jobs', { serializer: string });
  jobs.onMessage(work); // wrong: jobs.onMessage(work, { delivery: 'at-most-once' });
  return jobs;
}

test('a job is done by another worker when its own is killed', async () => {
  await using client = await connect(server.connectString);
  const killed = await connect(server.connectString);
  let started = '';
  const jobs = startWorker(killed, (job) => {
    started = job;
    return new Promise(() => undefined);
  });
  await jobs.put('invoice 17');
  await until('the first worker has it', () => started === 'invoice 17');
  await killed.close(); // for the others, a killed process is one that has lost its session
  const done: string[] = [];
  startWorker(client, async (job) => void done.push(job));
  await until('the second worker does it', () => done.includes('invoice 17'));
});

// 7. A missed change
// A client gets no events for changes made while it had no session. It must read again.

async function followLimit(client: CuratorFramework, apply: (limit: number) => void) {
  const read = async () => apply(Number((await client.getData('/limit')).data));
  const watcher = new PersistentWatcher(client, '/limit');
  watcher.on('event', read);
  watcher.on('reset', read); // wrong: without this line
  watcher.start();
  await read();
}

test('a change during an outage is applied', async () => {
  await using client = await connect(server.connectString);
  await using admin = await connect(server.connectString);
  await admin.create('/limit', { data: '10' });
  let limit = 0;
  await followLimit(client, (value) => {
    limit = value;
  });
  await Promise.all([server.expireSession(client.sessionId), admin.setData('/limit', '20')]);
  await until('it applies the new limit', () => limit === 20);
});

// 8. A create whose outcome is unknown
// The server creates the znode, but its reply is lost. The client recognizes it only by a protected name.

async function placeOrder(client: CuratorFramework, data: string) {
  const order = { data, mode: 'PERSISTENT_SEQUENTIAL' } as const;
  await client.create('/orders/order-', { ...order, protect: true }); // wrong: await client.create('/orders/order-', order);
}

test('an order is placed once, also when the answer is lost', async () => {
  await using client = await connect(server.connectString);
  await client.create('/orders');
  const fault = server.next('create').loseAnswer();
  await assert.doesNotReject(placeOrder(client, 'two tickets'));
  assert.equal(fault.count, 1);
  assert.equal((await client.getChildren('/orders')).length, 1);
});

// 9. An instance that is not registered
// An ephemeral znode is deleted when its session ends. The application must create it again.

const path = '/instances/host-1';

async function startInstance(connectString: string) {
  const client = await connect(connectString);
  new PersistentNode(client, path).start(); // wrong: await client.create(path, { mode: 'EPHEMERAL', parents: true });
  return async function stop() {
    await client.close(); // wrong: without this line
  };
}

test('an instance is registered again after it has lost its session', async () => {
  const stop = await startInstance(server.connectString);
  await using client = await connect(server.connectString);
  const isRegistered = async () => (await client.checkExists(path)) !== undefined;
  await until('it is registered', isRegistered);
  await server.expireSession(server.sessions[0] ?? assert.fail('the instance has no session'));
  await until('it is registered again', isRegistered);
  await stop();
});

// 10. An instance that is gone, and still registered
// Without `close()`, an instance stays registered until its session times out. The same holds for its locks and its
// leadership.

test('an instance that has stopped is not registered', async () => {
  const stop = await startInstance(server.connectString);
  await using client = await connect(server.connectString);
  await until('it is registered', async () => (await client.checkExists(path)) !== undefined);
  await stop();
  assert.equal(await client.checkExists(path), undefined);
});
