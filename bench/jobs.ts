/**
 * `npm run bench -- jobs`: `JobQueue` beside BullMQ on a Redis that syncs every write, with the goal of each figure.
 * BullMQ needs `redis-server` on the PATH, and `bullmq` and `ioredis` in the folder PEERS. The group `fleet` also runs our
 * SDK on Apache's server, if that is installed.
 *
 * RECIPES selects the groups in {@link GROUPS} by a regular expression. TIME_SCALE multiplies the numbers of jobs and
 * schedules, and the time beside schedules. DRAIN_SECONDS limits the time for which the million is drained. In `fleet`, SHAPES
 * selects among `busy`, `restarts`, `bursts` and `backlog`, and SYSTEMS among `ours`, `BullMQ` and `on Apache`, in the same way.
 */
import { loadavg } from 'node:os';
import { FLEET_SHAPES, FLEET_WORKERS, runShapes, type Shape } from './jobs-fleet.ts';
import { Contestant, type Drained, type Load, type Quiet, type Served, type Server, scaled } from './jobs-rounds.ts';
import type { SystemName } from './jobs-systems.ts';
import { roundTripsOf, type Trips } from './jobs-trips.ts';
import { TIME_SCALE, watchNoise } from './machine.ts';
import { median, startPeer } from './rates.ts';
import { ask, MeasuredServer, makes } from './servers.ts';

const SELECTED = new RegExp(process.env.RECIPES ?? '');
const DRAIN_MS = 1000 * Number(process.env.DRAIN_SECONDS ?? 15);
/** A backlog under a rate limit lasts so long. */
const LIMITED_SECONDS = 20;
const QUIET_MS = 20_000;

const timedLoad = (workers: number): Load => ({ workers, concurrency: 1, jobs: workers * scaled(200), isTimed: true });
const instantLoad = (workers: number, jobs: number): Load => ({ workers, concurrency: 50, jobs: scaled(jobs) });

type Servers = ReadonlyMap<SystemName, Server>;
/** A figure for each system; NaN for one that takes no part. */
type Figures = Record<SystemName, number>;

const GROUPS: Record<string, (servers: Servers, rounds: number) => Promise<void>> = {
  /** What a service meets. `jobs-fleet.ts` has the shapes. */
  async fleet(servers, rounds) {
    const isSelected = (system: SystemName) => new RegExp(process.env.SYSTEMS ?? '').test(system);
    await using apache =
      isSelected('on Apache') && makes().includes('Apache ZooKeeper')
        ? await MeasuredServer.start('Apache ZooKeeper')
        : undefined;
    const all = new Map([...servers].filter(([system]) => isSelected(system)));
    if (apache !== undefined) all.set('on Apache', apache);
    if (all.size === 0 || FLEET_SHAPES.length === 0) throw new Error('SYSTEMS or SHAPES selects nothing that can run');
    const workers = FLEET_WORKERS;
    const round = (each: Contestant) => each.withFleet(runShapes);
    const warmUp = (each: Contestant) => each.drain({ ...timedLoad(workers), jobs: scaled(20 * workers) });
    const results = await alternate(all, { workers }, rounds, round, warmUp);
    const of = (shape: Shape) =>
      new Map([...results].map(([system, shapes]) => [system, shapes.flatMap((each) => each.get(shape) ?? [])]));
    const printSent = (shape: Shape, max = 12) =>
      printRow('replies and events per job', medians(of(shape), 'sent'), { max });
    printRow(`${workers} workers, 60 % busy: from add to the start, median, ms`, waits(of('busy'), 0.5), {
      ratioMax: 2.5,
    });
    printRow('its p99, ms', waits(of('busy'), 0.99), { ratioMax: 2 });
    printSent('busy');
    printRow('workers restart in turn: median, ms', waits(of('restarts'), 0.5), { ratioMax: 3 });
    // A restart may cost 300, and comes once in 15 jobs.
    printSent('restarts', 12 + 300 / 15);
    printRow('a burst after four quiet seconds: median, ms', waits(of('bursts'), 0.5), { ratioMax: 2.5 });
    printSent('bursts');
    printRow('a backlog: jobs per second', medians(of('backlog'), 'rate'), { ratioMin: 0.6 });
    printSent('backlog');
  },

  async trips(servers) {
    const trips = new Map<SystemName, Trips>();
    for (const [system, server] of servers) trips.set(system, await roundTripsOf(system, server));
    const of = (figure: keyof Trips) => toFigures((system) => trips.get(system)?.[figure] ?? Number.NaN);
    printRow('round trips for the next job of a key (BullMQ: no key)', of('nextOfKey'), { max: 2 });
    printRow('round trips of add with an id', of('addWithId'), { max: 1 });
    printRow('round trips of counts()', of('counts'), { max: 1 });
  },

  async timed(servers, rounds) {
    for (const workers of [10, 50]) {
      const results = await alternate(servers, { workers }, rounds, (each) => each.drain(timedLoad(workers)));
      // Fifty busy processes measure the machine's cores.
      const goal = workers === 10 ? { ratioMin: 0.95 } : {};
      printRow(`jobs of 20 to 50 ms, ${workers} workers, per second`, medians(results, 'rate'), goal);
    }
  },

  async instant(servers, rounds) {
    for (const workers of [1, 4]) {
      const results = await alternate(servers, { workers }, rounds, (each) => each.drain(instantLoad(workers, 8_000)));
      const title = `instant jobs, 50 in flight, ${workers === 1 ? 'one worker' : `${workers} workers`}, per second`;
      printRow(title, medians(results, 'rate'), workers === 1 ? { ratioMin: 1.3 } : {});
    }
  },

  /** One job waits for all others, as the parent of a flow does in BullMQ. The goal is half its time. */
  async fanIn(servers, rounds) {
    const loads: [title: string, load: Load, isBacklog: boolean][] = [
      ['one worker, 50 in flight', instantLoad(1, 1_000), false],
      ['all added before one starts', instantLoad(1, 1_000), true],
      ['4 workers, 50 in flight', instantLoad(4, 1_000), false],
      ['one worker, one at a time', { ...instantLoad(1, 1_000), concurrency: 1 }, false],
      ['one worker, 50 in flight', instantLoad(1, 10_000), false],
      ['one worker, 50 in flight', instantLoad(1, 10), false],
    ];
    for (const [title, load, isBacklog] of loads) {
      const round = (each: Contestant) => each.fanIn(load, isBacklog);
      // As many jobs as warm up the group `instant`.
      const warmUp = (each: Contestant) => each.fanIn({ ...load, concurrency: 50, jobs: scaled(8_000) }, true);
      const results = await alternate(servers, load, rounds, round, (each) => warmUp(each).then(() => round(each)));
      printRow(`a fan-in of ${text(load.jobs)}, ${title}, ms`, medians(results, 'ms'), { ratioMax: 0.5 });
    }
  },

  /** Counts vary little, so one round is enough. */
  async traffic(servers) {
    const measure = (workers: number) =>
      alternate(servers, { workers, countsEvents: true }, 1, (each) => each.drain(timedLoad(workers)));
    const [few, many] = [await measure(5), await measure(50)];
    for (const [figure, name] of [
      ['requests', 'requests'],
      ['eventBytes', 'event bytes'],
    ] as const) {
      printRow(`${name} per job of a backlog, 5 workers`, medians(few, figure));
      printRow('the same, 50 workers', medians(many, figure));
      printRow('50 workers over 5', quotients(medians(many, figure), medians(few, figure)), { max: 1.2 });
    }
  },

  /** Each limit has its own backlog, which is also drained without it. */
  async rate(servers, rounds) {
    for (const perSecond of [25, 200]) {
      const load = { workers: 30, concurrency: 1, jobs: scaled(LIMITED_SECONDS * perSecond), isTimed: true };
      const results = await alternate(servers, load, Math.min(rounds, 3), async (each) => {
        const free = await each.drain(load);
        const limited = await each.drain({ ...load, perSecond });
        return { ...limited, percent: (100 * limited.rate) / perSecond, more: limited.requests - free.requests };
      });
      printRow(`share of a limit of ${perSecond} a second, 30 workers, %`, medians(results, 'percent'), { min: 95 });
      const bursts = toFigures((system) =>
        Math.max(...(results.get(system)?.map(({ burst }) => burst) ?? [Number.NaN])),
      );
      printRow('the most starts in any second', bursts);
      printRow('requests per job', medians(results, 'requests'));
      printRow('requests per job more than without the limit', medians(results, 'more'), { max: 4 });
    }
  },

  /** Three workers, because the first ones of a queue do more than the others. */
  async schedules(servers) {
    const [workers, schedules, windowMs] = [3, scaled(10_000), QUIET_MS * TIME_SCALE];
    const results = new Map<SystemName, Quiet[]>();
    // Every write of the server counts, and the shared one still removes the containers of earlier groups.
    await using fresh = await MeasuredServer.start('ours');
    for (const [system, server] of new Map(servers).set('ours', fresh)) {
      await using contestant = await Contestant.start(system, server, { workers });
      results.set(system, [await contestant.quiet(workers, schedules, windowMs)]);
    }
    const title = `writes in ${text(windowMs / 1000)} s, ${text(schedules)} schedules that are not due, ${workers} workers`;
    printRow(title, medians(results, 'writes'), { max: 0 });
    printRow('requests in that time', medians(results, 'requests'));
    printRow("what they add to a worker's heap, MB", medians(results, 'heapMb'), { max: 30 });
    printRow('the same, RSS', medians(results, 'rssMb'), { max: 30 });
  },

  /** The large backlog gets a new worker process, which one small round warms up. */
  async million(servers, rounds) {
    const [smallLoad, largeLoad] = [instantLoad(1, 10_000), { ...instantLoad(1, 1_000_000), limitMs: DRAIN_MS }];
    const small = await alternate(servers, smallLoad, Math.min(rounds, 3), (each) => each.drain(smallLoad));
    const large = new Map<SystemName, Drained[]>();
    for (const [system, server] of servers) {
      await using contestant = await Contestant.start(system, server, largeLoad);
      await contestant.drain(smallLoad);
      large.set(system, [await contestant.drain(largeLoad)]);
    }
    printRow(`a backlog of ${text(smallLoad.jobs)}, one worker, per second`, medians(small, 'rate'));
    printRow(`a backlog of ${text(largeLoad.jobs)}, per second`, medians(large, 'rate'));
    printRow('jobs drained of it', medians(large, 'jobs'));
    // The rounds of one load differ by about a tenth, so that counts as the same rate.
    printRow('its rate over the small one', quotients(medians(large, 'rate'), medians(small, 'rate')), { min: 0.9 });
    printRow("the worker's peak RSS, MB", medians(large, 'peakMb'), { max: 150 });
  },
};

export async function jobs(rounds: number): Promise<void> {
  const groups = Object.entries(GROUPS).filter(([name]) => SELECTED.test(name));
  if (groups.length === 0) throw new Error(`RECIPES selects none of ${Object.keys(GROUPS).join(', ')}`);
  if (!(DRAIN_MS > 0)) throw new Error('DRAIN_SECONDS must be a positive number');
  if (!(Number.isInteger(FLEET_WORKERS) && FLEET_WORKERS > 0)) throw new Error('WORKERS must be a positive integer');
  const noise = watchNoise();
  {
    await using ours = await MeasuredServer.start('ours');
    await using redis = await startPeer('Redis');
    const servers = new Map<SystemName, Server>([['ours', ours]]);
    if (redis !== undefined) {
      const count = () => redisRequests(redis.port);
      // Each request gets one reply, and there are no events.
      servers.set('BullMQ', { port: redis.port, requestCount: count, sentCount: count });
    }
    console.log(`Medians of ${rounds} rounds. Load average at the start: ${loadavg()[0]?.toFixed(1)}.\n`);
    console.log(`| measure | ours | BullMQ | ours / BullMQ | goal | met | ours on Apache |\n${'| --- '.repeat(7)}|`);
    for (const [, group] of groups) await group(servers, rounds);
  }
  console.log(`\n${noise()}`);
}

/** The systems take turns, so that a noisy moment spoils a round of each. Before these, each has a warm-up. */
async function alternate<T>(
  servers: Servers,
  processes: Parameters<typeof Contestant.start>[2],
  rounds: number,
  round: (contestant: Contestant) => Promise<T>,
  warmUp: (contestant: Contestant) => Promise<unknown> = round,
): Promise<ReadonlyMap<SystemName, readonly T[]>> {
  const contestants: Contestant[] = [];
  const results = new Map<SystemName, T[]>();
  try {
    for (const [system, server] of servers) contestants.push(await Contestant.start(system, server, processes));
    for (const contestant of contestants) await warmUp(contestant);
    for (let count = 1; count <= rounds; count++) {
      for (const contestant of count % 2 === 0 ? contestants : contestants.toReversed()) {
        const result = await round(contestant);
        results.set(contestant.name, [...(results.get(contestant.name) ?? []), result]);
      }
    }
    return results;
  } finally {
    await Promise.all(contestants.map((contestant) => contestant[Symbol.asyncDispose]()));
  }
}

/** Redis counts the commands inside scripts too. A worker itself sends only scripts, and a blocking pop. */
async function redisRequests(port: number): Promise<number> {
  const statistics = (await ask(port, 'INFO commandstats\r\nQUIT\r\n')) ?? '';
  const calls = [...statistics.matchAll(/^cmdstat_(?:eval|evalsha|bzpopmin):calls=(\d+)/gm)];
  return calls.reduce((sum, [, count]) => sum + Number(count), 0);
}

const toFigures = (of: (system: SystemName) => number): Figures => ({
  ours: of('ours'),
  'on Apache': of('on Apache'),
  BullMQ: of('BullMQ'),
});

const medians = <Figure extends string>(
  results: ReadonlyMap<SystemName, readonly Record<NoInfer<Figure>, number>[]>,
  figure: Figure,
): Figures => toFigures((system) => median((results.get(system) ?? []).map((round) => round[figure])));

/** A percentile of the waits of all rounds. */
const waits = (results: ReadonlyMap<SystemName, readonly Served[]>, share: number): Figures =>
  toFigures((system) => {
    const sorted = (results.get(system) ?? []).flatMap(({ waitsMs }) => waitsMs).sort((a, b) => a - b);
    return sorted[Math.ceil(share * sorted.length) - 1] ?? Number.NaN;
  });

/** Nothing that stays nothing has not grown. */
const quotients = (above: Figures, below: Figures): Figures =>
  toFigures((system) => (above[system] === below[system] ? 1 : above[system] / below[system]));

/** One bound: for our figure, or for its ratio to BullMQ's. */
type Goal = Partial<Record<'min' | 'max' | 'ratioMin' | 'ratioMax', number>>;

function printRow(title: string, { ours, BullMQ, 'on Apache': onApache }: Figures, goal: Goal = {}): void {
  const isRatio = 'ratioMin' in goal || 'ratioMax' in goal;
  const value = isRatio ? ours / BullMQ : ours;
  const [min, max] = [goal.min ?? goal.ratioMin, goal.max ?? goal.ratioMax];
  const bound = min !== undefined ? `at least ${min}` : max !== undefined ? `at most ${max}` : '';
  const isMet = value >= (min ?? value) && value <= (max ?? value);
  const verdict = bound === '' || Number.isNaN(value) ? '' : isMet ? 'yes' : 'no';
  const cells = [title, text(ours), text(BullMQ), text(ours / BullMQ), isRatio ? `ratio ${bound}` : bound, verdict];
  console.log(`| ${cells.join(' | ')} | ${text(onApache)} |`);
}

const text = (value: number): string =>
  Number.isNaN(value) ? '–' : value.toLocaleString('en', { maximumFractionDigits: value < 100 ? 2 : 0 });
