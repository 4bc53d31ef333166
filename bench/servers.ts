/**
 * The servers that are measured: ours, and Apache ZooKeeper where it is installed. Each in a process and a folder of
 * its own.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { connect, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';

/** The baseline is another built checkout of ours, in the folder that BASELINE names. */
export type Make = 'ours' | 'baseline' | 'Apache ZooKeeper';

/** Where Debian's packages of Apache ZooKeeper put it; JAVA_CLASS_PATH names another place. */
export const classPath =
  process.env.JAVA_CLASS_PATH ??
  [
    'zookeeper',
    'slf4j-nop',
    ...['buffer', 'codec', 'common', 'handler', 'resolver', 'transport', 'transport-native-unix-common'].map(
      (name) => `netty-${name}`,
    ),
  ]
    .map((name) => `/usr/share/java/${name}.jar`)
    .join(':');
const command = fileURLToPath(new URL('../../dist/zkserver.js', import.meta.url));
const baselineCommand = join(process.env.BASELINE ?? '', 'dist/zkserver.js');
/** Clock ticks per second in the kernel's CPU accounting. */
const TICKS_PER_SECOND = 100;

/** Returns the server implementations that are installed. */
export const makes = (): Make[] => {
  const [jar = ''] = classPath.split(':');
  return existsSync(jar) ? ['ours', 'Apache ZooKeeper'] : ['ours'];
};

export interface ServerUsage {
  readonly cpuSeconds: number;
  readonly residentMb: number;
}

const running = new Set<ChildProcess>();
process.on('exit', () => {
  for (const child of running) child.kill('SIGKILL');
});

/** Runs a server on its zoo.cfg. It ends with this process at the latest. */
export function launch(make: Make, zooCfg: string, { heapMax = '2g', diskCanHang = false } = {}): ChildProcess {
  const nodeFlags = diskCanHang ? ['--import', new URL('hanging-disk.js', import.meta.url).href] : [];
  return killAtExit(spawnServer(make, zooCfg, heapMax, nodeFlags));
}

/** Kills a child when this process exits, even if the child is frozen. */
export function killAtExit(child: ChildProcess): ChildProcess {
  running.add(child);
  return child.once('exit', () => running.delete(child));
}

/** Waits up to 5 s until all servers are idle, so that one's snapshot or compiler doesn't slow another's turn. */
export async function untilIdle(): Promise<void> {
  const pids = [...running].flatMap(({ pid }) => pid ?? []);
  for (let i = 0; i < 100; i++) {
    const before = await cpuSecondsOf(pids);
    await pause(50);
    if ((await cpuSecondsOf(pids)) - before < 1.5 / TICKS_PER_SECOND) return;
  }
}

const spawnServer = (make: Make, zooCfg: string, heapMax: string, nodeFlags: readonly string[]): ChildProcess =>
  make !== 'Apache ZooKeeper'
    ? spawn(process.execPath, [...nodeFlags, make === 'ours' ? command : baselineCommand, 'start-foreground', zooCfg], {
        stdio: 'ignore',
      })
    : spawn(
        'java',
        [`-Xmx${heapMax}`, '-Xms1g', '-cp', classPath, 'org.apache.zookeeper.server.quorum.QuorumPeerMain', zooCfg],
        { stdio: 'ignore' },
      );

export async function usageOf(pid: number): Promise<ServerUsage> {
  const stat = await readFile(`/proc/${pid}/stat`, 'utf8');
  const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
  const status = await readFile(`/proc/${pid}/status`, 'utf8');
  return {
    cpuSeconds: (Number(fields[11]) + Number(fields[12])) / TICKS_PER_SECOND,
    residentMb: Number(/VmRSS:\s+(\d+)/.exec(status)?.[1]) / 1024,
  };
}

export class MeasuredServer implements AsyncDisposable {
  readonly make: Make;
  readonly port: number;
  /** From the start of the process to the first reply. */
  readonly startUpMs: number;
  readonly #process: ChildProcess;
  readonly #folder: string;

  private constructor(make: Make, port: number, startUpMs: number, process: ChildProcess, folder: string) {
    this.make = make;
    this.port = port;
    this.startUpMs = startUpMs;
    this.#process = process;
    this.#folder = folder;
  }

  static async start(make: Make, folder?: string, more: Record<string, unknown> = {}): Promise<MeasuredServer> {
    const home = folder ?? (await mkdtemp(join(tmpdir(), 'bench-server-')));
    const port = await freePort();
    const file = join(home, 'zoo.cfg');
    const settings = {
      tickTime: 2000,
      dataDir: join(home, 'data'),
      clientPort: port,
      clientPortAddress: '127.0.0.1',
      maxClientCnxns: 0,
      '4lw.commands.whitelist': 'srvr,mntr',
    };
    const lines = Object.entries({ ...settings, ...more, 'admin.enableServer': false }).map(
      ([key, value]) => `${key}=${value}\n`,
    );
    await writeFile(file, lines.join(''));
    const startedAt = performance.now();
    const child = launch(make, file);
    await untilServing(child, port, make);
    return new MeasuredServer(make, port, performance.now() - startedAt, child, home);
  }

  usage(): Promise<ServerUsage> {
    return usageOf(this.pid);
  }

  /** How many watches its clients have set. */
  async watchCount(): Promise<number> {
    return Number(/zk_watch_count\t(\d+)/.exec((await ask(this.port, 'mntr')) ?? '')?.[1]);
  }

  async znodeCount(): Promise<number> {
    return Number(/zk_znode_count\t(\d+)/.exec((await ask(this.port, 'mntr')) ?? '')?.[1]);
  }

  /** How many packets its clients have sent so far. */
  async requestCount(): Promise<number> {
    return Number(/Received: (\d+)/.exec((await ask(this.port, 'srvr')) ?? '')?.[1]);
  }

  /** How many replies and watch events it has sent so far. Beside a busy fleet, the answer can take seconds. */
  async sentCount(): Promise<number> {
    return Number(/Sent: (\d+)/.exec((await ask(this.port, 'srvr', 30_000)) ?? '')?.[1]);
  }

  /** Its latest zxid, which each write raises by one. */
  async writeCount(): Promise<number> {
    return Number(/Zxid: (0x[\da-f]+)/.exec((await ask(this.port, 'srvr')) ?? '')?.[1]);
  }

  get pid(): number {
    return this.#process.pid ?? 0;
  }

  /** What clients connect to. */
  get hosts(): string {
    return `127.0.0.1:${this.port}`;
  }

  get pids(): readonly number[] {
    return [this.pid];
  }

  /** How many clients are connected; undefined if it doesn't answer. */
  async connectionCount(): Promise<number | undefined> {
    const count = /Connections: (\d+)/.exec((await ask(this.port, 'srvr')) ?? '')?.[1];
    return count === undefined ? undefined : Number(count);
  }

  /** Kills it and starts it again on what it had written. */
  async restart(): Promise<MeasuredServer> {
    await this.#kill();
    return MeasuredServer.start(this.make, this.#folder);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#kill();
    await rm(this.#folder, { recursive: true, force: true });
  }

  async #kill(): Promise<void> {
    if (this.#process.exitCode !== null || this.#process.signalCode !== null) return;
    const exited = once(this.#process, 'exit');
    this.#process.kill('SIGKILL');
    await exited;
  }
}

/** Apache ZooKeeper may never answer a connection that arrives while it starts, so attempts overlap. */
async function untilServing(child: ChildProcess, port: number, make: Make): Promise<void> {
  const deadline = performance.now() + 120_000;
  let serves = false;
  while (!serves) {
    if (performance.now() > deadline) child.kill('SIGKILL');
    if (!running.has(child)) throw new Error(`${make} did not start: ${child.exitCode ?? child.signalCode}`);
    await pause(4);
    const attempt = ask(port, 'srvr').then((answer) => {
      serves ||= answer?.includes('Mode: standalone') === true;
    });
    await Promise.race([attempt, pause(100)]);
  }
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const address = server.address();
  server.close();
  await once(server, 'close');
  if (address === null || typeof address === 'string') throw new Error('no free port');
  return address.port;
}

/** The answer to a four-letter word, or undefined if nobody listens. */
export function ask(port: number, word: string, timeoutMs = 1000): Promise<string | undefined> {
  return new Promise((resolve) => {
    const socket = connect({ host: '127.0.0.1', port });
    let answer = '';
    socket.setTimeout(timeoutMs, () => socket.destroy(new Error('no answer')));
    socket.on('connect', () => socket.write(word));
    socket.on('data', (bytes) => (answer += bytes.toString()));
    socket.on('error', () => resolve(undefined));
    socket.on('end', () => resolve(answer));
  });
}

export async function cpuSecondsOf(pids: readonly number[]): Promise<number> {
  return (await Promise.all(pids.map(usageOf))).reduce((sum, { cpuSeconds }) => sum + cpuSeconds, 0);
}
