/** A server, a `crashFolder`, and the clients of one machine: processes that a test kills, and visitors in its own process. */
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, connect as dial } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { pathToFileURL } from 'node:url';
import { onTestFinished } from 'vitest';
import { type ConnectOptions, type CuratorFramework, connect } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { startProgram } from '../../support/process/program.fixture.ts';
import { root } from '../../support/process/user.fixture.ts';

/** No session ends by its timeout within a test. */
const OPTIONS = { sessionTimeoutMs: 600_000 };

export const HEAD = `
import fs from 'node:fs';
import * as curator from ${JSON.stringify(pathToFileURL(join(root, 'dist/index.js')).href)};
const { hosts, options, name } = JSON.parse(process.env.HOLDER);
`;
export const CONNECTS = 'const client = await curator.connect(hosts, options);';
export const REGISTERS = `
await client.create('/holders/' + name, { mode: 'EPHEMERAL', parents: true });
console.log('ready');`;

/** All modules are loaded by then, so the user needs no access to them. */
export const AS_NOBODY = 'process.setgid(65534); process.setuid(65534);';

interface Holder {
  readonly hosts?: string;
  readonly options?: object;
  /** Code before `connect`, and after it. */
  readonly before?: string;
  readonly after?: string;
  /** In place of all that. */
  readonly program?: string;
  /** A shell script that runs first, in namespaces for mounts and process ids of the holder's own. */
  readonly mounts?: string;
}

export async function startMachine(serverOptions = {}) {
  const home = mkdtempSync(join(tmpdir(), 'crash-'));
  onTestFinished(() => rmSync(home, { recursive: true, force: true }));
  // Other users run programs here too.
  chmodSync(home, 0o777);
  const folder = join(home, 'run/shop');
  const server = await TestingServer.start({ maxSessionTimeoutMs: OPTIONS.sessionTimeoutMs, ...serverOptions });
  onTestFinished(() => server.close());
  let count = 0;

  const start = (name: string, holder: Holder = {}) => {
    const { hosts = server.connectString, before = '', after = '', mounts } = holder;
    const file = join(home, `holder-${++count}.mjs`);
    writeFileSync(file, HEAD + (holder.program ?? [before, CONNECTS, after, REGISTERS].join('\n')));
    const options = { ...OPTIONS, crashFolder: folder, ...holder.options };
    const apart =
      mounts === undefined
        ? []
        : ['unshare', '--pid', '--fork', '--mount-proc', 'sh', '-ec', `${mounts}; exec "$@"`, 'sh'];
    const [command = '', ...words] = [...apart, process.execPath, file];
    const env = { HOLDER: JSON.stringify({ hosts, options, name }) };
    const program = startProgram(command, words, { cwd: home, env });
    return Object.assign(program, { kill: () => program.stop('SIGKILL') });
  };

  /** When it resolves, the visitor has closed all sessions that it will ever close for deaths so far. */
  const visit = async (options: ConnectOptions = {}, hosts = server.connectString) => {
    const warnings: string[] = [];
    const warn = (line: string) => void warnings.push(line);
    const logger = { debug() {}, info() {}, warn, error: warn };
    const client = await connect(hosts, { ...OPTIONS, crashFolder: folder, logger, ...options });
    onTestFinished(() => client.close());
    return { client, warnings, holders: (await holdersOn(client)).sort() };
  };

  /** The sockets below a folder, with their paths. */
  const signs = (below = folder): string[] =>
    readdirSync(below).flatMap((subfolder) =>
      readdirSync(join(below, subfolder)).map((name) => join(below, subfolder, name)),
    );

  return {
    home,
    folder,
    server,
    start,
    visit,
    signs,
    /** Starts a process, and waits until it has the znode `/holders/NAME`. */
    async hold(name: string, holder: Holder = {}) {
      const program = start(name, holder);
      await program.prints('ready');
      return program;
    },
    /** As a client without the option sees them. */
    async holders(): Promise<string[]> {
      const { client, holders } = await visit({ crashFolder: undefined });
      await client.close();
      return holders;
    },
  };
}

const holdersOn = async (client: CuratorFramework): Promise<string[]> =>
  (await client.checkExists('/holders')) === undefined ? [] : client.getChildren('/holders');

/** `handshake`: the server gets the handshake and nothing after it. `nothing`: the connection stays silent. */
type Passing = 'all' | 'handshake' | 'nothing';

/** A way to a server that decides what passes of each connection that resumes a session. */
export async function startRelay(port: number) {
  const listener = createServer((near) => {
    near.on('error', () => undefined);
    near.once('data', async (handshake: Buffer) => {
      near.pause();
      const sessionId = handshake.readBigInt64BE(20);
      if (sessionId !== 0n) relay.resumed.push(sessionId);
      const passing = sessionId === 0n ? 'all' : await relay.onResume(sessionId);
      if (passing === 'nothing') return void near.resume();
      const far = dial(relay.port, '127.0.0.1');
      far.write(handshake);
      pipeline(far, near, () => undefined);
      if (passing === 'all') pipeline(near, far, () => undefined);
      else near.resume();
    });
  }).listen(0, '127.0.0.1');
  await once(listener, 'listening');
  onTestFinished(() => void listener.close());
  const relay = {
    hosts: `127.0.0.1:${(listener.address() as AddressInfo).port}`,
    /** Where new connections go. */
    port,
    resumed: [] as bigint[],
    onResume: (_sessionId: bigint): Passing | Promise<Passing> => 'all',
  };
  return relay;
}
