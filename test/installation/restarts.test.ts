/** A service with three queues and a leader, restarted by real tools with the settings of `docs/guides/shutdown.md`. */
import { appendFileSync, readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import type * as Client from 'zookeeper-client-ts';
import type * as Recipes from 'zookeeper-recipes-ts';
import type * as Testing from 'zookeeper-server-ts/testing';
import { eventually, startProgram } from '../support/process/program.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const installed = createRequire(join(folder, 'package.json'));
const { connect, JobQueue }: typeof Client & typeof Recipes = installed('curator-ts');
const { TestingServer }: typeof Testing = installed('curator-ts/testing');

const page = readFileSync(join(root, 'docs/guides/shutdown.md'), 'utf8');
const ROWS = [...page.matchAll(/^\|.*\| `(.+?)` +\| yes +\|$/gm)].map(([, command]) => ({ command, extra: '' }));
const rowOf = (tool: string) => ROWS.find(({ command }) => command.startsWith(tool));
const CASES = [
  ...ROWS,
  { ...rowOf('pm2'), command: `${rowOf('pm2')?.command} --instances 1` },
  {
    ...rowOf('nodemon'),
    command: /`(nodemon --signal .*?)`/.exec(page)?.[1],
    extra: "process.on('SIGUSR2', () => undefined);",
  },
];

const QUEUES = ['mail', 'images', 'reports'];

/** Its jobs end 2.2 s after the signal, which is later than pm2 kills by default. Its session outlasts the test's patience. */
const toService = (extra: string): string => `
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { closeOnSignals, connect, JobQueue, LeaderLatch } from 'curator-ts';

const note = (what) => appendFileSync(process.env.JOURNAL, process.pid + ' ' + what + '\\n');
const client = await connect(process.env.CONNECT, { sessionTimeoutMs: 120_000 });
const signalled = new Promise((resolve) => closeOnSignals(client, resolve));
${extra}
for (const name of ${JSON.stringify(QUEUES)}) {
  new JobQueue(client, '/jobs/' + name).work(async ({ id, signal }) => {
    note('starts ' + id);
    await signalled;
    await sleep(2200, undefined, { signal });
    note('ends ' + id);
  });
}
const latch = new LeaderLatch(client, '/leader');
latch.on('leader', () => note('leads'));
latch.start();
`;

it('the page has a tested row for each tool', () => {
  expect(ROWS.map(({ command }) => command.split(' ')[0])).toEqual(['nodemon', 'tsx', 'node', 'pm2']);
});

it.each(CASES)('$command repeats no job, counts no crash and prints no error', async ({ command, extra }) => {
  await using server = await TestingServer.start({ maxSessionTimeoutMs: 120_000 });
  await using client = await connect(server.connectString);
  const cwd = await write(await mkdtemp(join(folder, 'restarts-')), {
    'service.mjs': toService(extra),
    journal: '',
  });
  const PATH = [join(folder, 'node_modules/.bin'), dirname(process.execPath), process.env.PATH].join(delimiter);
  const env = { PATH, CONNECT: server.connectString, JOURNAL: join(cwd, 'journal') };
  const [tool, ...words] = command.split(' ');
  const service = await (tool === 'pm2' ? underPm2(words, cwd, env) : underWatcher(tool, words, cwd, env));
  const lines = (what: string) => readFileSync(env.JOURNAL, 'utf8').match(new RegExp(`^\\d+ ${what}.*`, 'gm')) ?? [];
  const queues = QUEUES.map((name) => new JobQueue(client, `/jobs/${name}`));

  await eventually(() => expect(lines('leads')).toHaveLength(1));
  for (const round of [1, 2]) {
    await Promise.all(queues.map((queue, index) => queue.add('', { id: `${round}-${index}` })));
    await eventually(() => expect(lines('starts')).toHaveLength(3 * round));
    await service.restart();
    await eventually(() => expect(lines('leads')).toHaveLength(round + 1));
    // The process that began them has ended them.
    await eventually(() => expect(lines('ends')).toHaveLength(3 * round));
    const jobs = () => Promise.all(queues.map((queue, index) => queue.getJob(`${round}-${index}`)));
    await eventually(async () => expect(await jobs()).toMatchObject(queues.map(() => ({ state: 'done', crashes: 0 }))));
  }
  expect(
    lines('starts')
      .map((line) => line.replace('starts', 'ends'))
      .sort(),
  ).toEqual(lines('ends').sort());
  await eventually(() => expect(server.sessions).toHaveLength(2));
  const { stdout, stderr } = service.printed();
  expect(stdout).not.toMatch(/error|crash|fail|kill/i);
  expect(stderr.replace(/^.*(Watch mode is an experimental|--trace-warnings).*\n/gm, '')).toBe('');
});

/** A save restarts the service. */
function underWatcher(tool: string, words: readonly string[], cwd: string, env: NodeJS.ProcessEnv) {
  // Otherwise nodemon asks the registry for its latest version.
  const quiet = tool === 'nodemon' ? ['--no-update-notifier'] : [];
  const program = startProgram(tool, [...quiet, ...words], { cwd, env });
  return { restart: () => appendFileSync(join(cwd, 'service.mjs'), '// saved\n'), printed: () => program };
}

/** With a daemon of its own, which ends with the test. */
async function underPm2(words: readonly string[], cwd: string, given: NodeJS.ProcessEnv) {
  // The path of its sockets must be short. Without the file `touch`, pm2 reports its first start to its makers.
  const home = await write(await mkdtemp(join(tmpdir(), 'pm2-')), { touch: '' });
  const env = { ...given, PM2_HOME: home, PM2_DISABLE_VERSION_CHECK: 'true' };
  const pm2 = (...words: string[]) => run('pm2', words, { cwd, env });
  onTestFinished(() => pm2('kill').then(() => rm(home, { recursive: true, force: true })));
  await pm2(...words, '--merge-logs');
  const read = (file: string) => readFileSync(join(home, 'logs', file), 'utf8');
  return {
    restart: () => pm2('reload', 'service'),
    printed: () => ({ stdout: read('service-out.log'), stderr: read('service-error.log') }),
  };
}
