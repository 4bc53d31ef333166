/**
 * The package with Node for Windows. Wine shows mistakes in paths, quoting and missing calls. It proves nothing about
 * durability, files in use, the lock of a data folder, or PowerShell.
 */
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, describe, expect, inject, it } from 'vitest';
import { BUSY_WRITER, BusyWriter, hostThat } from '../support/embedded/busy-writer.fixture.ts';
import {
  expectAtOnce,
  FIRST_PROGRAM,
  hostIn,
  LEADING,
  OTHERS,
  tokenIn,
  WAITING,
} from '../support/manual/first-program.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';
import { lacksWine, onDriveZ, Wine } from './wine.fixture.ts';

const ZOO_CFG = 'clientPort=0\r\nclientPortAddress=127.0.0.1\r\nadmin.enableServer=false\r\n';
const addressIn = (log: string): string | undefined => [...log.matchAll(/serving on (\S+:\d+)/g)].at(-1)?.[1];

describe.skipIf(lacksWine)('on Windows', () => {
  let wine: Wine;

  beforeAll(async () => {
    wine = new Wine(await mkdtemp(join(inject('folder'), 'wine-')));
    await wine.install();
    const cwd = await write(wine.project, { 'package.json': {} });
    await run('npm', ['install', '--no-audit', '--no-fund', '--no-bin-links', inject('tarball')], { cwd });
    // The npm of Windows writes the commands' scripts for cmd.
    await wine.run('npm rebuild --ignore-scripts');
    // Each ends with a `goto` that fails on purpose. The cmd of Windows runs the rest of that line, and Wine's doesn't.
    const bin = join(cwd, 'node_modules/.bin');
    for (const name of (await readdir(bin)).filter((each) => each.endsWith('.cmd'))) {
      const script = await readFile(join(bin, name), 'utf8');
      await write(bin, { [name]: script.replace(/^endLocal & goto .* title %COMSPEC% & /m, '') });
    }
  });
  afterEach(() => wine.endAll());
  // Also after a failed installation.
  afterAll(() => wine.endAll());

  it.each([
    ['one server', '', /took over .* after the kill/],
    ['three servers', '--ensemble', /is master on what is left of the ensemble/],
  ])('the demo runs to its end on %s', async (_, flag, result) => {
    await run(process.execPath, ['package/build-examples.js'], { cwd: root });
    expect(await wine.run(`node "${onDriveZ(join(root, 'examples/dist/demo/start.js'))}" ${flag}`)).toMatch(result);
  });

  it("the README's program leads, takes a lock, runs a job and watches a value", async () => {
    await write(wine.project, { 'main.mjs': FIRST_PROGRAM });
    expect(await wine.start(['node main.mjs'], LEADING, ...OTHERS)).toMatch(/^(.+\n){4}$/);
  });

  it("of two processes of the README's program, the second takes over at once when the host is killed", async () => {
    const cwd = await write(join(wine.project, 'two'), { 'main.mjs': FIRST_PROGRAM });
    const lines = ['cd two', 'node main.mjs'];
    const first = await wine.start(lines, LEADING, ...OTHERS);
    const host = hostIn(cwd);
    const second = await wine.follow(lines, WAITING, /^importing$/m, /^greeting: hello$/m);
    expect(await second()).toContain(`:${host};`);
    expect(await second()).not.toMatch(LEADING);

    await wine.run(`taskkill /f /pid ${host}`);
    await expectAtOnce(() => expect.poll(second).toMatch(LEADING));
    expect(tokenIn(await second())).toBeGreaterThan(tokenIn(first));
    expect(hostIn(cwd)).not.toBe(host);

    await wine.run('cd two', 'npx zkcli -server file:./data set /config/greeting "hello, Windows"');
    await expect.poll(second).toMatch(/^greeting: hello, Windows$/m);
  });

  it("the end of a folder's host fails no write of another process, and a backup of the busy folder restores", async () => {
    const cwd = await write(join(wine.project, 'busy'), {
      'writer.mjs': BUSY_WRITER,
      'close.mjs': hostThat('await client.close()'),
      'exit.mjs': hostThat('process.exit()'),
    });
    const writer = new BusyWriter(cwd, await wine.follow(['cd busy', 'node writer.mjs file:./data']));
    for (let round = 0; round < 20; round++) {
      const host = await wine.follow(
        ['cd busy', `node ${round % 2 ? 'close' : 'exit'}.mjs`, 'echo ended'],
        /connected/,
      );
      await writer.untilBusy();
      writer.askForEnd();
      await expect.poll(host).toBe('connected\nended\n');
    }
    await wine.start(['cd busy', 'node close.mjs'], /connected/);
    const saved = /saved (\S+):/.exec(await wine.run('cd busy', 'npx zkserver backup --to backups file:./data'))?.[1];
    await writer.expectNoRepeat();
    await wine.run('cd busy', `npx zkserver recover --from ${saved} --data-dir copy`);
    expect(await wine.run('cd busy', 'npx zkcli -server file:./copy get /counter')).toMatch(/^x$/m);
  });

  it('a host starts although another process has its address open for a while', async () => {
    await write(join(wine.project, 'held'), {
      'main.mjs': `
import { closeSync, mkdirSync, openSync, writeFileSync, existsSync } from 'node:fs';
import { connect } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';
mkdirSync('data/run', { recursive: true });
writeFileSync('data/run/server', String.raw\`\\\\.\\pipe\\curator-ts-gone\`);
const held = openSync('data/run/server');
const connecting = connect(embedded('./data'), { timeoutMs: 60_000 });
while (!existsSync('data/run/server.new')) await new Promise((resolve) => setTimeout(resolve, 5));
setTimeout(() => closeSync(held), 200);
await (await connecting).close();`,
    });
    expect(await wine.run('cd held', 'node main.mjs')).not.toContain('EPERM');
  });

  it('zkcli hosts a folder, and finds there what it wrote before', async () => {
    await wine.run('npx zkcli -server file:./alone create /greeting "hello, Windows"');
    expect(await wine.run('npx zkcli -server "file:C:\\my project\\alone" get /greeting')).toContain('hello, Windows');
  });

  it('zkserver starts, answers and stops, and keeps what zkcli wrote for its next start', async () => {
    await write(wine.project, { 'zoo.cfg': `dataDir=C:\\\\my project\\\\temp\r\n${ZOO_CFG}` });
    expect(await wine.run('npx zkserver start zoo.cfg')).toContain('STARTED');
    expect(await wine.run('npx zkserver status zoo.cfg')).toContain('Mode: standalone');
    const log = await readFile(join(wine.project, 'zookeeper.out'), 'utf8');
    expect(log).not.toContain('backslash');
    await wine.run(`npx zkcli -server ${addressIn(log)} create /greeting "hello, Windows"`);
    expect(await wine.run('npx zkserver stop zoo.cfg')).toContain('STOPPED');
    expect(existsSync(join(wine.project, 'temp/version-2/log.1'))).toBe(true);

    const again = await wine.start(['npx zkserver start-foreground zoo.cfg'], /serving on \S+:\d+/);
    expect(await wine.run(`npx zkcli -server ${addressIn(again)} get /greeting`)).toContain('hello, Windows');
  });

  it('what print-cmd prints starts a server, which names the folder of a path with single backslashes', async () => {
    await write(wine.project, { 'lone.cfg': `dataDir=C:\\zookeeper\\data\r\n${ZOO_CFG}` });
    const printed = await wine.run('set ZOO_LOG_DIR=.', 'npx zkserver print-cmd lone.cfg');
    await write(wine.project, { 'zookeeper.out': '' });
    await wine.start(printed.match(/^".*/m) ?? []);
    const log = () => readFile(join(wine.project, 'zookeeper.out'), 'utf8');
    await expect.poll(log).toContain('serving on');
    expect(await log()).toContain('the folder C:\\my project\\zookeeperdata is used');
    expect(existsSync(join(wine.project, 'zookeeperdata/version-2'))).toBe(true);
  });

  it('zkserver start warns of a path with single backslashes', async () => {
    await write(wine.project, { 'warned.cfg': `dataDir=C:\\warned\\data\r\n${ZOO_CFG}` });
    expect(await wine.run('npx zkserver start warned.cfg')).toContain('the folder C:\\my project\\warneddata is used');
  });

  it('the steps that zkserver setup prints for a trial work as they stand', async () => {
    // The ports are fixed, so each run takes an address of its own.
    const host = `127.106.${(process.pid >> 8) % 256}.${process.pid % 256}`;
    const steps = await wine.run(`npx zkserver setup --out "my trial" ${host}`);
    const commands = steps.match(/(?<=^ {5})\S.*/gm) ?? [];
    expect(commands).toHaveLength(7);
    const [variable, initialize, start, status, application, zkcli, zkconsole] = commands;
    await wine.run(initialize);
    expect(await wine.run(variable, start)).toMatch(/STARTED\n$/);
    await wine.start([application], /^leading, with fencing token/m);
    expect(await wine.run(status)).toContain('Mode: leader');
    expect(await wine.run(zkcli)).toContain('[application, zookeeper]');
    await wine.start([zkconsole], /http:\/\/\S+token=/);
  });

  it('a TestingCluster keeps a write when its leader is killed', async () => {
    await write(wine.project, {
      'cluster.mjs': `
import { connect } from 'curator-ts';
import { TestingCluster } from 'curator-ts/testing';
const cluster = await TestingCluster.start(3);
const client = await connect(cluster.connectString);
await client.create('/a', { data: 'kept' });
const { leader } = cluster;
await cluster.kill(leader);
await cluster.newLeader({ not: leader });
console.log(String((await client.getData('/a')).data));
await client.close();
await cluster.close();
`,
    });
    expect(await wine.run('node cluster.mjs')).toMatch(/^kept$/m);
  });
});
