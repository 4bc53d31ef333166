/** The commands `zktxnlog` and `zksnapshot` in the pipes and redirections of scripts. Runs what `npm run build` made. */
// @module-tag long
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';

const bin = fileURLToPath(new URL('../../../dist', import.meta.url));
const hasBash = process.platform !== 'win32' && existsSync('/bin/bash');
if (!hasBash) console.warn('skipped, the file tools in scripts: /bin/bash is missing');

describe.skipIf(!hasBash)('in a script', () => {
  let folder: string;

  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'file-tools-'));
    for (const round of [1, 2]) {
      // The second start writes a snapshot of what the first one has logged.
      await using server = await ZooKeeperServer.start({ dataDir: folder, clientPort: 0 });
      await using client = await connect(server.connectString);
      const name = (i: number) => `/${'long-name-'.repeat(10)}${round}-${i}`;
      await client.transaction(Array.from({ length: 3000 }, (_, i) => client.op.create(name(i))));
      await client.create(`/last${round}`);
    }
  });

  afterAll(() => rm(folder, { recursive: true }));

  /** Runs a line of bash, in which `zktxnlog` and `zksnapshot` are the tools, in the folder of the files. */
  const bash = (line: string) =>
    new Promise<{ code: number; out: string; err: string }>((resolve) => {
      const tools = ['zktxnlog', 'zksnapshot'].map(
        (name) => `${name}() { '${process.execPath}' '${bin}/${name}.js' "$@"; }`,
      );
      const options = { cwd: join(folder, 'version-2'), maxBuffer: 1 << 28 };
      execFile('/bin/bash', ['-c', `set -o pipefail\n${tools.join('\n')}\n${line}`], options, (error, out, err) =>
        resolve({ code: typeof error?.code === 'number' ? error.code : 0, out, err }),
      );
    });

  it.each([['zktxnlog log.1'], ['zksnapshot .'], ['zksnapshot --json .']])(
    '%s ends without a word when nobody reads on',
    async (command) => {
      const { code, out, err } = await bash(`${command} | head -1`);
      expect({ code, err, lines: out.split('\n').length }).toEqual({ code: 0, err: '', lines: 2 });
    },
  );

  it.each([['zktxnlog <(gzip -c log.1)'], ['gzip -c log.1 | zktxnlog -'], ['zktxnlog log.1 > ../out; cat ../out']])(
    '%s shows all transactions',
    async (command) => {
      const { code, out, err } = await bash(command);
      expect({ code, err }).toEqual({ code: 0, err: '' });
      expect(out).toMatch(/create2 \/last1,[^\n]*\n(.|\n)*EOF reached after \d+ txns\.\n$/);
    },
  );

  it.each([
    ['zktxnlog - < /dev/null', 'standard input: it is empty\n'],
    ['zktxnlog <(false)', expect.stringMatching(/it is empty\n$/)],
    ['zktxnlog --verify log.1 none', expect.stringContaining('ENOENT')],
  ])('%s fails with one line', async (command, complaint) => {
    expect(await bash(command)).toMatchObject({ code: 1, err: complaint });
  });

  it('the tools leave their input unchanged, also when they write a copy', async () => {
    const tools = 'zktxnlog -r -y log.1 && zktxnlog -c -z 2 log.1 && zksnapshot snapshot.0';
    const compare = 'cmp log.1 ../version-2/log.1 && cmp snapshot.0 ../version-2/snapshot.0';
    expect(await bash(`cp -R . ../copy && cd ../copy && ${tools} && ${compare}`)).toMatchObject({ code: 0 });
  });

  it.skipIf(!existsSync('/dev/full')).each([['zktxnlog log.1'], ['zksnapshot .']])(
    '%s fails with one line when the disk is full',
    async (command) => {
      const { code, err } = await bash(`${command} > /dev/full`);
      expect([code, err]).toEqual([1, expect.stringMatching(/^the output can't be written: ENOSPC.*\n$/)]);
    },
  );
});
