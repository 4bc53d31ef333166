/** A simulated ensemble with read-only mode or local sessions, and clients on one machine. */
import { CuratorFramework, ExponentialBackoffRetry, ZooKeeper, type ZooKeeperOptions } from 'zookeeper-client-ts';
import { parseZooCfg, Server } from 'zookeeper-server-ts';
import { answerFourLetterWord } from '../../../server/src/admin/four-letter-words.ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import type { ServerProgram } from '../../../simulator/src/machine/start-server.ts';
import { World } from '../../support/simulator/world.ts';
import { type MemberOptions, MixedEnsemble } from '../ensemble/versions.fixture.ts';

export const LOCAL = 'localSessionsEnabled=true';
export const UPGRADING = 'localSessionsUpgradingEnabled=true';
export const SESSION_MS = 10_000;

/** The server with `-Dreadonlymode.enabled=true`. */
export const WITH_READ_ONLY: ServerProgram = {
  Server,
  parseZooCfg: (text, options) =>
    parseZooCfg(text, { ...options, properties: new Map(options?.properties).set('readonlymode.enabled', 'true') }),
};

interface StageOptions extends MemberOptions {
  readonly seed?: number;
  readonly voters?: number;
  readonly observers?: number;
  readonly tickMs?: number;
}

export class Stage {
  readonly log: string[] = [];
  readonly world: World;
  readonly ensemble: MixedEnsemble;
  readonly clients: Process;
  readonly #options: StageOptions;

  private constructor(options: StageOptions) {
    this.#options = options;
    this.world = new World({
      seed: options.seed ?? 1,
      network: { chop: 'whole', delayMs: [1, 5] },
      observe: (seen) => seen.kind === 'log' && this.log.push(seen.line),
    });
    this.ensemble = new MixedEnsemble(this.world, options);
    this.clients = this.world.spawn('clients', { usesPromises: true });
  }

  /** s3 leads at first. */
  static async start(options: StageOptions): Promise<Stage> {
    const stage = new Stage(options);
    stage.restart(...stage.ensemble.names);
    await stage.untilQuorum();
    await stage.world.runFor(1000);
    return stage;
  }

  restart(...names: string[]): void {
    for (const name of names) this.ensemble.start(name, this.#options);
  }

  kill(...names: string[]): void {
    for (const name of names) this.ensemble.kill(name);
  }

  /** Cuts a server off from the other servers. Clients still reach it. */
  isolate(name: string): void {
    for (const other of this.ensemble.names.filter((each) => each !== name)) {
      this.world.network.block(name, other);
      this.world.network.block(other, name);
    }
  }

  get running(): string[] {
    return this.ensemble.names.filter((name) => this.world.running(name) !== undefined);
  }

  view(name: string): ReturnType<Server['view']> {
    return this.ensemble.server(name).view();
  }

  ask(name: string, word: string): string {
    return answerFourLetterWord({ word }, this.view(name));
  }

  async until(condition: () => boolean): Promise<void> {
    await this.world.runUntil(condition, { withinMs: 120_000 });
  }

  untilReadOnly(name: string): Promise<void> {
    return this.until(() => this.view(name).mode === 'read-only');
  }

  untilQuorum(): Promise<void> {
    return this.until(() => this.running.every((name) => ![undefined, 'read-only'].includes(this.view(name).mode)));
  }

  run<T>(call: () => Promise<T>): Promise<T> {
    return this.world.perform(this.clients, call);
  }

  /** Opens or resumes a session, and reads once. */
  open(servers: string, options: Partial<ZooKeeperOptions> = {}): Promise<ZooKeeper> {
    return this.run(async () => {
      const zk = new ZooKeeper({
        connectString: servers,
        sessionTimeoutMs: SESSION_MS,
        ports: this.clients.clientPorts,
        ...options,
      });
      await zk.exists('/').catch((error: unknown) => {
        zk.abandon();
        throw error;
      });
      return zk;
    });
  }

  /** Connects a client that accepts read-only servers. Its policy keeps locks for as long as possible. */
  connect(servers: string, sessionTimeoutMs = SESSION_MS): Promise<CuratorFramework> {
    return this.run(async () => {
      const client = CuratorFramework.builder()
        .connectString(servers)
        .sessionTimeoutMs(sessionTimeoutMs)
        .connectionTimeoutMs(sessionTimeoutMs)
        .connectionStateErrorPolicy('session')
        .canBeReadOnly(true)
        .retryPolicy(new ExponentialBackoffRetry(100, 3))
        .ensembleTracker(false)
        .ports(this.clients.clientPorts)
        .build();
      client.start();
      await client.blockUntilConnected();
      return client;
    });
  }
}

export const sessionOf = (zk: ZooKeeper) => ({ session: { id: zk.sessionId, password: zk.sessionPassword } });

/** The error code of each call, or `OK`. */
export const codesOf = (calls: readonly Promise<unknown>[]): Promise<string[]> =>
  Promise.all(
    calls.map((call) =>
      call.then(
        () => 'OK',
        (error) => error.code,
      ),
    ),
  );
