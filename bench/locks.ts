/**
 * `npm run bench -- locks`: the shapes of `lock-shapes.ts`, and then what each form of a lock costs, beside its requests by
 * hand and beside `redlock`. Redis needs `redis-server` on the PATH, and `ioredis` and `redlock` in the folder PEERS. Both
 * servers sync each write to disk. RECIPES selects shapes by a regular expression, and the second table by `forms`.
 *
 * Each form has a process of its own and the same warm-up. Their rounds alternate, so a noisy moment spoils one of each.
 */
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';
import { printShapes } from './lock-shapes.ts';
import { ClientProcesses, median, printTable, runRound, startPeer } from './rates.ts';
import type { SystemName } from './rates-systems.ts';
import { ROUND_TRIP_MS, startRelay } from './relay.ts';
import { MeasuredServer } from './servers.ts';

const FORMS = ['by hand', 'by hand, with a read', 'ours', 'using', 'lockManager', 'Redis'] as const;
const TITLES: Partial<Record<SystemName, string>> = { ours: 'acquire', Redis: 'redlock' };
const FREE = { title: 'free', processes: 1, inFlight: 100 };
const CONTENDED = { title: 'contended', processes: 8, inFlight: 1, roundMs: 3_000 };
const WARM_UP_ROUNDS = 8;
const SELECTED = new RegExp(process.env.RECIPES ?? '');

export async function locks(rounds: number): Promise<void> {
  await using redis = await startPeer('Redis');
  await printShapes(redis, rounds, SELECTED);
  if (SELECTED.test('forms')) await printForms(redis, rounds);
}

async function printForms(redis: Awaited<ReturnType<typeof startPeer>>, rounds: number): Promise<void> {
  await using ours = await MeasuredServer.start('ours');
  const columns = [];
  for (const form of FORMS) {
    const server = form === 'Redis' ? redis : ours;
    if (server === undefined) continue;
    const clients = await ClientProcesses.start(form, server.port, 1);
    columns.push({ form, server, clients, results: [] as Awaited<ReturnType<typeof runRound>>[] });
  }
  for (let round = -WARM_UP_ROUNDS; round < rounds; round++) {
    for (const { server, clients, results } of columns) {
      const result = await runRound(FREE, server, clients);
      if (round >= 0) results.push(result);
    }
  }
  for (const { clients } of columns) await clients[Symbol.asyncDispose]();

  const figures = new Map<SystemName, Record<string, number>>();
  for (const { form, server, results } of columns) {
    const [rate = 0, cpuUs = 0, requests = 0] = (['rate', 'cpuUs', 'requests'] as const).map((figure) =>
      median(results.map((round) => round[figure])),
    );
    figures.set(form, { rate, cpuUs, requests, roundTrips: await handOverRoundTrips(form, server.port) });
  }
  const row = (title: string, figure: string, { over, digits = 2 }: { over?: SystemName; digits?: number }) => [
    title,
    ...[...figures.values()].map((own) => {
      const value =
        (own[figure] || Number.NaN) / (over === undefined ? 1 : (figures.get(over)?.[figure] ?? Number.NaN));
      return digits === 0 || Number.isNaN(value) ? value : value.toFixed(digits);
    }),
  ];
  console.log(`Medians of ${rounds} rounds, with 100 free locks at once. Only using and lockManager have signals.\n`);
  printTable(
    ['', ...[...figures.keys()].map((form) => TITLES[form] ?? form)],
    [
      row('requests', 'requests', { digits: 1 }),
      row('client CPU, µs', 'cpuUs', { digits: 0 }),
      row('over by hand', 'cpuUs', { over: 'by hand' }),
      row('over by hand, with a read', 'cpuUs', { over: 'by hand, with a read' }),
      row('pairs per second', 'rate', { digits: 0 }),
      row('round trips of a hand-over', 'roundTrips', { digits: 1 }),
    ],
  );
  console.log();
  await printBundles(redis !== undefined);
}

/** Eight processes contend for one lock, behind a slow link. */
async function handOverRoundTrips(form: SystemName, port: number): Promise<number> {
  using link = await startRelay([port], { tripMs: ROUND_TRIP_MS });
  await using clients = await ClientProcesses.start(form, link.portFor(port), CONTENDED.processes);
  await runRound({ ...CONTENDED, roundMs: 1_000 }, {}, clients);
  return 1000 / (await runRound(CONTENDED, {}, clients)).rate / ROUND_TRIP_MS;
}

async function printBundles(hasRedis: boolean): Promise<void> {
  const root = fileURLToPath(new URL('../..', import.meta.url));
  const ourProgram = (name: string, use: string) =>
    `import { connect, ${name} } from ${JSON.stringify(join(root, 'dist/index.js'))};
     const client = await connect('zk'); await ${use};`;
  const programs = [
    ['InterProcessMutex', root, ourProgram('InterProcessMutex', "new InterProcessMutex(client, '/a').using(() => 1)")],
    ['lockManager', root, ourProgram('lockManager', "lockManager(client, '/').request('a', () => 1)")],
  ];
  const theirs =
    "import Redis from 'ioredis'; import Redlock from 'redlock'; new Redlock([new Redis()]).acquire(['a'], 1);";
  if (hasRedis) programs.push(['redlock', process.env.PEERS ?? '', theirs]);
  const sizes = [];
  for (const [, folder = '', code = ''] of programs) sizes.push(await minifiedKb(join(folder, 'program.js'), code));
  printTable(['', ...programs.map(([title = '']) => title)], [['minified bundle, KB', ...sizes]]);
}

/** @param file where the program would be */
async function minifiedKb(file: string, code: string): Promise<number> {
  const only =
    <T>(result: T) =>
    (id: string) =>
      id === file ? result : undefined;
  const plugins = [{ name: 'program', resolveId: only(file), load: only(code) }];
  await using bundle = await rolldown({ input: file, platform: 'node', plugins });
  const { output } = await bundle.generate({ format: 'esm', minify: true, codeSplitting: false });
  return Buffer.byteLength(output[0].code) / 1000;
}
