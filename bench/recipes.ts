/**
 * `npm run bench -- recipes`: the four uses beside Java Curator on Apache's server. `recipes-process.ts` and
 * `FourUses.java` do the same, and print a figure for each row. They take turns, each in a new process with eight
 * sessions, and warm up first. All servers sync every write. RECIPES selects among three tables:
 *
 * - `ensemble`: three servers, and the clients use a follower. A timer of 1 ms delays each round trip, also between the
 *   servers. A round takes four minutes.
 * - `loopback`: one server, and no delay. A round takes two minutes.
 * - `trips`: the serial round trips and syncs of one operation. A short run is timed three times: without a delay, with
 *   slow trips, and with slow trips and syncs. Each difference, divided by the delay, is a count.
 */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { connect } from 'zookeeper-client-ts';
import { MeasuredEnsemble } from './measured-ensemble.ts';
import { median, printTable } from './rates.ts';
import { type Delays, startRelay } from './relay.ts';
import { type Make, MeasuredServer, makes, untilIdle } from './servers.ts';

export const CURATOR_JARS = [
  'curator-recipes',
  'curator-framework',
  'curator-client',
  'zookeeper',
  'zookeeper-jute',
  'guava',
  'slf4j-api',
  'slf4j-nop',
].map((name) => `/usr/share/java/${name}.jar`);

const SELECTED = new RegExp(process.env.RECIPES ?? '');
/** Far longer than the work of an operation. */
const SLOW_MS = 20;
const TREE = { path: '/tree', folders: 100, leaves: 199, data: 'x'.repeat(100) };

const toFile = (name: string): string => fileURLToPath(new URL(name, import.meta.url));
const OURS = [process.execPath, toFile('recipes-process.js')];
const JAVA = ['java', '-Dzookeeper.sasl.client=false', '-cp', CURATOR_JARS.join(':'), toFile('../FourUses.java')];
const TITLES = ['on our server', "on Apache's", 'Curator'];

interface Column {
  readonly command: readonly string[];
  readonly port: number;
}

/** Row → its figure. */
type Figures = Map<string, number>;

export async function recipes(rounds: number): Promise<void> {
  if (!CURATOR_JARS.every(existsSync) || !makes().includes('Apache ZooKeeper'))
    return console.log('without the recipes: they need a JDK, libzookeeper-java and libcurator-recipes-java');
  if (SELECTED.test('ensemble')) await compare('on an ensemble', rounds, startEnsemble);
  if (SELECTED.test('loopback')) await compare('on loopback', rounds, startServer);
  if (SELECTED.test('trips')) await count();
}

/** @returns the port for the clients */
type Start = (make: Make, stack: AsyncDisposableStack) => Promise<number>;

const startServer: Start = async (make, stack) => stack.use(await MeasuredServer.start(make)).port;

const startEnsemble: Start = async (make, stack) => {
  const ensemble = stack.use(await MeasuredEnsemble.start(make, { tripMs: 1 }));
  return ensemble.portOf(await ensemble.follower());
};

async function startColumns(start: Start, stack: AsyncDisposableStack): Promise<Column[]> {
  const [own, apache] = [await start('ours', stack), await start('Apache ZooKeeper', stack)];
  for (const port of [own, apache]) await plantTree(port);
  return [
    { command: OURS, port: own },
    { command: OURS, port: apache },
    { command: JAVA, port: apache },
  ];
}

async function plantTree(port: number): Promise<void> {
  await using client = await connect(`127.0.0.1:${port}`);
  const { op } = client;
  await client.create(TREE.path);
  for (let number = 0; number < TREE.folders; number++) {
    const folder = `${TREE.path}/${number}`;
    const leaves = Array.from({ length: TREE.leaves }, (_, leaf) =>
      op.create(`${folder}/${leaf}`, { data: TREE.data }),
    );
    await client.transaction([op.create(folder), ...leaves]);
  }
}

let runCount = 0;

/** Each run gets a root of its own. */
async function run({ command: [file = '', ...args], port }: Column, length: 'full' | 'short'): Promise<Figures> {
  await untilIdle();
  const own = [`127.0.0.1:${port}`, `/run-${runCount++}`, TREE.path, length];
  const { stdout } = await promisify(execFile)(file, [...args, ...own]);
  const lines = stdout.trim().split('\n');
  return new Map(lines.map((line) => line.split('\t')).map(([row = '', figure]) => [row, Number(figure)]));
}

const isRate = (row: string): boolean => row.endsWith('per second');
const msOf = (row: string, figure = Number.NaN): number => (isRate(row) ? 1000 / figure : figure);

async function compare(shape: string, rounds: number, start: Start): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const columns = (await startColumns(start, stack)).map((column) => ({ ...column, runs: [] as Figures[] }));
  for (let round = 0; round < rounds; round++)
    for (const column of columns) column.runs.push(await run(column, 'full'));
  const toRow = (row: string): string[] => {
    const medians = columns.map(({ runs }) => median(runs.map((figures) => figures.get(row) ?? Number.NaN)));
    const ratios = medians.slice(0, -1).map((ours) => msOf(row, medians.at(-1)) / msOf(row, ours));
    const figures = medians.map((figure) => figure.toLocaleString('en', { maximumSignificantDigits: 3 }));
    return [row, ...figures, ratios.map((ratio) => ratio.toFixed(2)).join('; ')];
  };
  console.log(`Medians of ${rounds} rounds.\n`);
  printTable([shape, ...TITLES, 'times faster'], [...(columns[0]?.runs[0]?.keys() ?? [])].map(toRow));
}

async function count(): Promise<void> {
  await using stack = new AsyncDisposableStack();
  const cells = new Map<string, string[]>();
  for (const column of await startColumns(startServer, stack)) {
    const runBehind = async (delays: Delays): Promise<Figures> => {
      using relay = await startRelay([column.port], delays);
      return await run({ ...column, port: relay.portFor(column.port) }, 'short');
    };
    const [tripMs, syncMs] = [SLOW_MS, SLOW_MS];
    const near = await run(column, 'short');
    const [far, slow] = await Promise.all([runBehind({ tripMs }), runBehind({ tripMs, syncMs })]);
    for (const row of near.keys()) {
      const [nearMs = 0, farMs = 0, slowMs = 0] = [near, far, slow].map((figures) => msOf(row, figures.get(row)));
      const counts = [(farMs - nearMs) / tripMs, (slowMs - farMs) / syncMs].map((each) => Math.max(each, 0).toFixed(1));
      cells.set(row, [...(cells.get(row) ?? []), counts.join('; ')]);
    }
  }
  printTable(
    ['serial trips; syncs', ...TITLES],
    [...cells].map(([row, counts]) => [row.replace(/, (ms|per second)$/, ''), ...counts]),
  );
}
