// @module-tag long
/** Each command that takes a folder, with each spelling: `./data`, `file:./data` and `~/./data`. */
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { freePort } from '../../support/process/free-ports.fixture.ts';

/** Serves the folder for one call. */
async function withClient(dataDir: string, use) {
  await using server = await ZooKeeperServer.start({ dataDir, clientPort: 0, clientPortAddress: '127.0.0.1' });
  await using client = await connect(server.connectString);
  return await use(client);
}

/** A working folder with `data`, which has `/saved`. */
async function prepare() {
  const cwd = fs.mkdtempSync(join(tmpdir(), 'folder-arguments-'));
  onTestFinished(() => fs.rmSync(cwd, { recursive: true }));
  const at = (name: string) => join(cwd, name);
  await withClient(at('data'), (client) => client.create('/saved'));
  /** @returns the exit code, and then the output */
  const run = (line: string, more = {}) =>
    new Promise<string>((resolve) => {
      const [name, ...words] = line.split(' ');
      const command = fileURLToPath(new URL(`../../../dist/${name}.js`, import.meta.url));
      const env = { PATH: process.env.PATH, HOME: cwd, USERPROFILE: cwd, ...more };
      execFile(process.execPath, [command, ...words], { cwd, env }, (error, output, errors) =>
        resolve(`${error?.code ?? 0} ${output}${errors}`),
      );
    });
  const backUp = async () => /^0 saved (.*): /.exec(await run('zkserver backup --to backups file:./data'))[1];
  const hasSaved = (name: string) =>
    withClient(at(name), async (client) => Boolean(await client.checkExists('/saved')));
  return { cwd, at, run, backUp, hasSaved };
}

/** Each gets the prefix of the spelling. */
const USES = {
  async 'recover --data-dir'({ run, backUp, hasSaved }, prefix) {
    const line = `zkserver recover --from ${await backUp()} --data-dir ${prefix}./restored`;
    expect([await run(line), await hasSaved('restored')]).toEqual([expect.stringMatching(/^0 recovered/), true]);
  },
  async 'backup --to'({ run, at }, prefix) {
    expect(await run(`zkserver backup --to ${prefix}./backups file:./data`)).toMatch(/^0 saved/);
    expect(fs.globSync('backups/*', { cwd: at('.') })).toHaveLength(1);
  },
  async 'initialize --data-dir'({ run, at }, prefix) {
    expect(await run(`zkserver initialize --myid 2 --data-dir ${prefix}./new`)).toMatch(/^0 /);
    expect(fs.readFileSync(at('new/myid'), 'utf8')).toBe('2\n');
  },
  async 'cleanup, with and without --data-dir'({ run, at }, prefix) {
    for (const flag of ['', '--data-dir ']) {
      for (let lives = 0; lives < 4; lives++) await withClient(at('data'), (client) => client.setData('/saved', ''));
      expect(await run(`zkserver cleanup ${flag}${prefix}./data -n 3`)).toMatch(/^0 Removing file/);
    }
  },
  async 'start, status, restart, print-cmd and stop'({ run, at }, prefix) {
    const port = await freePort();
    const env = { ZOO_ADMINSERVER_ENABLED: 'false' };
    const zkserver = (name) => run(`zkserver ${name} --host 127.0.0.1 --port ${port} --data-dir ${prefix}./data`, env);
    try {
      expect(await zkserver('start')).toMatch(/^0 .*STARTED/);
      expect(await zkserver('status')).toMatch(/^0 .*Mode: standalone/s);
      expect(await zkserver('restart')).toMatch(/^0 .*STOPPED.*STARTED/s);
      expect(await zkserver('print-cmd')).toMatch(/^0 .*--data-dir=(?!file:)\S*data"/);
      expect(fs.existsSync(at('data/zookeeper_server.pid'))).toBe(true);
      await using client = await connect(`127.0.0.1:${port}`);
      expect(await client.checkExists('/saved')).toBeDefined();
    } finally {
      expect(await zkserver('stop')).toMatch(/^0 .*STOPPED/);
    }
  },
  async 'setup --out'({ run, at }, prefix) {
    expect(await run(`zkserver setup --out ${prefix}./out 127.0.0.1`)).toMatch(/^0 /);
    expect(fs.existsSync(at('out/127.0.0.1/zoo.cfg'))).toBe(true);
  },
  async 'zktxnlog and zksnapshot'({ run }, prefix) {
    expect(await run(`zktxnlog ${prefix}./data`)).toMatch(/^0 .*\/saved/s);
    expect(await run(`zksnapshot ${prefix}./data`)).toMatch(/^0 .*\/zookeeper/s);
  },
  async 'a command that wants a zoo.cfg there refuses it, and names --data-dir'({ run }, prefix) {
    for (const name of ['start-foreground', 'start', 'stop', 'restart', 'status', 'print-cmd'])
      expect(await run(`zkserver ${name} ${prefix}./data`)).toMatch(/^2 \S+ is a folder.*--data-dir/);
  },
};

describe.each(['', 'file:', '~/'])('the spelling %s./data', (prefix) => {
  it.each(Object.keys(USES))('%s', async (use) => {
    const place = await prepare();
    await USES[use](place, prefix);
    expect(fs.readdirSync(place.cwd).filter((name) => /^(file|~)/.test(name))).toEqual([]);
  });
});

describe('recover, with the folder as its last word', () => {
  it("takes file:, also beside another server's zoo.cfg", async () => {
    const { run, at, backUp, hasSaved } = await prepare();
    fs.writeFileSync(at('zoo.cfg'), 'dataDir=other\nclientPort=2181\n');
    const backup = await backUp();
    await withClient(at('data'), (client) => client.delete('/saved'));
    expect(await run(`zkserver recover --from ${backup} file:./data`)).toMatch(/^0 .*recovered/s);
    expect(await run('zkserver recover file:./data')).toMatch(/^0 .*recovered/s);
    expect([await hasSaved('data'), fs.existsSync(at('other'))]).toEqual([true, false]);
  });

  it.for([
    ['a bare path', './data', '--data-dir'],
    ['a chroot', 'file:./data#/app', 'leave out #/app'],
    ["a server's flag", '--port 2181 file:./data', 'without --port'],
    ['a second folder', '--data-dir other file:./data', 'without --data-dir'],
    ["a server's variable", 'file:./data', 'without ZOO_DATA_LOG_DIR', { ZOO_DATA_LOG_DIR: 'log' }],
    ["a member's folder", 'file:./data', 'name its zoo.cfg'],
    ['a folder whose log lies elsewhere', 'file:./data', 'no log: name its zoo.cfg'],
  ])('refuses %s, and changes nothing', async ([title, words, remedy, env]) => {
    const { run, at, cwd } = await prepare();
    if (title === "a member's folder") fs.writeFileSync(at('data/myid'), '1');
    if (title.includes('lies elsewhere')) {
      fs.rmSync(at('data/version-2'), { recursive: true });
      fs.mkdirSync(at('data/version-2'));
      for (const name of ['snapshot.0', 'snapshot.5']) fs.writeFileSync(at(`data/version-2/${name}`), '');
    }
    const before = fs.readdirSync(cwd, { recursive: true });
    expect(await run(`zkserver recover ${words}`, env)).toMatch(new RegExp(`^1 .*${remedy}`));
    expect(fs.readdirSync(cwd, { recursive: true })).toEqual(before);
  });
});

describe.skipIf(process.platform === 'win32')('a folder that is called file:./data', () => {
  it('is reached as ./file:./data', async () => {
    const { run, at } = await prepare();
    fs.mkdirSync(at('file:./data'), { recursive: true });
    await withClient(at('file:./data'), (client) => client.create('/literal'));
    expect(await run('zktxnlog ./file:./data')).toContain('/literal');
    expect(await run('zktxnlog file:./data')).toMatch(/^0 (?!.*literal)/s);
  });
});
