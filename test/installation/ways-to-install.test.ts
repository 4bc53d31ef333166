/** Installs the package in an empty folder, as root and as an ordinary user, and runs the README's program and the commands. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { access, constants, mkdir, mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { beforeAll, describe, expect, inject, it } from 'vitest';
import { root, run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const ORDINARY = 65534;
const users: [string, number | undefined][] = [['this user', undefined]];
if (process.getuid?.() === 0) users.push(['an ordinary user', ORDINARY]);
else console.log('Only root can also install as another user.');

const readme = await readFile(join(root, 'README.md'), 'utf8');
const [, program = ''] = /```ts\n([\s\S]*?)```/.exec(readme) ?? [];
/** The commands that show what the program has stored. */
const tools = [
  ['zktxnlog', 'data/version-2/log.1'],
  ['zksnapshot', 'data/version-2/snapshot.0'],
];
const LEADING = /^((leading, with fencing token \d+|importing|sending to \S+|greeting: hello)\n){4}$/;

/** Runs the README's program until it has printed its four lines, and presses Ctrl-C. */
async function runFirstProgram(node: string, cwd: string, uid: number | undefined): Promise<string> {
  const child = spawn(node, ['main.mjs'], { cwd, uid, gid: uid });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  child.stdout.on('data', () => output.split('\n').length > 4 && child.kill('SIGINT'));
  await once(child, 'close');
  return output;
}

/** Starts an installed command, and loads the console's script from the address that it prints. */
async function consoleScriptOf(cwd: string, [command, ...words]: string[], basePath = ''): Promise<string> {
  const child = spawn(join(cwd, 'node_modules/.bin', command), words, { cwd });
  const exited = once(child, 'exit');
  const address = /(?<=http:\/\/|AdminServer on )[\d.:]+(?=\/)/;
  let output = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (output += text));
  try {
    await expect.poll(() => output, { timeout: 120_000 }).toMatch(address);
    return await (await fetch(`http://${address.exec(output)?.[0]}${basePath}/main.js`)).text();
  } finally {
    child.kill();
    await exited;
  }
}

describe.each(users)('%s', (_, uid) => {
  const home = join(folder, `home-${uid ?? 'own'}`);
  const repository = join(home, 'repository.git');
  const env = uid === undefined ? {} : { HOME: home };
  const sources = {
    'a git URL': () => `git+file://${repository}`,
    'a git URL with a commit': async () => {
      const commit = await run('git', ['rev-parse', 'HEAD'], { cwd: root });
      return `git+file://${repository}#${commit.trim()}`;
    },
    'a tarball': () => inject('tarball'),
  };

  // Each installation from git builds the whole package. Two users take one form of the URL each.
  const leftToTheOther = uid === undefined ? 'a git URL with a commit' : 'a git URL';
  const ways = Object.entries(sources).filter(([name]) => users.length === 1 || name !== leftToTheOther);

  beforeAll(async () => {
    await mkdir(home, { recursive: true });
    await run('git', ['clone', '--quiet', '--bare', root, repository], { cwd: folder });
    // Git refuses a repository of somebody else.
    if (uid !== undefined) await run('chown', ['-R', String(uid), home], { cwd: folder });
  });

  it.for(ways)('installs from %s', async ([name, source]) => {
    const cwd = await write(join(home, name.replaceAll(' ', '-')), {
      'package.json': { private: true },
      'main.mjs': program,
      'zoo.cfg':
        'dataDir=served\nclientPort=0\nclientPortAddress=127.0.0.1\nadmin.serverAddress=127.0.0.1\nadmin.serverPort=0\n',
    });
    if (uid !== undefined) await run('chown', ['-R', String(uid), cwd], { cwd });
    // npm 12 asks for the first option; the others don't know it, or have it by default.
    await run('npm', ['install', '--allow-git=root', '--no-audit', '--no-fund', await source()], { cwd, env, uid });
    expect(await runFirstProgram(process.execPath, cwd, uid)).toMatch(LEADING);
    expect(await run('npx', ['zkserver', '--version'], { cwd, env, uid })).toMatch(/version \d+\.\d+\.\d+/);
    const [log, snapshot] = await Promise.all(tools.map((words) => run('npx', words, { cwd, env, uid })));
    expect(log).toContain('createContainer /master');
    expect(snapshot).toContain('/zookeeper/config');
    expect(await consoleScriptOf(cwd, ['zkconsole', '--port=0'])).toContain('Search the whole tree');
    expect(await consoleScriptOf(cwd, ['zkserver', 'start-foreground', 'zoo.cfg'], '/console')).toContain(
      'Search the whole tree',
    );
  });
});

it('with --omit=optional, only curator-ts/rx lacks rxjs', async ({ onTestFinished }) => {
  // Outside the shared folder, which has rxjs.
  const cwd = await write(await mkdtemp(join(tmpdir(), 'curator-ts-')), { 'package.json': { private: true } });
  onTestFinished(() => rm(cwd, { recursive: true }));
  await run('npm', ['install', '--omit=optional', '--prefer-offline', '--no-audit', '--no-fund', inject('tarball')], {
    cwd,
  });
  const load = (name: string) => run(process.execPath, ['-e', `require('${name}')`], { cwd });
  await load('curator-ts');
  await expect(load('curator-ts/rx')).rejects.toThrow('rxjs');
});

describe('in a clone', () => {
  it('the commands run after npm ci', async () => {
    const { bin } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8'));
    for (const path of Object.values<string>(bin)) await access(join(root, path), constants.X_OK);
    expect(await run('npx', ['zkserver', '--version'], { cwd: root })).toMatch(/version \d+\.\d+\.\d+/);
  });

  it('without the development packages, npm ci succeeds, and npm pack says what is missing', async () => {
    const cwd = join(folder, 'clone');
    await run('git', ['clone', '--quiet', root, cwd], { cwd: folder });
    await expect(run('npm', ['pack'], { cwd })).rejects.toThrow('`npm ci` installs them');
    expect(await run('npm', ['ci', '--omit=dev', '--no-audit', '--no-fund'], { cwd })).toMatch(/added \d+ packages/);
  });
});
