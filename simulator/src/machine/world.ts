/**
 * A simulated world: machines, processes, a network, disks and one clock, all of it a function of the seed. The shipped
 * server, client and recipes run in it unchanged, because they see the machine only through their ports.
 *
 * - One event runs at a time, to its end. After an event of a process that uses promises, all microtasks run before the
 *   next event, so simulated time never overtakes the code.
 * - Equal seed and equal program give an equal `trace.hash`.
 * - A throw or an unhandled rejection ends the run with a {@link WorldError}, unless the guard deals with it.
 */
import timers from 'node:timers';
import { type ClockOptions, ProcessClock } from './clock.ts';
import { type CrashImage, type DiskOptions, SimulatedDisk } from './disk.ts';
import { type EventOwner, EventQueue, payloadOf, type QueuedEvent, Source } from './event-queue.ts';
import { type NetworkOptions, SimulatedNetwork } from './network.ts';
import type { Observe } from './observation.ts';
import { Process } from './process.ts';
import { Draws, SeededRandom, wordOf } from './random.ts';
import { realProcess } from './real-process.ts';
import { Trace } from './trace.ts';

/** The only real timer in a simulation. Between two immediates Node runs all microtasks, and reports rejections. */
const { setImmediate: realSetImmediate } = timers;

/** Immediates that are queued together cost one round of Node's event loop. The test runner works between rounds. */
const TURNS_PER_ROUND_MAX = 128;
/** This many events in one instant indicate an endless loop. */
const EVENTS_PER_INSTANT_MAX = 200_000;
/** Yields to the test runner after this many events, in case no process uses promises. */
const EVENTS_WITHOUT_PAUSE_MAX = 20_000;
const WITHIN_MS_DEFAULT = 600_000;
const TRACE_LINES = 20_000;
const TRACE_TAIL_LINES = 20;

const UNHANDLED_EVENTS = ['unhandledRejection', 'uncaughtException'] as const;
export type UnhandledEvent = (typeof UNHANDLED_EVENTS)[number];

/** Deals with code that uses the machine without its ports. */
export interface Guard {
  /** The world starts running. The result is called when it stops. */
  begin?(): () => void;
  /** Runs the code of an event. */
  run(owner: EventOwner | undefined, code: () => void): void;
  /** Gets what was thrown in a microtask, or rejected without a handler. Returns whether the run may go on. */
  forgives(error: unknown, event: UnhandledEvent): boolean;
  /**
   * The latest event is over, with its microtasks.
   * @returns a promise if it continues in real time. Simulated time stands still until then.
   */
  settle(): Promise<void> | undefined;
}

export interface WorldOptions {
  /** Unsigned 32 bits. */
  readonly seed: number;
  readonly guard: Guard;
  readonly network?: Partial<NetworkOptions>;
  readonly disk?: Partial<DiskOptions>;
  /** Receives log lines, disk operations and network writes. */
  readonly observe?: Observe;
  /** Keep readable lines of the trace. Default false: only the hash. */
  readonly trace?: boolean;
}

export interface ProcessOptions {
  /** Drain the microtasks after each of its events. Default false, as for a server. */
  readonly usesPromises?: boolean;
  readonly clock?: ClockOptions;
}

/** The run found something wrong, or could not go on. `cause` has the error of the simulated code. */
export class WorldError extends Error {
  override readonly name = 'WorldError';
}

export class World {
  readonly seed: number;
  readonly network: SimulatedNetwork;
  readonly trace: Trace;
  readonly #queue: EventQueue;
  readonly #diskOptions: Partial<DiskOptions>;
  readonly #disks = new Map<string, SimulatedDisk>();
  readonly #processes = new Map<string, Process>();
  readonly #faults: Source;
  readonly #observe: Observe;
  readonly #guard: Guard;
  readonly #unhandled: unknown[] = [];
  #running = false;
  /** After an uncaught exception, Node runs one immediate before the remaining microtasks. */
  #skipsTurn = false;
  /** For error messages. */
  #latestEvent: QueuedEvent | undefined;
  #instantUs = -1;
  #eventsOfInstant = 0;

  constructor({ seed, guard, network, disk = {}, observe = () => undefined, trace = false }: WorldOptions) {
    this.seed = seed;
    this.#queue = new EventQueue(seed);
    this.#guard = guard;
    this.#observe = observe;
    this.network = new SimulatedNetwork(this.#queue, seed, network, observe);
    this.trace = new Trace({ linesMax: trace ? TRACE_LINES : 0 });
    this.#diskOptions = disk;
    this.#faults = new Source(this.#queue, undefined, 'faults');
  }

  /** Milliseconds since the start of the world. */
  get nowMs(): number {
    return this.#queue.nowUs / 1000;
  }

  /** A new process on the machine of that name, which is made, or powered on, if need be. One at a time per machine. */
  spawn(name: string, { usesPromises = false, clock }: ProcessOptions = {}): Process {
    const before = this.#processes.get(name);
    if (before !== undefined && before.state !== 'dead') throw new Error(`${name} is running already`);
    const incarnation = (before?.incarnation ?? 0) + 1;
    const id = `${name}.${incarnation}`;
    const process = new Process(this.#queue, { name, incarnation, usesPromises }, (owner) => ({
      clock: new ProcessClock(this.#queue, owner, id, clock ?? { originMs: this.#uptimeMs(id) }),
      network: this.network.attach(name, owner),
      random: new SeededRandom(this.seed, id),
      runLog: {
        info: (line) => this.#log(name, 'info', line),
        warn: (line) => this.#log(name, 'warn', line),
        error: (line) => this.#log(name, 'error', line),
      },
      mount: (folder) => this.disk(name, folder).mount(owner),
    }));
    this.#processes.set(name, process);
    this.#note(name, 'spawn');
    return process;
  }

  /** The process of that name that is not dead. */
  running(name: string): Process | undefined {
    const process = this.#processes.get(name);
    return process?.state === 'dead' ? undefined : process;
  }

  /** Returns a folder of a machine's disk, for injecting faults. */
  disk(machine: string, folder = 'data'): SimulatedDisk {
    const name = `${machine}/${folder}`;
    let disk = this.#disks.get(name);
    if (disk === undefined) {
      disk = new SimulatedDisk(this.#queue, this.seed, name, this.#diskOptions, (operation, file) =>
        this.#observe({ kind: 'disk', machine, operation, file }),
      );
      this.#disks.set(name, disk);
    }
    return disk;
  }

  /** Adds a readable line to the trace, usually about a fault. */
  note(process: string, what: string): void {
    this.#note(process, what);
  }

  // --- faults

  /** Does something at that time of the world, or now if it is past. */
  at(ms: number, run: () => void): void {
    this.#faults.schedule(Math.ceil(ms * 1000), { kind: 'fault', run });
  }

  /** Holds all events of the process. Its clocks go on, its kernel receives. */
  freeze(process: Process): void {
    if (process.state !== 'running') return;
    process.state = 'frozen';
    this.#note(process.name, 'freeze');
  }

  /** Everything overdue comes at once: in order for each source, interleaved by the seed. */
  thaw(process: Process): void {
    if (process.state !== 'frozen') return;
    process.state = 'running';
    this.#note(process.name, 'thaw');
    for (const event of process.held.splice(0)) {
      if (event.cancelled) continue;
      event.atUs = this.#queue.nowUs;
      event.priority = event.source.drawPriority();
      this.#queue.add(event);
    }
  }

  /** Kills the process at once: its kernel closes what it had open, the disk keeps what was written. */
  kill(process: Process): void {
    if (process.state === 'dead') return;
    this.#bury(process);
    this.network.onKilled(process.name, process);
    for (const disk of this.#disksOf(process.name)) disk.onKilled();
    this.#note(process.name, 'kill');
  }

  /** Cuts the power of the machine of the process: peers are not notified, unsynced bytes may be gone. */
  powerLoss(process: Process): ReadonlyMap<string, CrashImage> {
    const images = new Map<string, CrashImage>();
    if (process.state === 'dead') return images;
    this.#bury(process);
    this.network.onPowerLoss(process.name);
    for (const disk of this.#disksOf(process.name)) {
      for (const [file, image] of disk.onPowerLoss()) {
        images.set(file, image);
        this.#note(process.name, `power-loss ${file} ${image}`);
      }
    }
    this.#note(process.name, 'power-loss');
    return images;
  }

  /** Kills all processes, and frees their memory. Whoever still holds a port then keeps little alive. */
  end(): void {
    for (const process of this.#processes.values()) this.kill(process);
    this.#queue.clear();
    this.#disks.clear();
    this.#processes.clear();
  }

  // --- running

  /** Runs for `ms` of simulated time. */
  async runFor(ms: number): Promise<void> {
    await this.#run(this.#queue.nowUs + Math.round(ms * 1000), () => false);
  }

  /**
   * Runs until the condition holds, which is checked after each event.
   * @throws WorldError when it doesn't within `withinMs` of simulated time, or nothing is left to happen
   */
  async runUntil(condition: () => boolean, { withinMs = WITHIN_MS_DEFAULT } = {}): Promise<void> {
    if (await this.#run(this.#queue.nowUs + Math.round(withinMs * 1000), condition)) return;
    throw this.#error(`what was waited for did not happen within ${withinMs} ms`);
  }

  /** Runs code in a process, and runs the world until the code's result settles. */
  async perform<T>(
    process: Process,
    code: () => T | PromiseLike<T>,
    { withinMs = WITHIN_MS_DEFAULT } = {},
  ): Promise<T> {
    let settled = false;
    const result = process.act(code);
    const onSettled = () => {
      settled = true;
    };
    result.then(onSettled, onSettled); // the caller gets the rejection from `result`
    await this.runUntil(() => settled, { withinMs });
    return result;
  }

  /** @returns whether `finished` held before the time was up */
  async #run(untilUs: number, finished: () => boolean): Promise<boolean> {
    if (this.#running) throw new Error('the world is running already');
    this.#running = true;
    this.#latestEvent = undefined;
    const end = this.#guard.begin?.();
    const release = this.#catchUnhandled();
    try {
      for (let turns = 2; ; turns = Math.min(2 * turns, TURNS_PER_ROUND_MAX)) {
        const outcome = await this.#round(turns, untilUs, finished);
        if (outcome !== undefined) return outcome;
      }
    } finally {
      release();
      end?.();
      this.#running = false;
    }
  }

  /**
   * Each turn settles the previous event, and runs the next. The last one only settles, so foreign code never runs
   * inside an event.
   * @returns what {@link #run} returns, or undefined if the run goes on
   */
  #round(turns: number, untilUs: number, finished: () => boolean): Promise<boolean | undefined> {
    return new Promise((resolve, reject) => {
      let turnsLeft = turns;
      const end = (outcome: boolean | undefined | Promise<undefined>) => {
        turnsLeft = 0;
        resolve(outcome);
      };
      const turn = () => {
        if (turnsLeft-- <= 0) return;
        if (this.#skipsTurn) {
          this.#skipsTurn = false;
          if (turnsLeft === 0) end(undefined);
          return;
        }
        try {
          const waiting = this.#settle();
          if (waiting !== undefined) return end(waiting.then(() => undefined));
          const outcome = turnsLeft === 0 ? undefined : this.#advance(untilUs, finished);
          if (outcome !== undefined || turnsLeft === 0) end(outcome);
        } catch (error) {
          turnsLeft = 0;
          reject(error);
        }
      };
      for (let i = 0; i < turns; i++) realSetImmediate(turn);
    });
  }

  /** Runs events, up to the first that may leave microtasks. Returns undefined if the run goes on. */
  #advance(untilUs: number, finished: () => boolean): boolean | undefined {
    for (let count = 0; count < EVENTS_WITHOUT_PAUSE_MAX; count++) {
      if (finished()) return true;
      const event = this.#queue.next(untilUs);
      if (event === undefined) return false;
      this.#step(event);
      if (event.source.owner?.usesPromises !== false) break;
      this.#settle();
    }
    return undefined;
  }

  #step(event: QueuedEvent): void {
    const { what, source } = event;
    const owner = source.owner;
    this.#watchForStandstill();
    this.#latestEvent = event;
    try {
      if (!event.performed) what.effect?.();
      event.performed = true;
      if (owner?.state === 'dead') return;
      if (owner?.state === 'frozen') {
        owner.held.push(event);
        return;
      }
      if (owner !== undefined) owner.events++;
      const payload = payloadOf(what);
      this.trace.record(this.#queue.nowUs, owner?.name ?? 'world', what.kind, payload);
      this.#guard.run(owner, () => what.run(payload));
    } catch (cause) {
      throw this.#error(`${owner?.name ?? 'world'} threw in ${what.kind}: ${cause}`, cause);
    }
  }

  #settle(): Promise<void> | undefined {
    let waiting: Promise<void> | undefined;
    try {
      waiting = this.#guard.settle();
    } catch (cause) {
      throw this.#error(`${this.#when}: ${cause}`, cause);
    }
    if (this.#unhandled.length === 0) return waiting;
    const [first] = this.#unhandled.splice(0);
    throw this.#error(`unhandled ${this.#when}: ${first}`, first);
  }

  get #when(): string {
    const event = this.#latestEvent;
    return event === undefined ? 'before the run' : `after ${event.source.owner?.name ?? 'world'} ${event.what.kind}`;
  }

  #watchForStandstill(): void {
    if (this.#queue.nowUs !== this.#instantUs) {
      this.#instantUs = this.#queue.nowUs;
      this.#eventsOfInstant = 0;
    }
    if (++this.#eventsOfInstant > EVENTS_PER_INSTANT_MAX) throw this.#error('time stands still');
  }

  /** Replaces the test runner's error listeners during the run, because only the world knows which event failed. */
  #catchUnhandled(): () => void {
    const restores = UNHANDLED_EVENTS.map((name) => {
      const listener = (error: unknown) => {
        this.#skipsTurn = true;
        if (!this.#guard.forgives(error, name)) this.#unhandled.push(error);
      };
      const others = realProcess.listeners(name as 'uncaughtException');
      realProcess.removeAllListeners(name);
      realProcess.on(name, listener);
      return () => {
        realProcess.removeListener(name, listener);
        for (const other of others) realProcess.on(name as 'uncaughtException', other);
      };
    });
    return () => {
      for (const restore of restores) restore();
    };
  }

  #error(what: string, cause?: unknown): WorldError {
    const tail = this.trace.lines.slice(-TRACE_TAIL_LINES).map((line) => `\n  ${line}`);
    return new WorldError(`seed ${this.seed} at ${this.nowMs} ms: ${what}${tail.join('')}`, { cause });
  }

  #bury(process: Process): void {
    process.state = 'dead';
    process.held.length = 0;
    process.clock.clear();
  }

  #disksOf(machine: string): SimulatedDisk[] {
    return [...this.#disks].filter(([name]) => name.startsWith(`${machine}/`)).map(([, disk]) => disk);
  }

  /** Machines have been up for different times. */
  #uptimeMs(id: string): number {
    return new Draws(this.seed, 'uptime').between([1000, 10_000_000], wordOf(id));
  }

  #log(process: string, level: string, line: string): void {
    this.trace.note(this.#queue.nowUs, process, level, line);
    this.#observe({ kind: 'log', process, line });
  }

  #note(process: string, what: string): void {
    this.trace.note(this.#queue.nowUs, process, what);
  }
}
