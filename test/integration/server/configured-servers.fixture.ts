/** Servers in this process, each with a real zoo.cfg and real folders. They end with the test. */
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { readZooCfg } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';

export class ConfiguredServer {
  readonly folder = mkdtempSync(join(tmpdir(), 'configured-server-'));
  readonly zooCfg = join(this.folder, 'zoo.cfg');
  readonly dataDir = join(this.folder, 'data');
  readonly dataLogDir = join(this.folder, 'log');
  /** The run log of all starts. */
  readonly lines: string[] = [];
  readonly #clients: ZooKeeper[] = [];
  #running: ZooKeeperServer | undefined;

  private constructor(settings: readonly string[]) {
    const folders = [`dataDir=${this.dataDir}`, `dataLogDir=${this.dataLogDir}`, 'preAllocSize=16'];
    const addresses = ['clientPortAddress=127.0.0.1', 'admin.serverAddress=127.0.0.1', 'admin.serverPort=0'];
    writeFileSync(this.zooCfg, [...folders, ...addresses, ...settings, ''].join('\n'));
    onTestFinished(async () => {
      await this.stop();
      rmSync(this.folder, { recursive: true });
    });
  }

  static async alone(...settings: string[]): Promise<ConfiguredServer> {
    return new ConfiguredServer([`clientPort=${await freePorts(1)}`, ...settings]);
  }

  static async three(...settings: string[]): Promise<[ConfiguredServer, ConfiguredServer, ConfiguredServer]> {
    const ports = await freePorts(6);
    const members = [1, 2, 3].map((id) => `server.${id}=127.0.0.1:${ports.pop()}:${ports.pop()}`);
    const member = async (id: number) => {
      const server = await ConfiguredServer.alone(...members, ...settings);
      mkdirSync(server.dataDir);
      writeFileSync(join(server.dataDir, 'myid'), `${id}`);
      return server;
    };
    return [await member(1), await member(2), await member(3)];
  }

  get running(): ZooKeeperServer {
    return this.#running ?? expect.unreachable('the server was not started');
  }

  get adminUrl(): string {
    return `http://127.0.0.1:${this.running.adminAddress?.port}`;
  }

  /** Starts or restarts it. */
  async start(): Promise<this> {
    await this.stop();
    const log = (line: string): void => void this.lines.push(line);
    const { config } = await readZooCfg(this.zooCfg);
    this.#running = await ZooKeeperServer.start({ ...config, runLog: { info: log, warn: log, error: log } });
    return this;
  }

  async stop(): Promise<void> {
    for (const client of this.#clients.splice(0)) client.abandon();
    await this.#running?.close();
  }

  async isReady(): Promise<boolean> {
    return (await (await fetch(`${this.adminUrl}/ready`)).text()).startsWith('ready');
  }

  /** Waits until it serves, and opens a session. */
  async connect(): Promise<ZooKeeper> {
    await expect.poll(() => this.isReady(), { interval: 10 }).toBe(true);
    const client = new ZooKeeper({ connectString: this.running.connectString, sessionTimeoutMs: 60_000 });
    this.#clients.push(client);
    await client.sync('/');
    return client;
  }

  /** The children of the root, without the built-in one. */
  async names(): Promise<string[]> {
    const { children } = await (await this.connect()).getChildren('/');
    return children.filter((name) => name !== 'zookeeper').sort();
  }
}
