import { describe, expect, it } from 'vitest';
import { type FakeClient, FakeServers, settle } from '../fake-client.fixture.ts';
import { oncePerPeriod } from './once-per-period.ts';

const HOUR_MS = 3_600_000;

/** An instance of a service that notes for which hours it has run its job. */
function instanceOf(servers: FakeServers, work: (client: FakeClient) => unknown = () => undefined) {
  const client = servers.newClient().start();
  const runs: string[] = [];
  const errors: unknown[] = [];
  client.on('error', (error) => errors.push(error));
  const stop = oncePerPeriod(client.framework, '/job', HOUR_MS, async (_leadership, period) => {
    runs.push(period.toISOString().slice(11, 16));
    await work(client);
  });
  return { client, runs, errors, stop };
}

/** In steps, with what the clients say meanwhile, so that no session ends. */
async function pass(servers: FakeServers, clients: readonly FakeClient[], ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 5_000) {
    await servers.clock.advance(5_000);
    for (const client of clients) client.renewLease();
  }
}

describe('oncePerPeriod', () => {
  it('runs the work at once, and then when each period begins, by one of all who ask for it', async () => {
    const servers = new FakeServers();
    const [a, b] = [instanceOf(servers), instanceOf(servers)];
    const clients = [a.client, b.client];
    await settle();
    expect([a.runs, b.runs]).toEqual([['00:00'], []]);
    await pass(servers, clients, HOUR_MS - 10_000);
    expect(a.runs).toEqual(['00:00']);
    await pass(servers, clients, 10_000);
    expect([a.runs, b.runs]).toEqual([['00:00', '01:00'], []]);
    await a.stop();
    await pass(servers, clients, HOUR_MS);
    expect([a.runs, b.runs]).toEqual([['00:00', '01:00'], ['02:00']]);
    await b.stop();
    expect([...a.errors, ...b.errors]).toEqual([]);
    expect(servers.clock.timers).toBe(0);
  });

  it('runs it again in the same period where it has thrown, also by another instance', async () => {
    const servers = new FakeServers();
    const a = instanceOf(servers, () => {
      throw new Error('not today');
    });
    const b = instanceOf(servers);
    await settle();
    await pass(servers, [a.client, b.client], 5_000);
    expect([a.runs, b.runs]).toEqual([['00:00'], ['00:00']]);
    expect(a.errors).toEqual([expect.objectContaining({ message: 'not today' })]);
    await Promise.all([a.stop(), b.stop()]);
  });

  it('leaves the period to the next one where the leader is lost while it works', async () => {
    const servers = new FakeServers();
    const a = instanceOf(servers, (client) => {
      servers.expire(client.sessionId);
      client.lose();
    });
    const b = instanceOf(servers);
    await settle();
    await pass(servers, [a.client, b.client], 5_000);
    expect([a.runs, b.runs]).toEqual([['00:00'], ['00:00']]);
    expect(servers.read('/job-last-run').data.toString()).toBe('1970-01-01T00:00:00.000Z');
    await Promise.all([a.stop(), b.stop()]);
  });

  it('leaves out the periods that have passed meanwhile, and none twice when the time of the servers goes back', async () => {
    const servers = new FakeServers();
    servers.create('/job-last-run', '1970-01-01T04:00:00.000Z');
    const a = instanceOf(servers);
    await pass(servers, [a.client], HOUR_MS);
    expect(a.runs).toEqual([]);
    await pass(servers, [a.client], 4 * HOUR_MS);
    expect(a.runs).toEqual(['05:00']);
    await a.stop();
    await pass(servers, [a.client], 3 * HOUR_MS);
    const b = instanceOf(servers);
    await settle();
    expect(b.runs).toEqual(['08:00']);
    await b.stop();
  });

  it('waits for the work when it is stopped, and has it done then', async () => {
    const servers = new FakeServers();
    let finish = (): void => undefined;
    const a = instanceOf(servers, () => new Promise<void>((resolve) => (finish = resolve)));
    const b = instanceOf(servers);
    await settle();
    let isStopped = false;
    const stopped = a.stop().then(() => {
      isStopped = true;
    });
    await settle();
    expect(isStopped).toBe(false);
    finish();
    await stopped;
    await settle();
    expect([a.errors, b.runs]).toEqual([[], []]);
    await b.stop();
  });

  it('needs a period', () => {
    const { framework } = new FakeServers().newClient();
    for (const periodMs of [0, -1, 1.5, Number.NaN])
      expect(() => oncePerPeriod(framework, '/job', periodMs, () => undefined)).toThrow(/periodMs/);
  });
});
