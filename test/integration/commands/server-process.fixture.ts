/** `zkserver` in a process of its own, with its own folder for temporary files. Its zoo.cfg only names folders and ports. */
import { execFile } from 'node:child_process';
import * as fs from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, onTestFinished } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';

const COMMAND = fileURLToPath(new URL('../../../dist/zkserver.js', import.meta.url));
const SAVED = /the memory is saved in (.*): \d+ znodes, up to zxid (0x\w+)\. .*/g;

export class ServerProcess {
  /** A command that the server logs must quote this name. */
  readonly folder = fs.realpathSync(fs.mkdtempSync(join(tmpdir(), "server's process-")));
  readonly zooCfg = join(this.folder, 'zoo.cfg');
  readonly dataDir = join(this.folder, 'data');
  readonly temporary = join(this.folder, 'tmp');
  readonly port: number;
  /** What follows `start-foreground`. */
  words = [this.zooCfg];
  /** A CommonJS program that runs in the server's process first. */
  preload = '';
  readonly #output = join(this.folder, 'output');
  readonly #clients: ZooKeeper[] = [];
  #process: GuardedProcess | undefined;

  private constructor(port: number, settings: readonly string[]) {
    this.port = port;
    const addresses = ['clientPortAddress=127.0.0.1', 'admin.serverAddress=127.0.0.1', 'admin.serverPort=0'];
    fs.writeFileSync(
      this.zooCfg,
      [`dataDir=${this.dataDir}`, `clientPort=${port}`, ...addresses, ...settings, ''].join('\n'),
    );
    for (const folder of [this.dataDir, this.temporary]) fs.mkdirSync(folder);
    onTestFinished(async () => {
      await this.stop('SIGKILL');
      fs.rmSync(this.folder, { recursive: true });
    });
  }

  static async alone(...settings: string[]): Promise<ServerProcess> {
    return new ServerProcess(Number(await freePorts(1)), settings);
  }

  static async three(): Promise<ServerProcess[]> {
    const ports = await freePorts(9);
    const members = [1, 2, 3].map((id) => `server.${id}=127.0.0.1:${ports.pop()}:${ports.pop()}`);
    const all = ports.map((port) => new ServerProcess(port, members));
    for (const [at, { dataDir }] of all.entries()) fs.writeFileSync(join(dataDir, 'myid'), `${at + 1}`);
    return all;
  }

  /** The log of its last start. */
  get log(): string {
    return fs.readFileSync(this.#output, 'utf8');
  }

  get pid(): number | undefined {
    return this.#process?.pid;
  }

  async start(): Promise<this> {
    const preload = join(this.folder, 'preload.cjs');
    fs.writeFileSync(preload, this.preload);
    fs.writeFileSync(this.#output, '');
    const inFolder = ['sh', '-c', 'cd "$0" && exec "$@"', this.folder, 'env', `TMPDIR=${this.temporary}`];
    const server = [process.execPath, '--require', preload, COMMAND, 'start-foreground', ...this.words];
    this.#process = await GuardedProcess.start([...inFolder, ...server], this.#output);
    await expect.poll(() => this.log).toContain('serving on');
    return this;
  }

  /** @returns the exit code */
  async stop(signal: 'SIGTERM' | 'SIGKILL' = 'SIGTERM'): Promise<number | undefined> {
    for (const client of this.#clients.splice(0)) client.abandon();
    return this.#process?.end(signal);
  }

  ask(word: string): Promise<string> {
    return text(connect(this.port, '127.0.0.1').end(word));
  }

  /** Waits until it serves, and opens a session. */
  async connect(): Promise<ZooKeeper> {
    await expect.poll(() => this.ask('srvr')).toContain('Mode: ');
    const client = new ZooKeeper({ connectString: `127.0.0.1:${this.port}`, sessionTimeoutMs: 40_000 });
    this.#clients.push(client);
    await client.sync('/');
    return client;
  }

  /** The children of the root, without the built-in one. */
  async names(): Promise<string[]> {
    const { children } = await (await this.connect()).getChildren('/');
    return children.filter((name) => name !== 'zookeeper').sort();
  }

  /** Waits for the log to name a rescue file, and returns the last one. */
  async rescued(): Promise<{ file: string; zxid: bigint; message: string }> {
    await expect.poll(() => this.log).toContain('the memory is saved in');
    const [message, file = '', zxid = ''] = [...this.log.matchAll(SAVED)].at(-1) ?? expect.unreachable(this.log);
    return { file, zxid: BigInt(zxid), message };
  }

  /** Gives the command at the end of a message to a shell, in the folder that the message names. @returns its output */
  async runAsTold(message: string): Promise<string> {
    const [, cwd = '/', command] =
      /server's user(?:, in (.*?))?: (zkserver .*)/.exec(message) ?? expect.unreachable(message);
    const script = `zkserver() { "$NODE" "$COMMAND" "$@"; }; ${command}`;
    const env = { PATH: process.env.PATH, NODE: process.execPath, COMMAND };
    return (await promisify(execFile)('sh', ['-c', script], { cwd, env })).stdout;
  }
}
