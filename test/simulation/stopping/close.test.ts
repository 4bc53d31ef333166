/** What `client.close()` waits for besides callbacks, and what it does not wait for. */
import { describe, expect, it } from 'vitest';
import {
  DistributedAtomicLong,
  DistributedBarrier,
  InterProcessMutex,
  lead,
  makeServiceInstance,
  model,
  ServiceDiscovery,
  SimpleDistributedQueue,
  schedule,
  string,
} from 'zookeeper-recipes-ts';
import { forever, stage } from './drain.fixture.ts';
import { jobsOf, queueOf } from './places.fixture.ts';

async function service(options = {}) {
  const staged = await stage({ connectionStateErrorPolicy: 'lease', ...options });
  const { run, sleep, time } = staged;
  await run.perform(() => run.client.create('/old'));
  /** The client notices at once. */
  async function cutOff(ms) {
    run.wire.refuses = true;
    run.wire.breakAll();
    void sleep(ms).then(() => (run.wire.refuses = false));
    await run.runUntil(() => run.client.state === 'SUSPENDED', 1000);
  }
  /** Calls `issue` without awaiting it, and closes. */
  async function closeAfter(issue, options?) {
    let outcome: Promise<string>;
    const ms = await time(() => {
      outcome = Promise.resolve(issue(run.client)).then(
        () => 'resolved',
        ({ code }) => code,
      );
      return run.client.close(options);
    });
    return { ms, outcome: await run.perform(() => outcome) };
  }
  return { ...staged, cutOff, closeAfter };
}

const instance = () =>
  makeServiceInstance({ name: 'a', id: 'a', registrationTimeUTC: 0, address: 'a', port: 1, serviceType: 'STATIC' });

describe.each([
  ['create', (client) => client.create('/a/b', { parents: true })],
  ['setData', (client) => client.setData().forPath('/old', 'a')],
  ['delete', (client) => client.delete('/old', { children: true })],
  ['transaction', (client) => client.transaction([client.op.create('/a')])],
  ['setACL', (client) => client.setACL().forPath('/old')],
  ['ensurePath', (client) => client.ensurePath('/a/b')],
  ['createContainers', (client) => client.createContainers('/a/b')],
  ['a write of a view', (client) => client.usingNamespace('a').create('/b')],
  ['put', (client) => queueOf(client).put('a')],
  ['offer', (client) => new SimpleDistributedQueue(client, '/q').offer(Buffer.from('a'))],
  ['add', (client) => jobsOf(client).add('a')],
  ['addBulk', (client) => jobsOf(client).addBulk([{ data: 'a' }])],
  ['increment', (client) => new DistributedAtomicLong(client, '/n').increment()],
  ['setBarrier', (client) => new DistributedBarrier(client, '/b').setBarrier()],
  ["a model's set", (client) => model('/m', string).at(client).set('a')],
  ['registerService', (client) => new ServiceDiscovery(client, '/s').start().registerService(instance())],
])('close() right after %s', (_, write) => {
  it('lets it land', async () => {
    expect(await (await service()).closeAfter(write)).toEqual({ ms: 0, outcome: 'resolved' });
  });

  it('lets it land after a short outage', async () => {
    const { cutOff, closeAfter } = await service();
    await cutOff(1000);
    expect(await closeAfter(write)).toMatchObject({ outcome: 'resolved' });
  });

  it('waits no longer than its limit in a long outage', async () => {
    const { cutOff, closeAfter, warnings } = await service();
    await cutOff(60_000);
    const { ms, outcome } = await closeAfter(write, { timeoutMs: 1000 });
    expect([ms >= 1000 && ms <= 2000, outcome]).toEqual([true, 'CLIENT_CLOSED']);
    expect(warnings.at(-1)).toMatch(/time is up, and it waits no longer for (a write|\d+ writes)$/);
  });
});

describe('close()', () => {
  it('ends the session of a client without work before it returns', async () => {
    const { run } = await service();
    expect(await run.perform(() => [void run.client.close(), run.client.lifecycle])).toContain('STOPPED');
  });

  it.each([
    ['a read', (client) => client.getData('/old')],
    ['a read of a model', (client) => model('/m', string).at(client).get()],
    ['a read of a job', (client) => jobsOf(client).getJob('a')],
    ['an ephemeral znode', (client) => client.create('/e', { mode: 'EPHEMERAL' })],
    ['a call that waits for a lock', (client) => new InterProcessMutex(client, '/l').acquire()],
    ['an idle worker', (client) => jobsOf(client).work(forever)],
    ['an idle consumer', (client) => queueOf(client).onMessage(forever)],
    ['a standby', (client) => lead(client, '/l', forever)],
    ['a schedule', (client) => schedule(client, '/s', { cron: '@yearly' }, forever)],
  ])('does not wait in an outage for %s', async (_, start) => {
    const { run, cutOff, closeAfter, warnings } = await service();
    await cutOff(60_000);
    await run.perform(() => void Promise.resolve(start(run.client)).catch(() => undefined));
    await run.runFor(10);
    expect([(await closeAfter(() => undefined)).ms, warnings.filter((line) => line.includes('shutdown'))]).toEqual([
      0,
      [],
    ]);
  });

  it('does not wait for a producer that never pauses', async () => {
    const { run, closeAfter } = await service();
    const queue = queueOf(run.client);
    const produce = async () => {
      for (;;) await queue.put('a');
    };
    expect(await closeAfter(produce)).toEqual({ ms: 0, outcome: 'CLIENT_CLOSED' });
  });

  it('lets a write land that was issued after a drain', async () => {
    const { drain, closeAfter } = await service();
    await drain();
    expect(await closeAfter((client) => queueOf(client).put('a'))).toMatchObject({ outcome: 'resolved' });
  });

  it('lets two callbacks await it', async () => {
    const { run, sleep, time } = await service();
    const closes = (path) =>
      new InterProcessMutex(run.client, path).using(() => sleep(250).then(() => run.client.close()));
    expect(await time(() => Promise.all([closes('/a'), closes('/b')]))).toBe(250);
    await run.runFor(100);
    expect([run.client.lifecycle, run.timers]).toEqual(['STOPPED', 0]);
  });

  it('waits inside a callback for the others', async () => {
    const { run, sleep, time } = await service();
    void new InterProcessMutex(run.client, '/a').using(() => sleep(1000));
    await run.runFor(50);
    expect(await time(() => new InterProcessMutex(run.client, '/b').using(() => run.client.close()))).toBe(1000);
  });

  it('refuses a wrong limit, and closes nothing then. As a listener it ignores its argument', async () => {
    const { run } = await service();
    for (const wrong of [{ timeoutMs: -1 }, { timeout: 1 }])
      await expect(run.client.close(wrong)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(run.client.lifecycle).toBe('STARTED');
    for (const given of ['SIGTERM', 0, new Event('close')]) await run.perform(() => run.client.close(given));
    expect(run.client.lifecycle).toBe('STOPPED');
  });
});
