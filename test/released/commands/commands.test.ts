/**
 * Each command and flag does what it did: those of the released version and of today are run beside each other. Text may be added to
 * what they print, and nothing may disappear.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { TestingServer } from 'curator-ts/testing';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { current, manifestOf, programOf, released, versions } from '../installed.ts';
import { here, RELEASES, unpack } from '../project.js';
import { run, shapeOf } from './run-command.ts';

let folder: string;
const inData = (name) => join(folder, 'standalone/version-2', name);

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'released-commands-'));
  unpack(here('fixtures', RELEASES.at(-1), 'data.tgz'), folder, 'standalone');
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

it.each([
  'zktxnlog log.1',
  'zktxnlog log.1 --verify',
  'zksnapshot snapshot.84',
  'zksnapshot --data snapshot.58.snappy',
  'zksnapshot --compare snapshot.2c.gz snapshot.2c.gz',
  'zksnapshot --compare snapshot.2c.gz snapshot.84',
])('%s', async (typed) => {
  const [command, ...words] = typed.split(' ').map((word) => (/^(log|snapshot)\./.test(word) ? inData(word) : word));
  const [was, is] = await Promise.all(versions.map((version) => run(version, command, words)));
  expect(is.exitCode).toBe(was.exitCode);
  const lines = new Set(is.lines);
  expect(was.lines.filter((line) => !lines.has(line))).toEqual([]);
});

it('zkserver version differs only in our version and the date', async () => {
  const [was, is] = await Promise.all(
    versions.map(async (version) => {
      const { exitCode, lines } = await run(version, 'zkserver', ['version']);
      const own = manifestOf(version).version;
      return { exitCode, text: lines[0].replace(`-${own},`, '-VERSION,').replace(/\d{4}-\d\d-\d\d \d\d:\d\d/, 'DATE') };
    }),
  );
  expect(is).toEqual(was);
});

it.each(Object.keys(manifestOf(released).bin))('the help of %s has every flag that it had', async (command) => {
  const [was, is] = await Promise.all(
    versions.map(async (version) => {
      const { lines, errors } = await run(version, command, ['--help']);
      const help = [...lines, errors].join('\n');
      expect(help).toContain(`${command} `);
      return help.match(/(?<![\w-])--?[a-z][\w-]*/gi) ?? [];
    }),
  );
  expect(was.filter((flag) => !is.includes(flag))).toEqual([]);
});

it('zksnapshot --json snapshot.84', async () => {
  const [was, is] = await Promise.all(
    versions.map(async (version) => {
      const { lines } = await run(version, 'zksnapshot', ['--json', inData('snapshot.84')]);
      const [major, minor, , tree] = JSON.parse(lines.join('\n'));
      return { major, minor, tree };
    }),
  );
  expect(is).toEqual(was);
});

it('zktxnlog log.1 --follow', async () => {
  const child = spawn(process.execPath, [programOf(current, 'zktxnlog'), inData('log.1'), '--follow']);
  const [bytes] = await once(child.stdout, 'data');
  expect(`${bytes}`).toMatch(/createSession/);
  const exited = once(child, 'exit');
  child.kill('SIGINT');
  await exited;
});

it('zkcli, with each command and flag of zkcli.txt', async () => {
  const input = readFileSync(new URL('zkcli.txt', import.meta.url), 'utf8');
  const [was, is] = await Promise.all(
    versions.map(async (version) => {
      await using server = await TestingServer.start({ extendedTypesEnabled: true });
      const options = ['-server', server.connectString, '-timeout', '20000', '-r', '-waitforconnection', '--json'];
      const { lines } = await run(version, 'zkcli', options, input);
      return lines.map((line) => JSON.parse(line)).filter(({ event }) => event === undefined);
    }),
  );
  const commands = input.trim().split('\n');
  expect(was).toHaveLength(commands.length);
  for (const [i, command] of commands.entries()) {
    expect(was[i].error?.code, command).toBe(command.startsWith('reconfig') ? 'RECONFIG_DISABLED' : undefined);
    expect(shapeOf(is[i]), command).toMatchObject(shapeOf(was[i]));
  }
});

it.each(['-h', '-help', '--help'])('zkcli %s', async (word) => {
  expect(await run(current, 'zkcli', [word])).toMatchObject({ exitCode: 0 });
});
