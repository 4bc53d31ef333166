/**
 * The examples that are services, unchanged, in the simulator that users get. Each test checks what the comment on top
 * of its program promises. SIM_SERVERS=1 runs them with one server.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { type CuratorFramework, connect, hasCode, RetryForever } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { type SimulatedProcess, type SimulatedWorld, simulate } from 'zookeeper-simulator-ts';
import { isSearch, runSeeds, seeded, seedRange } from '../../support/simulator/seeds.fixture.ts';

const SEEDS = 20;
/** Even one seed takes seconds. */
const LONG = { ...seeded(SEEDS), tags: ['seeds', 'long'] };
const SERVERS = Number(process.env.SIM_SERVERS ?? 3);
const NAMES = ['a', 'b', 'c'];
const FAULTS_MS = 30_000;
/** Of the examples. */
const SESSION_TIMEOUT_MS = 40_000;
/** By then every process has started, and has a session again. */
const RECOVERY_MS = 16_000 + SESSION_TIMEOUT_MS;
/** By then no client still hangs on a connection that a fault has silenced. */
const SETTLE_MS = 2 * SESSION_TIMEOUT_MS;
/** For what needs only a few requests to healthy servers. */
const PROMPT_MS = 500;
/** From a write to its answer. */
const REPLY_MS = 50;
/** A client notices silence after two thirds of its session timeout. `close()` then waits up to 2 s. */
const OFFLINE_SHUTDOWN_MS = (SESSION_TIMEOUT_MS * 2) / 3 + 2_000 + PROMPT_MS;

/** The client prints it a moment after the loss, so it may follow a producer's result. */
const LOST_SESSION = /^zookeeper:framework lost the session: /;

/** One run of an example. */
interface Run {
  readonly world: SimulatedWorld;
  /** The test's own. It sits out every outage. */
  readonly client: CuratorFramework;
  start(name: string, options?: { env?: Record<string, string>; args?: string[] }): SimulatedProcess;
  /** As `world.sometimes`, unless there are too few seeds to expect it. */
  sometimes(name: string, condition: () => boolean): void;
}

function simulateExample(example: string, body: (run: Run) => Promise<void>): Promise<void> {
  if (!isSearch) return simulateSeeds(example, seedRange(SEEDS), body);
  const run = (firstSeed: number) => simulateSeeds(example, { firstSeed, seeds: 1 }, body).then(() => new Map());
  return runSeeds({ name: example, file: 'test/integration/simulate/examples.test.ts', covers: [], run });
}

function simulateSeeds(
  example: string,
  range: ReturnType<typeof seedRange>,
  body: (run: Run) => Promise<void>,
): Promise<void> {
  const program = new URL(`../../../examples/dist/${example}.js`, import.meta.url);
  return simulate(range, async (world) => {
    const CONNECT = await world.ensemble(SERVERS);
    // Faults of servers grow with the longest session timeout. So some runs have outages of more than a minute.
    const sessionTimeoutMs = world.seed % 8 === 0 ? 40_000 : SESSION_TIMEOUT_MS;
    await body({
      world,
      client: await connect(CONNECT, { sessionTimeoutMs, retryPolicy: new RetryForever(100) }),
      start: (NAME, { env, args } = {}) =>
        world.process(NAME, program, { env: { CONNECT, NAME, ...env }, args, mayListen: true }),
      sometimes: (name, condition) => void (range.seeds >= SEEDS && world.sometimes(name, condition)),
    });
  });
}

/** Several rounds at once, so that faults overlap, and strike processes that are starting or stopping. */
async function storm(world: SimulatedWorld): Promise<void> {
  await Promise.all(Array.from({ length: 5 }, () => world.faults({ forMs: FAULTS_MS })));
}

/** Calls `step` with 1, 2, 3 and so on, until the faults are over. */
async function duringStorm(world: SimulatedWorld, step: (count: number) => Promise<void>): Promise<void> {
  let isOver = false;
  void storm(world).then(() => (isOver = true));
  for (let count = 1; !isOver; count++) {
    await step(count);
    await sleep(Math.random() * 2_000);
  }
}

/** Sends SIGTERM. The process must end soon, and print nothing but its usual lines. */
async function shutDown(
  world: SimulatedWorld,
  service: SimulatedProcess,
  usual: RegExp,
  withinMs = PROMPT_MS,
): Promise<void> {
  expect(service.state).toBe('running');
  const printedCount = service.output.length;
  void service.sigterm(Number.POSITIVE_INFINITY);
  await world.eventually(`${service.name} ends after SIGTERM`, () => service.state === 'down', withinMs);
  expect(service.output.slice(printedCount).filter((line) => !usual.test(line))).toEqual([]);
}

/**
 * One more process loses its servers for good, mostly while it is starting. SIGTERM must end it all the same.
 * @param hasResultToStore whether the cut has left it with a job's result. It may try to store that until its session ends.
 */
async function shutDownInOutage(
  world: SimulatedWorld,
  service: SimulatedProcess,
  hasResultToStore = async (_cutAt: number) => false,
): Promise<void> {
  await sleep(Math.random() * (Math.random() < 0.7 ? 40 : 2_000));
  void service.cutOff(Number.POSITIVE_INFINITY);
  const cutAt = Date.now();
  await sleep(Math.random() * 2 * SESSION_TIMEOUT_MS);
  void service.sigterm(Number.POSITIVE_INFINITY);
  let endsBy = Date.now() + OFFLINE_SHUTDOWN_MS;
  if (await hasResultToStore(cutAt)) endsBy = Math.max(endsBy, cutAt + SESSION_TIMEOUT_MS + PROMPT_MS);
  await world.eventually(`${service.name} ends without servers`, () => service.state === 'down', endsBy - Date.now());
}

const linesOf = (processes: readonly SimulatedProcess[]): string[] => processes.flatMap(({ output }) => output);

it('the scheduler stores one result for each tick, and each instance can take over', LONG, () =>
  simulateExample('scheduler', async ({ world, client, start, sometimes }) => {
    const RUNS = '/scheduler/runs';
    const PERIOD_MS = 2_000;
    const env = { CRON: '*/2 * * * * *' };
    const instances = NAMES.map((name) => start(name, { env }));
    const ranTicks = () => linesOf(instances).flatMap((line) => /^ran (.*)/.exec(line)?.[1] ?? []);
    const runsNextTick = (withinMs: number) => {
      const now = new Date().toISOString();
      return world.eventually('the next tick runs', () => ranTicks().some((tick) => tick > now), withinMs);
    };

    await storm(world);
    await runsNextTick(RECOVERY_MS);
    // Random faults rarely strike between a stored result and the record of its tick.
    await sleep(SETTLE_MS);
    const leader = instances.find(({ output }) => output.includes(`ran ${ranTicks().toSorted().at(-1)}`));
    await new Promise((watcher, reject) => client.getChildren(RUNS, { watcher }).catch(reject));
    await leader?.cutOff(1.5 * SESSION_TIMEOUT_MS);
    await runsNextTick(RECOVERY_MS);
    await world.eventually(
      'all instances stand in line',
      async () => {
        const ids = await Promise.all(
          (await client.getChildren('/scheduler/job')).map(async (name) =>
            String((await client.getData(`/scheduler/job/${name}`)).data),
          ),
        );
        return String(ids.toSorted()) === String(NAMES);
      },
      RECOVERY_MS,
    );
    const ranInFaults = instances.filter(({ output }) => output.some((line) => line.startsWith('ran ')));
    for (const instance of instances) {
      await runsNextTick(PERIOD_MS + PROMPT_MS);
      await shutDown(world, instance, /^ran /);
    }

    await client.sync(RUNS);
    expect((await client.checkExists('/scheduler/job'))?.numChildren ?? 0).toBe(0);
    const ticks = (await client.getChildren(RUNS)).toSorted();
    const firstMs = Date.parse(ticks[0] ?? '');
    expect(ticks).toEqual(ticks.map((_, index) => new Date(firstMs + index * PERIOD_MS).toISOString()));
    expect(ticks).toEqual(expect.arrayContaining(ranTicks()));
    const znodes = await Promise.all(ticks.map((tick) => client.getData(`${RUNS}/${tick}`)));
    const runs = znodes.map(({ data, stat }) => ({ ...JSON.parse(String(data)), stat }));
    expect(runs.map(({ due, stat }) => [due, stat.version])).toEqual(ticks.map((tick) => [tick, 0]));
    const tokens = runs.map(({ token }) => BigInt(token));
    expect(tokens).toEqual(tokens.toSorted((x, y) => Number(x - y)));
    const delaysMs = runs.map(({ due, stat }) => Number(stat.ctime) - Date.parse(due));
    expect(Math.min(...delaysMs)).toBeGreaterThanOrEqual(0);

    sometimes('all instances lead in turn', () => ranInFaults.length === NAMES.length);
    sometimes('missed ticks are caught up', () => Math.max(...delaysMs) > 2 * PERIOD_MS);
    sometimes('a tick finds its result stored by another instance', () =>
      runs.some(({ due, by }) => instances.some(({ name, output }) => name !== by && output.includes(`ran ${due}`))),
    );
    await shutDownInOutage(world, start('d', { env }));
  }),
);

it('the mail service ends every job, and its producers print the results', LONG, () =>
  simulateExample('job-worker', async ({ world, client, start, sometimes }) => {
    const WORK_MS = 1_500;
    const env = { WORK_MS: String(WORK_MS) };
    // A small queue makes a run several times cheaper. In some runs the workers create theirs, with 256 partitions.
    const isSmall = world.seed % 20 !== 0;
    const mails = new JobQueue<string, string>(client, '/jobs/mail', isSmall ? { partitions: 4 } : {});
    if (isSmall) await mails.resume();
    const workers = NAMES.map((name) => start(name, { env }));
    const addresses: string[] = [];
    const producers = new Map<string, SimulatedProcess>();
    const retriers: SimulatedProcess[] = [];
    const idOf = (to: string) => `welcome-${to}`;
    const attemptsOf = (to: string) => linesOf(workers).filter((line) => line.startsWith(`begins ${idOf(to)},`));
    const add = async (to: string, delayMs: number): Promise<unknown> =>
      mails.add(to, { id: idOf(to), delayMs }).catch((error) => {
        if (!hasCode(error, 'CONNECTION_LOSS')) throw error;
        return add(to, delayMs);
      });

    let hasStoppedProducer = false;

    await duringStorm(world, async (count) => {
      hasStoppedProducer ||= [...producers.values()].some(({ state }) => state === 'down');
      const to = count % 5 === 0 ? `nobody${count}` : `user${count}@example.org`;
      const delayMs = count % 3 === 0 ? 3_000 : 0;
      addresses.push(to);
      if (count % 6 === 4 && producers.size < 5)
        producers.set(to, start(`producer${count}`, { args: [to, String(delayMs)] }));
      else await add(to, delayMs);
      if (count === 18) retriers.push(start(`retrier${count}`, { args: ['retry'] }));
    });
    const oneShots = [...producers.values(), ...retriers];
    await world.eventually('the commands end', () => oneShots.every(({ state }) => state === 'exited'), RECOVERY_MS);
    await client.sync('/');
    const ended = Promise.allSettled(addresses.map((to) => mails.result(idOf(to))));
    await world.eventually('all jobs end', () => ended.then(() => true), RECOVERY_MS);

    const jobs = await Promise.all(addresses.map((to) => mails.getJob(idOf(to))));
    for (const [index, to] of addresses.entries()) {
      const job = jobs[index];
      // Three dead workers fail a job for good.
      if (job?.crashes === 3) expect(job).toMatchObject({ state: 'failed' });
      else if (to.includes('@')) expect(job).toMatchObject({ state: 'done', result: `sent to ${to}`, attempts: 1 });
      else expect(job).toMatchObject({ state: 'failed', error: { message: `${to} is no address` }, attempts: 1 });
      const printed = producers.get(to)?.output.findLast((line) => !LOST_SESSION.test(line));
      if (producers.has(to) && printed !== job?.result)
        expect(printed).toMatch(to.includes('@') ? /^JobFailedError: .*(died|crash)/ : /^JobFailedError/);
    }
    sometimes('a job outlives its worker', () => jobs.some((job) => job?.state === 'done' && job.crashes > 0));
    sometimes('a producer is stopped, and repeats its command', () => hasStoppedProducer);
    const isRetried = addresses.some((to) => !to.includes('@') && attemptsOf(to).length > 1);
    sometimes('a failed job runs again', () => isRetried);

    await world.eventually(
      'all workers are registered',
      async () => (await client.getChildren('/jobs/mail/workers')).length === NAMES.length,
      RECOVERY_MS,
    );
    await sleep(SETTLE_MS);
    // On SIGTERM a worker finishes its jobs.
    const last = 'last@example.org';
    await add(last, 0);
    await world.eventually('the last job begins', () => attemptsOf(last).length > 0, SESSION_TIMEOUT_MS);
    await Promise.all(workers.map((worker) => shutDown(world, worker, /^begins /, WORK_MS + PROMPT_MS)));
    await client.sync('/');
    expect(await mails.getJob(idOf(last))).toMatchObject({ state: 'done' });
    expect(await client.getChildren('/jobs/mail/workers')).toEqual([]);

    // An outage that ends after the grace, but before the session, interrupts a long job. That counts no crash.
    const slow = start('slow', { env: { WORK_MS: String(0.7 * SESSION_TIMEOUT_MS) } });
    await add('slow@example.org', 0);
    await world.eventually('the long job begins', () => slow.output.length > 0, RECOVERY_MS);
    await slow.cutOff(0.7 * SESSION_TIMEOUT_MS);
    await mails.result(idOf('slow@example.org'));
    expect(slow.output.filter((line) => line.startsWith('begins '))).toHaveLength(2);
    await shutDown(world, slow, /^begins /);
    expect(await mails.getJob(idOf('slow@example.org'))).toMatchObject({ attempts: 1, crashes: 0 });

    await add('late@example.org', 0);
    const late = start('d', { env });
    await shutDownInOutage(world, late, async (cutAt) => {
      const finishedAt = (await mails.getJob(idOf('late@example.org')))?.finishedAt;
      // The cut may have taken only the reply.
      const isConfirmed = finishedAt !== undefined && finishedAt.getTime() < cutAt - REPLY_MS;
      return !isConfirmed && late.output.some((line) => line.startsWith('begins '));
    });
  }),
);

const applies = (greeting: string): string => `applies ${JSON.stringify({ greeting })}`;
const DEFAULT = applies('hello');
const BROKEN = 'DeserializationError';

/**
 * Finds for each line of a service the earliest state of the znode that explains it. Throws if there is none.
 * @param history the line that belongs to each state, oldest first
 */
function explain({ name, output }: SimulatedProcess, history: readonly string[]) {
  let position = 0;
  const own = output.filter(
    (line) => !/^zookeeper:framework (lost the session: |no session could be opened yet )/.test(line),
  );
  return own.flatMap((line, index) => {
    if (line.startsWith('listens ')) return [];
    const isStart = own[index + 1]?.startsWith('listens ') ?? false;
    const state = line.startsWith(BROKEN) ? BROKEN : line;
    // A value may come twice, because a write is repeated after a lost reply. The default needs a new deletion.
    const from = line === DEFAULT && !isStart ? position + 1 : position;
    const fits = (each: string) => each === state || (isStart && line === DEFAULT && each === BROKEN);
    const found = history.findIndex((each, at) => at >= from && fits(each));
    if (found < 0) throw new Error(`nothing stored explains line ${index + 1} of ${name}: ${line}`);
    const skippedCount = found - position - 1;
    position = found;
    return { line, state: history[found], isStart, skippedCount };
  });
}

it('the live configuration applies good values in their order, and the latest in the end', seeded(SEEDS), () =>
  simulateExample('live-configuration', async ({ world, client, start, sometimes }) => {
    const PATH = '/greeter/config';
    const services = NAMES.map((name) => start(name));
    const history = [DEFAULT];
    const store = (data: string, line: string) => {
      history.push(line);
      return client.create(PATH, { data, parents: true, orSetData: true });
    };
    const greet = (greeting: string) => store(JSON.stringify({ greeting }), applies(greeting));
    const appliesLatest = ({ output }: SimulatedProcess) =>
      output.findLast((line) => line.startsWith('applies ')) === history.at(-1);
    const allApplyLatest = (withinMs: number) =>
      world.eventually('all services apply the latest value', () => services.every(appliesLatest), withinMs);

    await duringStorm(world, async (count) => {
      const draw = Math.random();
      if (draw < 0.5) await greet(`hello ${count}`);
      else if (draw < 0.7) await store(draw < 0.6 ? '{"greeting":' : `{"greeting":${count}}`, BROKEN);
      else if (draw < 0.8 && history.at(-1) !== DEFAULT) {
        history.push(DEFAULT);
        await client.delete(PATH, { quietly: true });
      } else await sleep(SESSION_TIMEOUT_MS);
    });
    // First without another write, which would hide a lost event.
    if (history.at(-1) !== BROKEN) await allApplyLatest(RECOVERY_MS);
    await greet('welcome back');
    await allApplyLatest(RECOVERY_MS);
    await sleep(SETTLE_MS);
    await greet('good bye');
    await allApplyLatest(PROMPT_MS);

    const lines = services.flatMap((service) => explain(service, history));
    sometimes('a service starts on broken data', () => lines.some(({ isStart, state }) => isStart && state === BROKEN));
    sometimes('a service misses versions', () =>
      lines.some(({ isStart, skippedCount }) => !isStart && skippedCount > 1),
    );
    sometimes('a deletion brings the default back', () =>
      lines.some(({ isStart, line }) => !isStart && line === DEFAULT),
    );

    await Promise.all(services.map((service) => shutDown(world, service, /^applies /)));
    await shutDownInOutage(world, start('d'));
  }),
);
