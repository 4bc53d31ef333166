/** `curator-ts/prom-client` with `prom-client`, with its successor, with both and with neither. */
import { mkdir, rename } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, describe, expect, inject, it } from 'vitest';
import { root, run, write } from '../support/process/user.fixture.ts';

const OLD = 'prom-client';
const NEW = '@prometheus-io/client';
const VERSIONS = { [OLD]: '15', [NEW]: '0.16' };
type Library = keyof typeof VERSIONS;

const folder = inject('folder');
const ESBUILD = [join(folder, 'node_modules/.bin/esbuild'), 'main.mjs', '--bundle', '--platform=node'];
const ROLLDOWN = [join(root, 'node_modules/.bin/rolldown'), 'main.mjs', '--platform=node'];

/** A project with its own `curator-ts`. The shared folder around it has neither package. */
function projectWith(libraries: readonly Library[]): string {
  const cwd = join(folder, `prometheus-${libraries.join('-').replace(/\W/g, '')}`);
  const versions = Object.fromEntries(libraries.map((name) => [name, VERSIONS[name]]));
  beforeAll(async () => {
    await write(cwd, { 'package.json': { dependencies: { 'curator-ts': `file:${inject('tarball')}`, ...versions } } });
    await run('npm', ['install', '--no-audit', '--no-fund'], { cwd });
  });
  return cwd;
}

const node = (cwd: string, file: string) => run(process.execPath, [file], { cwd });

/** Writes `main.mjs` and `main.cjs`. The body has `collectMetrics`, and the packages as `libraries`. */
function writeProgram(cwd: string, libraries: readonly Library[], body: string): Promise<string> {
  const imports = [
    ['{ connect, InterProcessMutex }', 'curator-ts'],
    ['{ collectMetrics }', 'curator-ts/prom-client'],
    ['{ TestingServer }', 'curator-ts/testing'],
    ...libraries.map((name, index) => [`library${index}`, name]),
  ];
  const main = `
const libraries = [${libraries.map((_, index) => `library${index}`)}];
/** Whether each registry shows a counter, a gauge and a histogram of a held lock. */
async function showLock(registries) {
  const server = await TestingServer.start();
  const client = await connect(server.connectString);
  await new InterProcessMutex(client, '/lock').acquire();
  const series = [/_changes_total{.*"won"} 1/, /_held_seconds{path="\\/lock"} /, /_acquire_duration_seconds_count{.*} 1/];
  const texts = await Promise.all(registries.map((registry) => registry.metrics()));
  console.log(texts.map((text) => series.every((each) => each.test(text))).join());
  await client.close();
  await server.close();
}
${body}`;
  return write(cwd, {
    'main.mjs': imports.map(([names, from]) => `import ${names} from '${from}';\n`).join('') + main,
    'main.cjs': imports.map(([names, from]) => `const ${names} = require('${from}');\n`).join('') + main,
  });
}

const INTO_GLOBAL = 'collectMetrics(); showLock(libraries.map(({ register }) => register));';

describe.each([OLD, NEW] as const)('with %s alone', (library) => {
  const cwd = projectWith([library]);

  it.each(['main.mjs', 'main.cjs'])('the metrics go to its global registry, without a warning: %s', async (file) => {
    await writeProgram(cwd, [library], INTO_GLOBAL);
    expect(await node(cwd, file)).toBe('true\n');
  });

  it.each([
    ['esbuild', 'out.cjs', [...ESBUILD, '--format=cjs', '--outfile=out.cjs']],
    ['rolldown', 'out.mjs', [...ROLLDOWN, '--no-codeSplitting', '--file=out.mjs']],
  ])('a bundle of %s has the package inside', async (name, file, [command = '', ...words]) => {
    await writeProgram(cwd, [library], INTO_GLOBAL);
    await run(command, words, { cwd });
    const elsewhere = `${cwd}-${name}`;
    await mkdir(elsewhere);
    await rename(join(cwd, file), join(elsewhere, file));
    expect(await node(elsewhere, file)).toBe('true\n');
  });

  it('an ES module bundle finds the package outside', async () => {
    await writeProgram(cwd, [library], INTO_GLOBAL);
    const [command = '', ...words] = [...ESBUILD, '--format=esm', `--external:${library}`, '--outfile=out.mjs'];
    await run(command, words, { cwd });
    expect(await node(cwd, 'out.mjs')).toBe('true\n');
  });

  it.each(['typescript50', 'typescript7'])('%s accepts its registry, and nothing else', async (compiler) => {
    const code = `
import { collectMetrics } from 'curator-ts/prom-client';
import { type OpenMetricsContentType, Registry, register } from '${library}';
collectMetrics({ registry: register });
collectMetrics({ registry: new Registry<OpenMetricsContentType>() });
// @ts-expect-error
collectMetrics({ registry: {} });`;
    // The newest declarations of Node are too new for TypeScript 5.0.
    const skipLibCheck = compiler === 'typescript50';
    const compilerOptions = { module: 'nodenext', strict: true, noEmit: true, skipLibCheck, types: ['node'] };
    await write(cwd, { 'a.mts': code, 'b.cts': code, 'tsconfig.json': { compilerOptions, files: ['a.mts', 'b.cts'] } });
    expect(await node(cwd, join(folder, 'node_modules', compiler, 'bin/tsc'))).toBe('');
  });

  it('a cluster adds up counts, but not what all workers see alike', async () => {
    await write(cwd, {
      'cluster.mjs': `
import cluster from 'node:cluster';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, DistributedQueue, string } from 'curator-ts';
import { collectMetrics } from 'curator-ts/prom-client';
import { TestingServer } from 'curator-ts/testing';
import { AggregatorRegistry } from '${library}';

const aggregator = new AggregatorRegistry();
if (cluster.isPrimary) {
  const server = await TestingServer.start();
  const workers = [1, 2, 3].map(() => cluster.fork({ HOSTS: server.connectString }));
  const measured = (worker) => new Promise((resolve) => worker.on('message', (word) => word === 'measured' && resolve()));
  await Promise.all(workers.map(measured));
  console.log((await aggregator.clusterMetrics()).match(/^zookeeper_(queue_depth|.*"CONNECTED").*/gm).join('\\n'));
  await Promise.all(workers.map((worker) => (worker.process.kill(), once(worker, 'exit'))));
  await server.close();
} else {
  collectMetrics();
  const queue = new DistributedQueue(await connect(process.env.HOSTS), '/jobs', { serializer: string });
  await queue.put('job');
  while ((await queue.backlog()).waiting < 3) await sleep(20);
  process.send('measured');
}`,
    });
    expect(await node(cwd, 'cluster.mjs')).toBe(
      'zookeeper_client_state_changes_total{state="CONNECTED"} 3\nzookeeper_queue_depth{path="/jobs"} 3\n',
    );
  });
});

describe('with both packages', () => {
  const cwd = projectWith([OLD, NEW]);

  describe.each(['main.mjs', 'main.cjs'])('%s', (file) => {
    it('the metrics go to both global registries, also after a stop and a new start', async () => {
      await writeProgram(cwd, [OLD, NEW], `collectMetrics()(); ${INTO_GLOBAL}`);
      expect(await node(cwd, file)).toBe('true,true\n');
    });

    it('a given registry gets metrics of its own package, without a warning', async () => {
      const body = `
const registries = libraries.map(({ Registry }) => new Registry());
for (const registry of registries) collectMetrics({ registry });
console.log(libraries.map(({ Gauge }, at) => registries[at].getSingleMetric('zookeeper_queue_depth') instanceof Gauge).join());
showLock(registries);`;
      await writeProgram(cwd, [OLD, NEW], body);
      expect(await node(cwd, file)).toBe('true,true\ntrue,true\n');
    });
  });
});

describe('with neither package', () => {
  const cwd = projectWith([]);

  it.each(['main.mjs', 'main.cjs'])('collectMetrics says what to install: %s', async (file) => {
    await writeProgram(cwd, [], 'try { collectMetrics(); } catch (error) { console.log(error.name, error.message); }');
    expect(await node(cwd, file)).toMatch(/^IllegalStateError .*@prometheus-io\/client.*prom-client: install one/);
  });
});
