/** `waitUntilExists` and `waitUntilGone`. The contract has their limits, aborts, outages and closing. */
import { describe, expect, it } from 'vitest';
import { connected } from '../../support/recipes/clients.fixture.ts';

describe.each([
  ['with', 'LATEST'],
  ['without', 'ZOOKEEPER_3_5'],
] as const)('%s persistent watches', (_, zookeeperCompatibility) => {
  async function start() {
    const run = await connected({ zookeeperCompatibility });
    const results: unknown[] = [];
    const begin = (wait) => run.perform(() => void wait().then((result) => results.push(result)));
    const change = async (write) => {
      await run.runFor(100);
      await run.performElsewhere(write);
      await run.runFor(100);
    };
    return { run, client: run.client, other: run.other, results, begin, change };
  }

  it('a wait ends at once if the znode is as it shall be, and leaves no watch', async () => {
    const { run, client } = await start();
    expect(await run.perform(() => client.waitUntilGone('/a/b'))).toBeUndefined();
    expect(await run.perform(() => client.waitUntilExists('/'))).toMatchObject({ ephemeralOwner: 0n });
    await run.runFor(100);
    expect(run.server.view().watches.total).toBe(0);
  });

  it('a wait in a namespace goes on through other changes', async () => {
    const { run, client, other, results, begin, change } = await start();
    const view = client.usingNamespace('shop');
    await begin(() => view.waitUntilExists('/a/b'));
    await change(() => other.create('/shop/a', { parents: true }));
    expect(results).toEqual([]);
    await change(() => other.create('/shop/a/b', { data: 'x' }));
    expect(results.splice(0)).toMatchObject([{ dataLength: 1 }]);

    await begin(() => view.waitUntilGone('/a/b'));
    await change(() => other.setData('/shop/a/b', 'y'));
    await change(() => other.create('/shop/a/b/c'));
    expect(results).toEqual([]);
    await change(() => other.delete('/shop/a/b', { children: true }));
    expect([results, run.server.view().watches.total]).toEqual([[undefined], 0]);
  });

  it('a wait that gives up leaves the watch of another on the same path', async () => {
    const { run, client, other, results, begin, change } = await start();
    await begin(() => client.waitUntilExists('/a'));
    await expect(run.perform(() => client.waitUntilExists('/a', { timeoutMs: 500 }))).rejects.toMatchObject({
      code: 'OPERATION_TIMEOUT',
      path: '/a',
    });
    await change(() => other.create('/a'));
    expect(results).toHaveLength(1);
  });

  it('a wait sees what has happened while its session expired', async () => {
    const { run, client, other, results, begin, change } = await start();
    const { sessionId } = client;
    await run.perform(() => client.create('/mine', { mode: 'EPHEMERAL' }));
    await begin(() => Promise.all([client.waitUntilGone('/mine'), client.waitUntilExists('/a')]));
    await run.runFor(100);
    run.wire.refuses = true;
    await run.perform(() => run.wire.breakAll());
    await run.runUntil(() => !run.hasSession(sessionId), 60_000);
    await change(() => other.create('/a'));
    expect(results).toEqual([]);
    run.wire.refuses = false;
    await run.runUntil(() => results.length > 0, 60_000);
  });
});

it('a wait rejects a wrong path, option or limit', async () => {
  const run = await connected();
  for (const [path, options] of [['a'], ['/a', { timeout: 5 }], ['/a', { timeoutMs: 0 }], ['/a', { signal: 1 }]])
    for (const method of ['waitUntilExists', 'waitUntilGone'])
      await expect(run.perform(() => run.client[method](path, options))).rejects.toMatchObject({
        code: 'INVALID_ARGUMENT',
      });
});
