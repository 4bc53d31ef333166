/** The command `zkcli` as people use it: at a terminal. Runs what `npm run build` made. */
// @module-tag long
import { mkdtemp, readFile, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { Terminal, whyNoTerminal } from './terminal.fixture.ts';

const command = fileURLToPath(new URL('../../../dist/zkcli.js', import.meta.url));

const missing = whyNoTerminal();
if (missing !== undefined) console.warn(`skipped, zkcli at a terminal: ${missing}`);

describe.skipIf(missing !== undefined)('zkcli at a terminal', () => {
  let server: TestingServer;
  let folder: string;
  let history: string;

  beforeAll(async () => {
    server = await TestingServer.start();
    folder = await mkdtemp(join(tmpdir(), 'zkcli-terminal-'));
    history = join(folder, 'history');
  });

  afterAll(async () => {
    await server.close();
    await rm(folder, { recursive: true });
  });

  const prompt = (line: number): string => `(CONNECTED) ${line}] `;

  async function open(): Promise<Terminal> {
    const words = [process.execPath, command, '-server', server.connectString];
    const terminal = new Terminal(words, { ZKCLI_HISTFILE: history });
    await terminal.sees(prompt(0));
    return terminal;
  }

  it('shows each pasted line above its own answer', async () => {
    await using terminal = await open();
    terminal.type('create /pasted first\rget /pasted\rset /pasted second\rget /pasted\r');
    const seen = await terminal.sees(prompt(4));
    expect(seen.split('\n').map((line) => line.replace(/^.*\] /, '> '))).toEqual([
      'create /pasted first',
      'Created /pasted',
      '> get /pasted',
      'first',
      '> set /pasted second',
      '> get /pasted',
      'second',
      '> ',
    ]);
  });

  it('goes on after control-Z and fg', async () => {
    await using terminal = new Terminal(['bash', '--norc', '--noprofile', '-i'], { ZKCLI_HISTFILE: '' });
    terminal.type("PS1='shell'; PS1+='> '\n");
    await terminal.sees('shell> ');
    terminal.type(`'${process.execPath}' '${command}' -server ${server.connectString}\n`);
    await terminal.sees(prompt(0));
    terminal.type('ls /zoo');
    await terminal.sees('ls /zoo');
    terminal.type('\x1a');
    await terminal.sees('Stopped');
    terminal.type('fg\n');
    await terminal.sees(`${prompt(0)}ls /zoo`);
    terminal.type('keeper\r');
    await terminal.sees('[config, quota]');
    terminal.type('\x03');
    await terminal.sees('shell> ');
    terminal.type('exit $?\n');
    expect(await terminal.ended).toBe(130);
  });

  it('closes its session when its window is closed', async () => {
    const terminal = await open();
    terminal.type('create -e /window x\r');
    await terminal.sees('Created /window');
    terminal.close();
    expect(await terminal.ended).toBe(129);
    expect(server.sessions).toEqual([]);
  });

  it('finds a line of an earlier shell, but no password', async () => {
    {
      await using earlier = await open();
      earlier.type('addauth digest bob:secret\r');
      await earlier.sees(prompt(1));
      earlier.type('ls /zookeeper/quota\r');
      await earlier.sees(prompt(2));
      earlier.type('\x04');
      expect(await earlier.ended).toBe(0);
    }
    expect(await readFile(history, 'utf8')).not.toContain('secret');
    expect((await stat(history)).mode & 0o777).toBe(0o600);
    await using terminal = await open();
    terminal.type('\x12quo');
    await terminal.sees("`quo': ls /zookeeper/quota");
    terminal.type('\r');
    await terminal.sees('[]');
  });

  it('shows some of many paths at the tab key, and stops a long listing at control-C', async () => {
    await using client = await connect(server.connectString);
    await client.create('/many');
    for (let i = 0; i < 30_000; i += 3000) {
      await client.transaction(Array.from({ length: 3000 }, (_, k) => client.op.create(`/many/${i + k}`)));
    }
    await using terminal = await open();
    terminal.type('ls /many/\t\t');
    const seen = await terminal.sees('… and 29900 more');
    expect(seen.match(/\/many\/\d+/g)).toHaveLength(100);
    terminal.type('\x15ls -R /\r');
    await terminal.sees('/many/0\n');
    terminal.type('\x03');
    expect(await terminal.ended).toBe(130);
  });
});
