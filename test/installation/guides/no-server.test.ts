/** What a reader of the six main guides types, with the installed package, no server and no variable. */
import { cp, mkdtemp, readdir, readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { blocksOf, fileOf, programsOf } from '../../support/manual/blocks.fixture.ts';
import { withImports } from '../../support/manual/document-blocks.fixture.ts';
import { commandOf } from '../../support/manual/pages.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';
import { root, run, write } from '../../support/process/user.fixture.ts';
import { WAIT_NOTICE } from './guides.fixture.ts';

const folder = inject('folder');
const installed = join(folder, 'node_modules/curator-ts');
const GUIDES = ['client', 'leader', 'locks', 'jobs', 'queues', 'watching'];
const pages = Object.fromEntries(
  await Promise.all(GUIDES.map(async (name) => [name, await readFile(`${installed}/docs/guides/${name}.md`, 'utf8')])),
);

/** An empty project with these files. It finds its packages in the folder above. */
async function openProject(files = {}) {
  const cwd = await mkdtemp(join(folder, 'reader-'));
  await write(cwd, files);
  const env = { CONNECT: undefined, npm_config_yes: 'false' };
  const programs = [];
  return {
    cwd,
    type: (commands) => run('sh', ['-ec', commands], { cwd, env }),
    start(command, variables = {}) {
      programs.push(startProgram('sh', ['-c', `exec ${command}`], { cwd, env: { ...env, ...variables } }));
      return programs.at(-1);
    },
    /** Presses Ctrl-C in each terminal, and gives the error output. */
    async stop() {
      for (const program of programs) await program.stop('SIGINT');
      return programs.map(({ stderr }) => stderr.replace(WAIT_NOTICE, '')).join('');
    },
  };
}

describe('the first program runs', () => {
  const STEPS = {
    client: async ({ type }, command, page) => expect(await type(command)).toBe(blocksOf('text', page)[0]),
    async leader({ start }, command) {
      const first = start(command);
      await first.prints('sending invoices');
      const second = start(command);
      await second.prints('waiting at');
      await first.stop('SIGINT');
      await second.prints('sending invoices');
    },
    async locks({ type }, command) {
      for (const output of await Promise.all([type(command), type(command)]))
        expect(output.replace(WAIT_NOTICE, '')).toMatch(/^importing with token \d+\nimported\n$/);
    },
    async jobs({ start, type }, command) {
      start(command);
      expect(await type(`${command} ann@example.org`)).toBe('sent to ann@example.org\n');
    },
    async queues({ start, type }, command) {
      const consumer = start(command);
      await type(`${command} books`);
      await consumer.prints('shipping books');
    },
    async watching({ start, type }, command, page) {
      const program = start(command);
      await program.prints('routes: 0');
      await type(blocksOf('sh', page)[0]);
      await program.prints('shop goes to 10.0.0.7');
    },
  };

  it.each(GUIDES)('in %s.md', async (name) => {
    const project = await openProject(programsOf(pages[name]));
    await STEPS[name](project, `npx tsx ${name}.mts`, pages[name]);
    expect(await project.stop()).toBe('');
  });
});

const fragments = GUIDES.flatMap((name) =>
  blocksOf('ts', pages[name])
    .filter((code) => fileOf(code) === undefined)
    .map((code, index) => ({ name, number: index + 2, code })),
);

/** A project whose `main.mts` is a block of code, with the client and the imports that it leaves to its reader. */
function projectOf(code) {
  const { imports, body } = withImports(`const client = await connect(embedded('./data'));\n${code}`);
  const head = `import { embedded } from 'curator-ts/embedded';\n${imports.replace(/zookeeper-\w+-ts/g, 'curator-ts')}`;
  return openProject({ 'main.mts': `${head}\n${body}\nconsole.log('the end');` });
}
const fragmentWith = (text) => fragments.find(({ code }) => code.includes(text)).code;

it.each(fragments)('block $number of the guide $name runs', async ({ code }) => {
  const project = await projectOf(code);
  const [, firstLine = 'the end'] = /console\.log\(['`]([\w ]+)/.exec(code) ?? [];
  await project.start('npx tsx main.mts').prints(firstLine);
  expect(await project.stop()).toBe('');
});

it('two leaders that step down take turns', async () => {
  const project = await projectOf(fragmentWith('leadership.release()'));
  const both = [project.start('npx tsx main.mts'), project.start('npx tsx main.mts')];
  for (const program of both) await program.prints(/(stepping down.*){3}/s);
  expect(await project.stop()).toBe('');
});

it('the stream of a period keeps its last good value if the znode is empty, or has no number', async () => {
  const project = await projectOf(fragmentWith('toPeriod'));
  const program = project.start('npx tsx main.mts');
  const zkcli = (words) => project.type(`npx zkcli -server file:./data ${words}`);
  await program.prints('period: 1000');
  await zkcli('create /period 500');
  await program.prints('period: 500');
  await zkcli('set /period 5s');
  await program.prints('"5s" is no number');
  await zkcli("set /period ''");
  await zkcli('set /period 700');
  await program.prints('period: 700');
  expect(program.stdout.match(/period: .*/g)).toEqual(['period: 1000', 'period: 500', 'period: 700']);
});

describe('the examples run by their commands, one after the other in one folder', async () => {
  /** What a service prints when it works. */
  const SERVICES = {
    'job-worker.ts': undefined,
    'queue-worker.ts': 'waits for jobs',
    'master-selector.ts': 'leads, with fencing token',
    'scheduler.ts': 'ran ',
    'price-service.ts': 'is found at',
    'gateway.ts': 'listens on port',
    'live-configuration.ts': 'listens on port',
    'monitored-service.ts': 'listening',
  };
  const examples = (await readdir(join(installed, 'examples'))).filter((name) => /(?<!^quick-start)\.ts$/.test(name));
  const { cwd, start, type } = await openProject();
  // The commands name this copy. It finds prom-client beside itself, which the folder above lacks.
  await cp(installed, join(cwd, 'node_modules/curator-ts'), { recursive: true });
  await symlink(join(root, 'node_modules/prom-client'), join(cwd, 'node_modules/prom-client'));

  it.each(examples.filter((name) => !(name in SERVICES)))(
    '%s ends without an error, whatever it has left in the folder before',
    async (name) => {
      const usesFolder = (await readFile(join(installed, 'examples', name), 'utf8')).includes('embedded(');
      for (const _ of usesFolder ? [1, 2] : [1]) expect(await type(commandOf(name))).not.toBe('');
    },
  );

  it.each(Object.entries(SERVICES))('%s works', async (name, line) => {
    const program = start(commandOf(name), { PORT: '0', CRON: '* * * * * *' });
    if (line === undefined) expect(await type(`${commandOf(name)} ann@example.org`)).toContain('sent to');
    else await program.prints(line);
    await program.stop('SIGINT');
    expect(program.stderr).toBe('');
  });
});
