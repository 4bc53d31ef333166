/**
 * The first table of `npm run bench -- locks`: `lockManager` in the shapes that services have, beside `redlock`. Both sides
 * have signals, or neither has. All processes are warm, and the rounds of the two sides alternate.
 */
import { ClientProcesses, median, printTable } from './rates.ts';
import type { Shape } from './rates-process.ts';
import { ROUND_TRIP_MS, startRelay } from './relay.ts';
import { MeasuredServer } from './servers.ts';

const PROCESSES = 8;
const ROUND_MS = 500;
/** Of each shape. */
const WARM_UP_ROUNDS = 2;
/** Processes that wait for one lock run so little code that the JIT compiler would need minutes. */
const WARM_UP_MS = 4_000;

const FIGURES = {
  rate: 'per second',
  p99Ms: 'p99 wait, ms',
  znodes: 'znodes left',
  roundTrips: 'round trips',
} as const;
type Figures = Record<keyof typeof FIGURES, number>;

interface Row extends Shape {
  readonly title: string;
  readonly processes?: number;
  /** Default: the rate. A row with round trips runs behind a slow link. */
  readonly figures?: readonly (keyof Figures)[];
}

const CONTENDED = { names: 'one', figures: ['rate', 'p99Ms'] } as const;

const ROWS: readonly Row[] = [
  { title: '100 known names at once', names: 'known', callers: 100 },
  { title: '100 known names at once, with signals', names: 'known', callers: 100, hasSignals: true },
  { title: '100 new names at once', names: 'new', callers: 100, figures: ['rate', 'znodes'] },
  { title: 'new names, one at a time', names: 'new', callers: 1, figures: ['rate', 'znodes'] },
  { title: 'a new name, behind a slow link', names: 'new', callers: 1, figures: ['roundTrips'] },
  { title: '8 callers of one process on one lock', ...CONTENDED, callers: 8 },
  { title: '8 processes on one lock', ...CONTENDED, callers: 1, processes: PROCESSES },
  { title: '8 processes on one lock, held for 2 ms', ...CONTENDED, callers: 1, processes: PROCESSES, holdMs: 2 },
];

interface Side {
  readonly near: ClientProcesses;
  /** One process behind the slow link. */
  readonly far: ClientProcesses;
  readonly znodeCount: () => Promise<number>;
}

/** @param selected which rows run, by title */
export async function printShapes(
  redis: { readonly port: number } | undefined,
  rounds: number,
  selected: RegExp,
): Promise<void> {
  const rows = ROWS.filter(({ title }) => selected.test(title));
  if (rows.length === 0) return;
  // The removal of other rows' folders would spoil the count of znodes.
  await using ours = await MeasuredServer.start('ours', undefined, { 'znode.container.checkIntervalMs': 3_600_000 });
  await using ourSide = await startSide('lockManager', ours.port, () => ours.znodeCount());
  await using theirSide = redis && (await startSide('Redis', redis.port, async () => Number.NaN));
  const sides = theirSide === undefined ? [ourSide] : [ourSide, theirSide];
  const lines = [];
  for (const row of rows) {
    const results = sides.map((): Figures[] => []);
    for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
      for (const [index, side] of sides.entries()) {
        const figures = await runShape(row, side);
        if (round >= 0) results[index]?.push(figures);
      }
    }
    for (const [index, figure] of (row.figures ?? (['rate'] as const)).entries()) {
      const [own = Number.NaN, theirs = Number.NaN] = results.map((all) => median(all.map((each) => each[figure])));
      const cells = [own, theirs].map((value) => (figure === 'rate' ? value : toFixed(value)));
      lines.push([index === 0 ? row.title : '', FIGURES[figure], ...cells, toFixed(own / theirs)]);
    }
  }
  console.log(`Medians of ${rounds} rounds. Each figure is for one lock, taken and released.\n`);
  printTable(['', '', 'lockManager', 'redlock', 'over redlock'], lines);
  console.log();
}

const toFixed = (value: number): string | number => (Number.isNaN(value) ? value : value.toFixed(2));

async function startSide(
  system: 'lockManager' | 'Redis',
  port: number,
  znodeCount: Side['znodeCount'],
): Promise<Side & AsyncDisposable> {
  const link = await startRelay([port], { tripMs: ROUND_TRIP_MS });
  const near = await ClientProcesses.start(system, port, PROCESSES);
  const far = await ClientProcesses.start(system, link.portFor(port), 1);
  await near.send(PROCESSES, { kind: 'shape', names: 'known', callers: 20, ms: WARM_UP_MS });
  return {
    near,
    far,
    znodeCount,
    async [Symbol.asyncDispose]() {
      await Promise.all([near, far].map((clients) => clients[Symbol.asyncDispose]()));
      link[Symbol.dispose]();
    },
  };
}

async function runShape({ processes = 1, figures, ...shape }: Row, { near, far, znodeCount }: Side): Promise<Figures> {
  const clients = figures?.includes('roundTrips') ? far : near;
  const before = await znodeCount();
  const reports = await clients.send(processes, { ...shape, kind: 'shape', ms: ROUND_MS });
  const locks = reports.reduce((sum, { operations }) => sum + operations, 0);
  const ms = Math.max(...reports.map(({ elapsedMs }) => elapsedMs));
  const waitsMs = reports.flatMap((report) => report.waitsMs).sort((a, b) => a - b);
  return {
    rate: (1000 * locks) / ms,
    p99Ms: waitsMs[Math.floor(0.99 * waitsMs.length)] ?? Number.NaN,
    znodes: ((await znodeCount()) - before) / locks,
    roundTrips: ms / locks / ROUND_TRIP_MS,
  };
}
