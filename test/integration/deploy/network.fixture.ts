/**
 * Hosts on a bridge, each in its own network namespace. The bridge has a namespace too, so this machine's interfaces stay as they are.
 * Processes hold the namespaces, and end with the test's process.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { readlink } from 'node:fs/promises';
import { type RequestOptions, request } from 'node:http';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { devNull } from 'node:os';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import { run } from './rendering.fixture.ts';

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** Lets the test's process connect from inside a namespace. */
export class Dialer implements AsyncDisposable {
  readonly #child: ChildProcess;
  readonly #exited: Promise<unknown>;
  readonly #waiting = new Map<number, (socket: Socket | Error) => void>();
  readonly #listeners: Server[] = [];
  #nextId = 0;

  private constructor(child: ChildProcess) {
    this.#child = child;
    this.#exited = once(child, 'exit');
    child.on('message', ({ id, error }: { id: number; error?: string }, socket?: unknown) => {
      this.#waiting.get(id)?.((socket as Socket | undefined) ?? new Error(error));
      this.#waiting.delete(id);
    });
  }

  /** @param prefix a command that enters the namespace */
  static async start([command = '', ...words]: readonly string[]): Promise<Dialer> {
    const program = fileURLToPath(new URL('dialer.js', import.meta.url));
    const child = spawn(command, [...words, process.execPath, program], { stdio: ['ignore', 1, 2, 'ipc'] });
    const dialer = new Dialer(child);
    await Promise.race([once(child, 'message'), dialer.#exited]);
    if (child.exitCode !== null) throw new Error(`${command} ended with ${child.exitCode}`);
    return dialer;
  }

  get pid(): number {
    return Number(this.#child.pid);
  }

  dial(endpoint: Endpoint): Promise<Socket> {
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      this.#waiting.set(id, (result) => (result instanceof Error ? reject(result) : resolve(result)));
      this.#child.send({ id, ...endpoint }, (error) => error && reject(error));
    });
  }

  async http(endpoint: Endpoint, options: RequestOptions, body?: string): Promise<{ status: number; body: string }> {
    const socket = await this.dial(endpoint);
    const call = request({ ...endpoint, ...options, createConnection: () => socket }).end(body);
    const [response] = await once(call, 'response');
    return { status: response.statusCode, body: await text(response) };
  }

  /** Opens a port on the test's loopback. Each connection goes to the endpoint that `choose` returns then. @returns `host:port` */
  async forward(choose: () => Endpoint | undefined): Promise<string> {
    const listener = createServer({ noDelay: true }, async (near) => {
      near.on('error', () => near.destroy());
      const endpoint = choose();
      const far = endpoint && (await this.dial(endpoint).catch(() => undefined));
      if (far === undefined) near.destroy();
      else pipeline(near, far.setNoDelay(), near, () => far.destroy());
    });
    this.#listeners.push(listener);
    await once(listener.listen(0, '127.0.0.1'), 'listening');
    return `127.0.0.1:${(listener.address() as AddressInfo).port}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const listener of this.#listeners) listener.close();
    this.#child.kill('SIGKILL');
    await this.#exited;
    for (const settle of this.#waiting.values()) settle(new Error('the dialer has ended'));
  }
}

export interface Host {
  readonly address: string;
  /** What stands in front of a command that is to run there. */
  readonly prefix: readonly string[];
  /** All hosts share this file, which stands in for DNS. */
  readonly hostsFile: string;
  /** Its name stops resolving, and nobody gets its address again. */
  remove(): Promise<void>;
}

/** The addresses for benchmarks (RFC 2544). */
const SUBNET = '198.18.0';
/** A new host's name resolves only after this time, so the programs must try again. */
const DNS_LAG_MS = 1000;

export class Network implements AsyncDisposable {
  /** It connects from the gateway's address, as a kubelet or a published port does. */
  readonly gateway: Dialer;
  readonly #hostsFile: string;
  readonly #hosts = new Set<Host>();
  readonly #names = new Map<Host, string>();
  #lastNumber = 1;

  private constructor(gateway: Dialer, folder: string) {
    this.gateway = gateway;
    this.#hostsFile = join(folder, 'hosts');
    this.#writeNames();
  }

  static async start(folder: string): Promise<Network> {
    const network = new Network(await Dialer.start(['unshare', '--net']), folder);
    try {
      await ip(network.gateway.pid, 'link add switch up type bridge', `addr add ${SUBNET}.1/24 dev switch`);
      // A bridge takes the lowest address of its ports, unless it has one. The hosts would keep using the former one.
      await ip(network.gateway.pid, 'link set switch address 02:00:00:00:00:01');
    } catch (error) {
      await network[Symbol.asyncDispose]();
      throw error;
    }
    return network;
  }

  /** @param name its name in DNS; without one, it isn't connected */
  async addHost(name: string | undefined): Promise<Host> {
    const number = ++this.#lastNumber;
    const holder = await GuardedProcess.start(['unshare', '--net', 'sleep', 'infinity'], devNull);
    let lag: NodeJS.Timeout | undefined;
    const host: Host = {
      address: `${SUBNET}.${number}`,
      prefix: ['nsenter', `--target=${holder.pid}`, '--net'],
      hostsFile: this.#hostsFile,
      remove: async () => {
        clearTimeout(lag);
        this.#hosts.delete(host);
        this.#names.delete(host);
        this.#writeNames();
        await holder.end('SIGKILL');
      },
    };
    this.#hosts.add(host);
    while ((await readlink(`/proc/${holder.pid}/ns/net`)) === (await readlink('/proc/self/ns/net'))) await sleep(5);
    await ip(holder.pid, 'link set lo up');
    if (name === undefined) return host;
    await ip(this.gateway.pid, `link add port${number} up master switch type veth peer name eth0 netns ${holder.pid}`);
    await ip(holder.pid, `addr add ${host.address}/24 dev eth0`, 'link set eth0 up');
    lag = setTimeout(() => {
      this.#names.set(host, name);
      this.#writeNames();
    }, DNS_LAG_MS);
    return host;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#hosts].map((host) => host.remove()));
    await this.gateway[Symbol.asyncDispose]();
  }

  /** Whether the host's name resolves by now. */
  knows(host: Host): boolean {
    return this.#names.has(host);
  }

  /** In place and at one length: the containers have mounted this very file, and must never find it empty. */
  #writeNames(): void {
    const lines = ['127.0.0.1 localhost', ...[...this.#names].map(([{ address }, name]) => `${address} ${name}`)];
    writeFileSync(this.#hostsFile, lines.join('\n').padEnd(2048, '\n'), { flag: this.#lastNumber > 1 ? 'r+' : 'w' });
  }
}

async function ip(pid: number, ...commands: readonly string[]): Promise<void> {
  for (const command of commands) await run('nsenter', [`--target=${pid}`, '--net', 'ip', ...command.split(' ')]);
}
