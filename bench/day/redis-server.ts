import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from '../measured-ensemble.ts';
import { PEER_COMMANDS, redisFlags } from '../rates.ts';
import { ask, killAtExit } from '../servers.ts';
import { until } from './until.ts';

/** A Redis that keeps its port and its data over restarts. It is operated like a member of our ensemble. */
export class RedisServer implements AsyncDisposable {
  readonly #port: number;
  readonly #folder: string;
  #process: ChildProcess | undefined;

  private constructor(port: number, folder: string) {
    this.#port = port;
    this.#folder = folder;
  }

  /** It does not run yet. */
  static async create(): Promise<RedisServer> {
    const [port = 0] = await freePorts(1);
    return new RedisServer(port, await mkdtemp(join(tmpdir(), 'bench-peer-')));
  }

  get host(): string {
    return `127.0.0.1:${this.#port}`;
  }

  start(): void {
    const flags = redisFlags(this.#port).split(' ');
    this.#process = killAtExit(spawn(PEER_COMMANDS.Redis, flags, { cwd: this.#folder, stdio: 'ignore' }));
  }

  async untilServing(): Promise<void> {
    const serves = async () => (await ask(this.#port, 'PING\r\nQUIT\r\n'))?.startsWith('+PONG') === true;
    if (!(await until(serves, 30_000))) throw new Error('Redis does not serve');
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const child = this.#process;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
  }

  freeze(): void {
    this.#process?.kill('SIGSTOP');
  }

  thaw(): void {
    this.#process?.kill('SIGCONT');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.kill();
    await rm(this.#folder, { recursive: true, force: true });
  }
}
