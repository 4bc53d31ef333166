import { beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest';
import { FakeServers, settle } from '../fake-client.fixture.ts';
import { oncePerPeriod } from './once-per-period.ts';
import { schedule } from './schedule.ts';

const work = () => undefined;

it.each<[unknown, unknown, RegExp]>([
  [{}, work, /needs cron or everyMs/],
  ['0 3 * * *', work, /takes an object with options/],
  [{ cron: '* * * * *', everyMs: 1 }, work, /not both/],
  [{ cron: 5 }, work, /a number is no text: write minute, hour/],
  [{ cron: '' }, work, /is invalid .*: write minute, hour/],
  [{ cron: '61 * * * *' }, work, /minute: 61.*: write minute, hour/],
  [{ cron: '0 0 0 1 1 * 2030' }, work, /has 7 parts/],
  [{ cron: '2030-01-01T00:00:00' }, work, /is invalid/],
  [{ cron: '@reboot' }, work, /is invalid/],
  [{ cron: '0 0 30 2 *' }, work, /no day that exists/],
  [{ cron: '* * * * *', timeZone: 'Berlin' }, work, /"Berlin" is unknown: pass an IANA name/],
  [{ cron: '* * * * *', timeZone: '' }, work, /pass an IANA name/],
  [{ cron: '* * * * *', timeZone: null }, work, /pass an IANA name/],
  [{ everyMs: 1_000, timeZone: 'Europe/Berlin' }, work, /use cron for local times/],
  [{ everyMs: 0 }, work, /everyMs.*whole number from 1/],
  [{ everyMs: '1000' }, work, /everyMs/],
  [{ everyMs: 1, catchUp: true }, work, /'skip', 'once' or 'all'/],
  [{ everyMs: 1, id: 7 }, work, /id.*a text is needed/],
  [{ cron: '60/5 * * * *' }, work, /is invalid/],
  [{ cron: '5/0 * * * *' }, work, /is invalid/],
  [{ everyMs: 1, attempts: 0 }, work, /attempts.*whole number from 1/],
  [{ everyMs: 1, maxCrashes: 1.5 }, work, /maxCrashes/],
  [{ everyMs: 1, retryPauseMs: -1 }, work, /retryPauseMs/],
  [{ everyMs: 1, timeoutMs: '1s' }, work, /timeoutMs/],
  [{ everyMs: 1 }, { queue: { add: work }, data: 1, key: '' }, /key.*0 characters/],
  [{ everyMs: 1 }, { queue: { add: work }, data: 1, priority: 0.5 }, /priority/],
  [{ everyMs: 1 }, { queue: { add: work }, data: 1, id: 7 }, /id.*a string is needed/],
  [{ everyMs: 1 }, { queue: { add: work }, data: 1, skipIfUnfinished: true }, /pass a JobQueue/],
  [{ everyMs: 1 }, undefined, /a function or \{ queue, data \}/],
  [{ everyMs: 1 }, { queue: '/jobs', data: 1 }, /a function or \{ queue, data \}/],
  [{ everyMs: 1 }, { queue: { add: work } }, /a function or \{ queue, data \}/],
])('schedule refuses %j with %o at the call', (options, given, message) => {
  const { framework } = new FakeServers().newClient();
  const call = () => Reflect.apply(schedule, undefined, [framework, '/job', options, given]);
  expect(call).toThrow(
    expect.objectContaining({ name: 'InvalidArgumentError', message: expect.stringMatching(message) }),
  );
});

it("refuses a path that is too long for a job's id", () => {
  const { framework } = new FakeServers().newClient();
  const job = { queue: { add: work }, data: 1 };
  expect(() => schedule(framework, `/${'a'.repeat(231)}`, { everyMs: 1 }, job)).toThrow(/at most 231 characters/);
});

it.each([
  [undefined, 'default'],
  ['alpha', 'alpha'],
])('with the id %s, the znodes of both functions hold the name %s', async (id, name) => {
  const servers = new FakeServers();
  const { framework } = servers.newClient().start();
  const stops = [
    schedule(framework, '/a', { everyMs: 60_000, id }, work),
    oncePerPeriod(framework, '/b', 60_000, work, { id }),
  ];
  await settle();
  const names = ['/a', '/b'].map((path) => String(servers.read(`${path}/${servers.childrenOf(path)[0]}`).data));
  expect(names).toEqual([name, name]);
  await Promise.all(stops.map((stop) => stop()));
});

it('stores version 1 of its layout', async () => {
  const servers = new FakeServers();
  const stop = schedule(servers.newClient().start().framework, '/job', { cron: '0 3 * * *' }, work);
  await settle();
  expect(String(servers.read('/job-schedule-state').data)).toBe(
    '{"schedule":1,"cron":"0 3 * * *","timeZone":"UTC","catchUp":"once","since":1000}',
  );
  await stop();
});

it.each([
  [{ prority: 1 }, /no option "prority".*did you mean priority/],
  [{ id: 'all' }, /gives all its jobs one id/],
])('refuses a job with %j', (options, message) => {
  const { framework } = new FakeServers().newClient().start();
  const job = { queue: { add: work }, data: 1, ...options };
  expect(() => schedule(framework, '/job', { everyMs: 60_000 }, job)).toThrow(message);
});

describe('a schedule that one process starts twice', () => {
  const HOURLY = { everyMs: 3_600_000 };
  let clients: ReturnType<FakeServers['newClient']>[];
  beforeEach(() => {
    clients = [];
  });
  const newClient = () => clients[clients.push(new FakeServers().newClient().start()) - 1];
  const alerts = () => clients.flatMap(({ logged }) => logged.filter((line) => line.startsWith('alert')));

  it('on new clients is logged once, also if the module is loaded anew each time', async () => {
    for (let count = 0; count < 3; count++) {
      vi.resetModules();
      const loaded = await import('./schedule.ts');
      const stop = loaded.schedule(newClient().framework, '/reloaded', HOURLY, work);
      onTestFinished(() => stop());
    }
    expect(alerts()).toEqual([expect.stringContaining('two clients of this process run the schedule at /reloaded')]);
  });

  it('on one client is refused whatever the ids, until the first is told to close', async () => {
    const { framework } = new FakeServers().newClient();
    const first = schedule(framework, '/latent', { ...HOURLY, id: 'one' }, work);
    const again = () => oncePerPeriod(framework, '/latent', 60_000, work, { id: 'other' });
    expect(again).toThrow(expect.objectContaining({ code: 'RECIPE_STATE', path: '/latent' }));
    const closing = first.close();
    await using _second = again();
    await closing;
    await first.close();
    expect(again).toThrow('already runs a schedule');
  });

  it('is not logged after a stop or a closed client, on other servers, or for clients with ids of their own', async () => {
    const [closed, elsewhere] = [newClient(), newClient()];
    elsewhere.zookeeper.connectString = 'other:2181';
    await schedule(newClient().framework, '/quiet', HOURLY, work).close();
    schedule(closed.framework, '/quiet', HOURLY, work);
    closed.close();
    await using _one = schedule(newClient().framework, '/quiet', HOURLY, work);
    await using _elsewhere = schedule(elsewhere.framework, '/quiet', HOURLY, work);
    await using _named = schedule(newClient().framework, '/quiet', { ...HOURLY, id: 'named' }, work);
    expect(alerts()).toEqual([]);
  });
});
