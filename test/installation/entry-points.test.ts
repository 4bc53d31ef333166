/** Every command and entry point of `package.json`, as installed from the tarball. */
import { readdir } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { beforeAll, describe, expect, inject, it, type TestContext } from 'vitest';
import { manifestOf } from '../../package/manifests.js';
import { freePorts } from '../support/process/free-ports.fixture.ts';
import { type Program, startProgram } from '../support/process/program.fixture.ts';
import { IMPORTS, inFunction, JOB, PRINT, RIGHT, root, run, write } from '../support/process/user.fixture.ts';
import { COMMON_IMPORTS, ENTRY_PROGRAMS } from './entry-points.fixture.ts';

const { bin, exports, devDependencies } = manifestOf('.');
// A project of its own, because the shared folder must have no Prometheus package. The other tools come from there.
const project = join(inject('folder'), 'entry-points');

beforeAll(async () => {
  const dependencies = {
    'curator-ts': `file:${inject('tarball')}`,
    'prom-client': devDependencies['prom-client'],
  };
  await run('npm', ['install', '--no-audit', '--no-fund'], {
    cwd: await write(project, { 'package.json': { dependencies } }),
  });
});

/** A shell in a folder with the zoo.cfg of a server. */
interface Terminal {
  readonly cwd: string;
  readonly connectString: string;
  /** @returns all output. Rejects if the command fails. */
  type(command: string): Promise<string>;
  start(command: string): Program;
}

async function openTerminal(test: TestContext): Promise<Terminal> {
  const bins = [project, inject('folder')].map((folder) => join(folder, 'node_modules/.bin'));
  const [port, adminPort] = await freePorts(2);
  const connectString = `127.0.0.1:${port}`;
  const env = {
    PATH: [...bins, process.env.PATH].join(delimiter),
    CONNECT: connectString,
  };
  const cwd = await write(join(project, test.task.id), {
    'zoo.cfg': `dataDir=served
clientPort=${port}
clientPortAddress=127.0.0.1
admin.serverAddress=127.0.0.1
admin.serverPort=${adminPort}
admin.snapshot.enabled=true
DigestAuthenticationProvider.superDigest=super:lK75jTNcA+U9vtVEw5vB51mj/w4=
`,
    'backup.login': 'super:secret',
  });
  const type = (command: string) => run('sh', ['-ec', command], { cwd, env });
  return { cwd, connectString, type, start: (command) => startProgram('sh', ['-c', `exec ${command}`], { cwd, env }) };
}

async function serve({ start }: Terminal): Promise<Program> {
  const server = start('zkserver start-foreground zoo.cfg');
  await server.prints('The console is at');
  return server;
}

/** Leaves the files of a server that has stored `/greeting`, and has loaded it again. */
async function storeGreeting(terminal: Terminal): Promise<void> {
  for (const command of ['create /greeting hello', 'get /greeting']) {
    const server = await serve(terminal);
    await terminal.type(`zkcli -server $CONNECT ${command}`);
    await server.stop();
  }
}

type Trial = (terminal: Terminal, test: TestContext) => Promise<void>;

const inBackground: Trial = async ({ type }, { onTestFinished }) => {
  onTestFinished(async () => void (await type('zkserver stop zoo.cfg')));
  await type('zkserver start zoo.cfg');
  await type('zkcli -server $CONNECT create /greeting hello');
  await type('zkserver restart zoo.cfg');
  expect(await type('zkserver status zoo.cfg')).toContain('Mode: standalone');
  expect(await type('zkcli -server $CONNECT get /greeting')).toContain('hello');
  expect(await type('zkserver stop zoo.cfg')).toContain('STOPPED');
};

/** For each command its trials, named by the sub-commands that they run. */
const COMMANDS: Readonly<Record<string, Readonly<Record<string, Trial>>>> = {
  zkserver: {
    'start, restart, status, stop': inBackground,
    async 'start-foreground'(terminal) {
      const server = await serve(terminal);
      const [, url] = /The console is at (\S+?)\/?\?/.exec(server.stdout + server.stderr) ?? [];
      expect(await (await fetch(`${url}/main.js`)).text()).toContain('Search the whole tree');
    },
    async 'print-cmd, version'({ type }) {
      expect(await type('zkserver print-cmd zoo.cfg')).toContain('start-foreground');
      expect(await type('zkserver version')).toMatch(/version \d+\.\d+\.\d+/);
    },
    async setup({ type, cwd }) {
      await type('zkserver setup --out trial --client app localhost');
      expect(await readdir(join(cwd, 'trial/operator'))).toContain('setup.json');
      await type('zkserver install-step check trial/localhost/zoo.cfg');
    },
    async initialize({ type }) {
      await type('zkserver initialize --configfile=zoo.cfg --myid=7');
      expect(await type('cat served/myid')).toMatch(/^7$/m);
    },
    async cleanup(terminal) {
      await storeGreeting(terminal);
      await terminal.type('zkserver cleanup --configfile=zoo.cfg -n 3');
      await serve(terminal);
      expect(await terminal.type('zkcli -server $CONNECT get /greeting')).toContain('hello');
    },
    async 'backup, recover'(terminal) {
      const { type } = terminal;
      const server = await serve(terminal);
      await type('zkcli -server $CONNECT create /greeting hello');
      await type('zkserver backup --to backups --login backup.login zoo.cfg');
      await type('zkcli -server $CONNECT set /greeting later');
      await server.stop();
      await type('zkserver recover --from backups/backup-* zoo.cfg');
      await serve(terminal);
      expect(await type('zkcli -server $CONNECT get /greeting')).toContain('hello');
    },
    async backup({ type }) {
      await type('zkcli -server file:./shared create /greeting hello');
      await type('zkserver backup --to backups file:./shared');
      // Beside a zoo.cfg, the flag would be refused.
      await type('rm zoo.cfg; zkserver recover --from backups/backup-* --data-dir restored');
      expect(await type('zkcli -server file:./restored get /greeting')).toContain('hello');
    },
  },
  zkcli: {
    async 'create, get'(terminal) {
      await serve(terminal);
      expect(await terminal.type(`printf 'create /a hello\\nget /a\\n' | zkcli -server $CONNECT`)).toContain('hello');
    },
    async lock(terminal) {
      await serve(terminal);
      const rival = 'zkcli -server $CONNECT lock /lock -n -E 7 -- true';
      expect(await terminal.type(`zkcli -server $CONNECT lock /lock -- ${rival} || echo "exit $?"`)).toContain(
        'exit 7',
      );
      await terminal.type(rival);
    },
    async jobs(terminal) {
      await serve(terminal);
      await write(terminal.cwd, {
        'worker.mjs': `import { connect, JobQueue } from 'curator-ts';
const mails = new JobQueue(await connect(process.env.CONNECT), '/jobs/mail');
mails.work(({ data }) => console.log('sending to', data));
await mails.add('bob');`,
      });
      const worker = terminal.start('node worker.mjs');
      await worker.prints('sending to bob');
      await terminal.type(`zkcli -server $CONNECT jobs /jobs/mail add '"ann"' -id welcome`);
      await worker.prints('sending to ann');
      expect(await terminal.type('zkcli -server $CONNECT jobs /jobs/mail find ann')).toContain('welcome');
      expect(await terminal.type('zkcli -server $CONNECT jobs')).toContain('/jobs/mail');
    },
    async schedule(terminal) {
      await serve(terminal);
      await write(terminal.cwd, {
        'report.mjs': `import { connect, schedule } from 'curator-ts';
schedule(await connect(process.env.CONNECT), '/report', { everyMs: 200 }, () => console.log('tick'));`,
      });
      await terminal.start('node report.mjs').prints('tick');
      await terminal.type('zkcli -server $CONNECT schedule /report pause');
      expect(await terminal.type('zkcli -server $CONNECT schedule /report status')).toMatch(/paused/i);
    },
  },
  zkconsole: {
    async '--no-open'(terminal) {
      await serve(terminal);
      const web = terminal.start('zkconsole --no-open --port 0 $CONNECT');
      const address = /http:\/\/[\d.:]+(?=\/)/;
      await web.prints(address);
      const response = await fetch(`${address.exec(web.stdout + web.stderr)}/main.js`);
      expect(await response.text()).toContain('Search the whole tree');
      expect(await web.stop('SIGINT')).toBe(0);
    },
  },
  zktxnlog: {
    async '--dump, --verify, --recover, --chop'(terminal) {
      await storeGreeting(terminal);
      const { type } = terminal;
      const log = 'served/version-2/log.1';
      expect(await type(`gzip < ${log} > log.gz; zktxnlog --dump log.gz`)).toContain('/greeting');
      await type(`zktxnlog --verify ${log}; zktxnlog --recover --yes ${log}; zktxnlog --chop --zxid 2 ${log}`);
      for (const copy of ['fixed', 'chopped2']) expect(await type(`zktxnlog ${log}.${copy}`)).toContain('/greeting');
    },
  },
  zksnapshot: {
    async '--data'(terminal) {
      await storeGreeting(terminal);
      expect(await terminal.type('zksnapshot --data served/version-2')).toContain('/zookeeper/config');
    },
  },
};

describe.for(Object.keys(bin))('the command %s', (command) => {
  it('has a row', () => expect(COMMANDS).toHaveProperty(command));

  it.for(Object.entries(COMMANDS[command] ?? {}))('runs with %s', async ([, trial], test) =>
    trial(await openTerminal(test), test),
  );
});

it('each sub-command in the usage of zkserver has a row', async (test) => {
  const usage = await (await openTerminal(test)).type('zkserver --help');
  const named = [...usage.matchAll(/^(?:usage:)? +zkserver \{?([\w|-]+)/gm)].flatMap(([, names]) => names.split('|'));
  const tried = Object.keys(COMMANDS.zkserver).flatMap((names) => names.split(', '));
  expect(tried.sort()).toEqual(named.sort());
});

describe.for(Object.keys(exports).filter((path) => path !== './package.json'))('the entry point %s', (path) => {
  it.for(['import', 'require'])('works with %s', async (way, test) => {
    const { imports, code } = ENTRY_PROGRAMS[path] ?? expect.unreachable(`${path} has no program`);
    const modules = [...Object.entries(COMMON_IMPORTS), ...Object.entries(imports)];
    const body = `${code}\nconsole.log('done');`;
    const [file, text] =
      way === 'import'
        ? ['main.mjs', modules.map(([name, names]) => `import { ${names} } from '${name}';\n`).join('') + body]
        : [
            'main.cjs',
            modules.map(([name, names]) => `const { ${names} } = require('${name}');\n`).join('') + inFunction(body),
          ];
    const terminal = await openTerminal(test);
    await write(terminal.cwd, { [file]: text });
    if (code.includes('CONNECT')) await serve(terminal);
    expect(await terminal.type(`node ${file}`)).toMatch(/^done$/m);
  });
});

it('`await using` works after tsc', async (test) => {
  const { cwd, type } = await openTerminal(test);
  await write(cwd, { 'main.mts': IMPORTS + JOB + PRINT });
  const tsc = join(inject('folder'), 'node_modules/typescript5/bin/tsc');
  await type(`node ${tsc} --noCheck --target es2022 --module nodenext main.mts`);
  expect(await type('node main.mjs')).toBe(`${RIGHT}\n`);
});

it('`npm start` runs the demo in a clone whose package is built', async (test) => {
  const { type } = await openTerminal(test);
  // With one server, the demo bounds the time of the take-over, which a busy machine may exceed.
  expect(await type(`unset CONNECT; cd '${root}'; npm start -- --ensemble`)).toContain('everybody leaves');
});
