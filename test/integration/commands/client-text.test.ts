/** Commands escape a client's text on a terminal, but not in a pipe. Runs what `npm run build` made. */
// @module-tag long
import { execFile } from 'node:child_process';
import { mkdtemp, readdir, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect, OPEN_ACL } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { Terminal, whyNoTerminal } from './terminal.fixture.ts';

const NAME = 'a\u202eb';
const DATA = `\u001b]0;title\u0007\u009b${NAME}`;

describe.skipIf(whyNoTerminal() !== undefined)("a client's text", () => {
  let dataDir: string;
  let server: ZooKeeperServer;

  beforeAll(async () => {
    dataDir = await mkdtemp(join(tmpdir(), 'client-text-'));
    server = await ZooKeeperServer.start({ dataDir, clientPort: 0, snapCount: 10, purgeIntervalMs: 0 });
    await using client = await connect(server.connectString);
    await client.create(`/${NAME}`);
    await client.create('/data', { data: DATA });
    await client.create('/acl', { acl: [{ perms: 31, id: { scheme: 'digest', id: `${DATA}:hash` } }, ...OPEN_ACL] });
    for (let count = 0; count < 20; count++) await client.setData('/data', DATA);
  });

  afterAll(async () => {
    await server.close();
    await rm(dataDir, { recursive: true });
  });

  async function newest(kind: string): Promise<string> {
    const names = (await readdir(join(dataDir, 'version-2'))).filter((name) => RegExp(`^${kind}\\.\\w+$`).test(name));
    const zxidOf = (name: string) => Number.parseInt(name.slice(kind.length + 1), 16);
    return join(dataDir, 'version-2', names.sort((a, b) => zxidOf(b) - zxidOf(a))[0] ?? '');
  }

  it.each([
    'zkcli ls /',
    'zkcli get /data',
    'zkcli get -s /data',
    'zkcli getAcl /acl',
    'zkcli --json ls /',
    'zktxnlog LOG',
    'zksnapshot SNAPSHOT',
    'zksnapshot --json SNAPSHOT',
  ])('is escaped by %s on a terminal only', async (typed) => {
    const [name, ...words] = typed.split(' ');
    const files = { LOG: join(dataDir, 'version-2/log.1'), SNAPSHOT: await newest('snapshot') };
    const command = [
      fileURLToPath(new URL(`../../../dist/${name}.js`, import.meta.url)),
      ...(name === 'zkcli' ? ['-server', server.connectString] : []),
      ...words.map((word) => files[word] ?? word),
    ];
    expect((await promisify(execFile)(process.execPath, command)).stdout).toContain(NAME);
    await using terminal = new Terminal([process.execPath, ...command]);
    expect(await terminal.sees('a\\u202eb')).not.toMatch(/[^\P{Cc}\n\t]|\u202e/u);
  });
});
