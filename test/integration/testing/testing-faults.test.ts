/** Faults on purpose: what a client sees of them, and what the server has done. */
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type CuratorFramework, connect, RetryNTimes } from 'zookeeper-client-ts';
import { CuratorCache, DistributedQueue, string } from 'zookeeper-recipes-ts';
import { TestingCluster, TestingServer } from 'zookeeper-server-ts/testing';

let server: TestingServer;
let client: CuratorFramework;

beforeEach(async () => {
  server = await TestingServer.start();
  client = await connect(server.connectString, { sessionTimeoutMs: 10_000, retry: new RetryNTimes(0, 0) });
});
afterEach(async () => {
  await client.close();
  await server.close();
});

describe('the answer to the next request', () => {
  it('is lost: the request was carried out, the client knows nothing, and the session goes on', async () => {
    const { sessionId } = client;
    const fault = server.next('create').loseAnswer();
    await client.getChildren('/');
    const before = client.checkExists('/');
    await expect(client.create('/a')).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
    expect(await before).toBeDefined();
    await client.blockUntilConnected();
    expect(await client.checkExists('/a')).toBeDefined();
    await client.create('/b');
    expect([fault.count, fault.isEnded]).toEqual([1, true]);
    expect(client.sessionId).toBe(sessionId);
  });

  it('is lost of a queue that puts once, in a transaction', async () => {
    await using patient = await connect(server.connectString, {
      sessionTimeoutMs: 10_000,
      retry: new RetryNTimes(5, 10),
    });
    const queue = new DistributedQueue(patient, '/queue', { serializer: string });
    await queue.put('first');
    const fault = server.next('create', { path: '/queue' }).loseAnswer();
    await queue.put('second');
    expect(fault.count).toBe(1);
    expect(await client.getChildren('/queue')).toHaveLength(2);
    // Its znode goes with the tree, and with it the only proof that the last one was stored.
    server.next('create', { path: '/queue' }).loseAnswer();
    const unknown = queue.put('third');
    await patient.waitForState('SUSPENDED');
    expect(server.snapshot().znodes.filter(({ path }) => path.startsWith('/queue/'))).toHaveLength(3);
    await server.reset();
    await expect(unknown).rejects.toMatchObject({ code: 'CONNECTION_LOSS' });
  });

  it('is late: the change is there before, and answers of the client keep their order', {
    tags: ['measures'],
  }, async () => {
    await using other = await connect(server.connectString);
    server.next('setData', { path: '/a' }).delayAnswer(300);
    await client.create('/ab');
    await client.create('/a');
    const answers: string[] = [];
    const start = performance.now();
    const calls = [
      client.setData('/ab', 'x').then(() => answers.push('/ab')),
      client.setData('/a', 'x').then(() => answers.push('/a')),
      client.getData('/a').then(() => answers.push('get')),
    ];
    await expect.poll(async () => (await other.getData('/a')).data.toString(), { interval: 5 }).toBe('x');
    expect(answers).toEqual(['/ab']);
    await Promise.all(calls);
    expect(performance.now() - start).toBeGreaterThan(299);
    expect(answers).toEqual(['/ab', '/a', 'get']);
  });
});

describe('every write', () => {
  it('is refused until the fault ends, and reads are not', async () => {
    await client.create('/a');
    {
      using fault = server.every('write').refuse('QUOTA_EXCEEDED');
      const refused = { code: 'QUOTA_EXCEEDED' };
      const calls = [
        client.setData('/a', 'x'),
        client.create('/b'),
        client.delete('/a'),
        client.transaction([client.op.create('/c')]),
      ];
      for (const call of calls) await expect(call).rejects.toMatchObject(refused);
      expect((await client.getData('/a')).data.toString()).toBe('');
      expect(fault.count).toBe(4);
    }
    await client.setData('/a', 'x');
    server.every().refuse('NO_AUTH');
    await expect(client.getData('/a')).rejects.toMatchObject({ code: 'NO_AUTH' });
    await server.reset();
    expect(await client.getChildren('/')).toEqual(['zookeeper']);
  });

  it('is refused by all servers of a cluster', async () => {
    await using cluster = await TestingCluster.start(3);
    await using first = await connect(cluster.connectStringOf(1));
    await using second = await connect(cluster.connectStringOf(2));
    cluster.every('create').refuse('NO_AUTH');
    for (const one of [first, second]) await expect(one.create('/a')).rejects.toMatchObject({ code: 'NO_AUTH' });
    await cluster.reset();
    await first.create('/a');
  });
});

it('meets one read of a tree that is read in batches, and takes no batch for a transaction', async () => {
  const paths = Array.from({ length: 200 }, (_, at) => `/tree/${at}`);
  await client.transaction(['/tree', ...paths].map((path) => client.op.create(path)));
  const errors: unknown[] = [];
  client.on('error', (error) => errors.push(error));
  const transaction = server.next('transaction').refuse('BAD_VERSION');
  server.next('getData', { path: '/tree/99' }).refuse('NO_AUTH');
  await using cache = await new CuratorCache(client, '/tree').start();
  expect([cache.size, transaction.count, errors]).toMatchObject([200, 0, [{ code: 'NO_AUTH', path: '/tree/99' }]]);
});

it('refuses faults that make no sense, and says what there is', () => {
  expect(() => server.next('exists' as never)).toThrow(/no operation exists, but create, delete, .*checkExists/);
  expect(() => server.every().refuse('NOAUTH' as never)).toThrow('NOAUTH is not a server error code');
  expect(() => server.every().delayAnswer(-1)).toThrow("can't be delayed by -1 ms");
});
