/** Work that falls due together, and blocks for a moment each time, costs its process no session. */
import { describe, expect, it } from 'vitest';
import { CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  JobQueue,
  lockManager,
  SimpleDistributedQueue,
  schedule,
  string,
} from 'zookeeper-recipes-ts';
import { messages$ } from '../../../recipes/src/rx.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const SESSION_TIMEOUT_MS = 3_000;
const TEXTS = { serializer: string };
const SIXTEEN = Array.from({ length: 16 }, (_, index) => String(index));

/** A process with two clients. `block` holds up its event loop, which simulated time can do only between events. */
async function withProcess() {
  const run = await connected();
  const process = run.world.spawn('service', { usesPromises: true });
  const ports = process.clientPorts;
  let blockedMs = 0;
  const clock = {
    now: () => ports.clock.now() + blockedMs,
    wallTime: () => ports.clock.wallTime(),
    after: (ms: number, call: () => void) => ports.clock.after(ms, call),
    soon: (call: () => void) => ports.clock.soon(call),
  };
  const block = (ms: number) => {
    blockedMs += ms;
    if (process.state === 'frozen') return;
    const thaw = () => {
      blockedMs = 0;
      run.world.thaw(process);
    };
    run.world.freeze(process);
    run.world.at(run.world.nowMs, () => run.world.at(run.world.nowMs + blockedMs, thaw));
  };
  const states: string[] = [];
  const open = async () => {
    const client = CuratorFramework.builder()
      .connectString('s1:2181')
      .sessionTimeoutMs(SESSION_TIMEOUT_MS)
      .connectionTimeoutMs(SESSION_TIMEOUT_MS)
      .retryPolicy(new RetryNTimes(5, 100))
      .ensembleTracker(false)
      .ports({ ...ports, clock })
      .build();
    await run.perform(() => client.start().blockUntilConnected());
    client.on('state', (state) => states.push(state));
    return client;
  };
  return { run, clients: [await open(), await open()] as const, block, states };
}

type Work = () => Promise<void>;
/** Stores sixteen pieces of work, and returns what starts them. */
type Kind = (clients: readonly [CuratorFramework, CuratorFramework], work: Work) => Promise<() => unknown>;

async function filledJobs(client: CuratorFramework, path = '/jobs', values = SIXTEEN) {
  const jobs = new JobQueue<string>(client, path, { partitions: 1 });
  await jobs.addBulk(values.map((data) => ({ data })));
  return jobs;
}

async function filledQueue(client: CuratorFramework) {
  const queue = new DistributedQueue<string>(client, '/queue', TEXTS);
  await Promise.all(SIXTEEN.map((value) => queue.put(value)));
  return queue;
}

const KINDS: Record<string, Kind> = {
  'the jobs of one worker': async ([client], work) => {
    const jobs = await filledJobs(client);
    return () => jobs.work(work, { concurrency: 16 });
  },
  'jobs whose time limit is shorter than their wait': async ([client], work) => {
    const jobs = await filledJobs(client);
    return () => jobs.work(work, { concurrency: 16, timeoutMs: 1_000, attempts: 1 });
  },
  'the jobs of sixteen queues and two clients': async ([one, other], work) => {
    const queues = await Promise.all(SIXTEEN.map((name, at) => filledJobs(at % 2 ? one : other, `/${name}`, [name])));
    return () => queues.map((jobs) => jobs.work(work));
  },
  'the calls of onMessage': async ([client], work) => {
    const queue = await filledQueue(client);
    return () => queue.onMessage(work, { concurrency: 16 });
  },
  'prefetched messages of a loop': async ([client], work) => {
    const queue = await filledQueue(client);
    return async () => {
      let count = 0;
      for await (const message of queue.consume({ prefetch: 16 })) {
        await work();
        const acknowledged = message.ack();
        if (++count === 16) return await acknowledged;
      }
    };
  },
  'the messages of an Observable': async ([client], work) => {
    const queue = await filledQueue(client);
    const next = (message: { ack(): Promise<void> }) => work().then(() => message.ack());
    // The client closes in the end.
    return () => messages$(queue, { prefetch: 16 }).subscribe({ next, error: () => undefined });
  },
  'the items of sixteen simple queues': async ([client], work) => {
    const queues = SIXTEEN.map((name) => new SimpleDistributedQueue(client, `/${name}`));
    await Promise.all(queues.map((queue) => queue.offer(new Uint8Array())));
    return () => queues.map((queue) => queue.take().then(work));
  },
  'the callbacks of one lock': async ([client], work) => {
    const locks = lockManager(client, '/locks');
    return () => SIXTEEN.map(() => locks.request('a', work));
  },
  'the callbacks of sixteen locks': async ([client], work) => {
    const locks = lockManager(client, '/locks');
    return () => SIXTEEN.map((name) => locks.request(name, work));
  },
  'the ticks of sixteen schedules': async ([client], work) => {
    const handles = SIXTEEN.map((name) => schedule(client, `/${name}`, { cron: '0 0 29 2 *' }, work));
    await new Promise<void>((resolve) => client.clock.after(500, resolve));
    return () => handles.map((handle) => handle.runNow());
  },
};

describe.each([0, 10])('work that blocks after %i awaits', (awaits) => {
  it.each(Object.entries(KINDS))('runs once, and keeps the session: %s', async (_name, prepare) => {
    const { run, clients, block, states } = await withProcess();
    let runs = 0;
    const work = async () => {
      for (let step = 0; step < awaits; step++) await undefined;
      runs++;
      block(SESSION_TIMEOUT_MS / 10);
    };
    const start = await run.perform(() => prepare(clients, work));
    await run.perform(() => void start());
    await run.runFor(20_000);
    expect([runs, states]).toEqual([16, []]);
    for (const client of clients) await run.perform(() => client.close());
  });
});

it('a job does not start if an earlier one has blocked until its lease has ended', async () => {
  const { run, clients, block } = await withProcess();
  const jobs = await run.perform(() => filledJobs(clients[0]));
  jobs.on('error', () => undefined);
  const wereAborted: boolean[] = [];
  const work = ({ signal }: { signal: AbortSignal }) => {
    if (wereAborted.push(signal.aborted) === 1) block(2 * SESSION_TIMEOUT_MS);
  };
  await run.perform(() => void jobs.work(work, { concurrency: 16 }));
  await run.runFor(20_000);
  expect(wereAborted).toEqual(Array.from({ length: 17 }, () => false));
});
