/**
 * The world of one cell: a server, a client behind a network that fails on demand, and another client that nothing
 * happens to. A cell runs inside the world from start to end, because entering the world costs more than a call.
 */
import { type ConnectOptions, type CuratorFramework, connect, type ZooKeeper } from 'zookeeper-client-ts';
import type { Server } from 'zookeeper-server-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { type Guard, World } from '../../../simulator/src/machine/world.ts';
import { CountedClock } from '../../support/client/client-world.fixture.ts';
import {
  type Direction,
  type FaultKind,
  FaultyTransport,
  type MessageFault,
} from '../../support/simulator/message-faults.ts';
import { NondeterminismTrap } from '../../support/simulator/nondeterminism-trap.ts';

export const SERVER = 's1:2181';
export const SESSION_TIMEOUT_MS = 4_000;
/** The delay of a `slow` fault: above the cells' time limit. */
const SLOW_MS = 400;
/** The server has noticed a broken connection after this time. */
const NOTICED_MS = 100;
/** Observers read the real clock, and draw real ids. */
const UNGUARDED: Guard = { run: (_, code) => code(), settle: () => undefined, forgives: () => false };

export class Stage {
  readonly wire: FaultyTransport;
  /** Those of {@link client}, for rows that open a client of their own. */
  readonly options: ConnectOptions;
  /** The client that rows use: {@link base}, or its view in a `withSession`. */
  client!: CuratorFramework;
  base!: CuratorFramework;
  /** The first session of {@link base}. */
  handle!: ZooKeeper;
  other!: CuratorFramework;
  /** Scopes that a call has entered, and leaves by itself. */
  readonly scopes: Promise<unknown>[] = [];
  /** Spans and metrics are collected. */
  readonly isObserved: boolean;
  readonly #world: World;
  readonly #server: Server;
  readonly #script: Process;
  readonly #clock: CountedClock;
  readonly #faults: MessageFault[] = [];
  /** Tested after each event of the world. */
  readonly #awaited = new Set<() => void>();

  constructor(operationTimeoutMs: number | undefined, isObserved: boolean) {
    const guard = isObserved ? UNGUARDED : new NondeterminismTrap();
    const world = new World({ seed: 1, network: { chop: 'whole' }, guard });
    this.#world = world;
    this.isObserved = isObserved;
    this.#server = startServer(world.spawn('s1'), { zooCfg: ['tickTime=1000', 'extendedTypesEnabled=true'] });
    this.#script = world.spawn('script', { usesPromises: true });
    const { clock, transport, random } = world.spawn('c1', { usesPromises: true }).clientPorts;
    this.#clock = new CountedClock(clock);
    this.wire = new FaultyTransport({ clock: this.#script.clock, transport, faults: this.#faults, slowMs: SLOW_MS });
    const ports = { clock: this.#clock, transport: this.wire, random };
    this.options = { ports, sessionTimeoutMs: SESSION_TIMEOUT_MS, ensembleTracker: false, operationTimeoutMs };
  }

  /** Connects both clients, and runs the script. Rejects if any promise is rejected without a handler. */
  async run(script: () => Promise<void>): Promise<void> {
    let isOver = false;
    const result = this.#script.act(async () => {
      await this.sleep(10);
      const ports = this.#script.clientPorts;
      this.other = await connect(SERVER, { ports, sessionTimeoutMs: 20_000, ensembleTracker: false });
      this.base = await connect(SERVER, this.options);
      this.client = this.base;
      this.handle = this.base.zookeeper;
      for (const client of [this.other, this.base]) client.on('error', () => undefined);
      await script();
    });
    const onOver = () => {
      isOver = true;
    };
    result.then(onOver, onOver);
    await this.#world.runUntil(() => {
      for (const test of this.#awaited) test();
      return isOver;
    });
    await result;
  }

  // Time.

  get nowMs(): number {
    return this.#world.nowMs;
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.#script.clock.after(ms, resolve));
  }

  /** Resolves to whether the condition came true in time. */
  until(condition: () => boolean, withinMs: number): Promise<boolean> {
    return new Promise((resolve) => {
      if (condition()) return resolve(true);
      const end = (result: boolean) => {
        this.#awaited.delete(test);
        timer.cancel();
        this.#script.clock.after(0, () => resolve(result));
      };
      const test = () => condition() && end(true);
      const timer = this.#script.clock.after(withinMs, () => end(condition()));
      this.#awaited.add(test);
    });
  }

  // Faults.

  /** Arms a fault for the `step`th message from now on. */
  arm(direction: Direction, step: number, kind: FaultKind): void {
    this.#faults.push({ direction, message: this.wire.messages[direction] + step, kind });
  }

  /** Breaks the connection, and lets no new one be made. */
  async goOffline(): Promise<void> {
    this.wire.refuses = true;
    this.wire.breakAll();
    await this.sleep(NOTICED_MS);
  }

  /** Ends all faults. */
  heal(): void {
    this.#faults.length = 0;
    this.wire.refuses = false;
    if (this.wire.struck.every(({ kind }) => kind !== 'slow')) this.wire.heal();
  }

  // What is there.

  /** The client's timers that are still to run. */
  get timers(): number {
    return this.#clock.timers;
  }

  /** The ephemeral znodes of all sessions but the other client's. */
  get ephemerals(): string[] {
    const { tree } = this.#server.database;
    const sessions = [...tree.sessionsWithEphemerals()].filter((id) => id !== this.other.sessionId);
    return sessions.flatMap((id) => tree.ephemeralsOf(id));
  }

  /**
   * Counts the client's watches with one reconnect. The server drops those of the broken connection, and the client then
   * restores those of its registry.
   */
  async countWatches(): Promise<{ readonly server: number; readonly registry: number }> {
    const total = () => this.#server.view().watches.total;
    const before = total();
    await this.goOffline();
    const ofOthers = total();
    this.heal();
    await this.until(() => this.base.connected, SESSION_TIMEOUT_MS);
    await this.sleep(NOTICED_MS);
    return { server: before - ofOthers, registry: total() - ofOthers };
  }

  textAt(path: string): string | undefined {
    const { tree } = this.#server.database;
    const node = tree.find(path);
    return node === undefined ? undefined : Buffer.from(tree.data(node) ?? []).toString('latin1');
  }

  has(path: string): boolean {
    return this.textAt(path) !== undefined;
  }

  childrenAt(path: string): string[] {
    const { tree } = this.#server.database;
    const node = tree.find(path);
    return node === undefined ? [] : tree.children(node).sort();
  }
}
