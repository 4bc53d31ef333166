/**
 * A guest is users' code in a simulated process: one start of a program, a service, or the test's body. It knows
 * nothing of ports, so the wrappers in `globals/` ask it for the time, for timers and for its environment.
 *
 * What must always hold:
 * - Code belongs to the guest that started it, through every `await`. So ownership is an `AsyncLocalStorage`.
 * - A process acts only in its own events. Otherwise it could act while it is frozen.
 * - A dead guest has no effect.
 */
import { EventEmitter } from 'node:events';
import type { Ports, Timer } from 'zookeeper-client-ts';
import type { Process } from '../machine/process.ts';
import type { SeededRandom } from '../machine/random.ts';
import type { UnhandledEvent } from '../machine/world.ts';
import { SimulationError } from '../simulation-error.ts';
import { framesAbove, usersPlace } from './call-stack.ts';
import type { RealWork } from './real-work.ts';
import { shared } from './shared-state.ts';

/** More reads of the clock in one event indicate a loop that waits for it. */
const CLOCK_READS_MAX = 1_000_000;

/** The run that a guest lives in. */
export interface Stage {
  /** The guest whose event is running. */
  readonly running: Guest | undefined;
  /** How many events of guests have begun. */
  readonly eventCount: number;
  readonly realWork: RealWork;
  onRefused(guest: Guest, error: SimulationError): void;
  onPrinted(guest: Guest, line: string): void;
}

/** What starts and ends a guest. */
export interface Parent {
  /** Whether `listen` is simulated, and not refused. */
  readonly mayListen: boolean;
  /** The lines that its guests have printed. */
  readonly output: string[];
  onUnhandled(error: unknown, event: UnhandledEvent): void;
  /** One of its events is over. */
  onSettled(): void;
  /** The guest calls `process.exit`. */
  exit(guest: Guest, code: number): void;
  /** The guest calls `process.abort`. */
  onAborted(guest: Guest): void;
  /** The guest sends itself a signal. */
  signal(guest: Guest, signal: string): void;
}

export interface GuestOptions {
  readonly stage: Stage;
  readonly process: Process;
  /** Undefined for a steady guest. */
  readonly parent: Parent | undefined;
  readonly random: SeededRandom;
  /** See {@link Guest.properties}. */
  readonly properties: Readonly<Record<PropertyKey, unknown>>;
}

/** Where the client's `systemPorts` looks first. */
export const PORTS = Symbol.for('curator-ts.ports');

export class Guest {
  readonly name: string;
  readonly process: Process;
  readonly parent: Parent | undefined;
  /** Not the ports' generator: a library that draws at its first load must not shift the client's draws. */
  readonly random: SeededRandom;
  /** Its own properties of the global `process`. */
  readonly properties: Record<PropertyKey, unknown> & { [PORTS]?: Ports };
  /** Its listeners of the global `process`. */
  readonly events = new EventEmitter().setMaxListeners(0);
  /** Timers, connections and calls that keep the process alive. */
  readonly handles = new Set<object>();
  /** Its timers that were turned into numbers. */
  readonly timersById = new Map<number, unknown>();
  readonly startedAtMs: number;
  exitCode: typeof process.exitCode;
  readonly #stage: Stage;
  /** The event in which its own code has started each handle. Those of its clients are not here. */
  readonly #startEvents = new WeakMap<object, number>();
  #clockReads = 0;
  #unfinishedLine = '';

  constructor({ stage, process, parent, random, properties }: GuestOptions) {
    this.name = process.name;
    this.process = process;
    this.parent = parent;
    this.random = random;
    this.properties = { ...properties };
    this.startedAtMs = process.clock.now();
    this.#stage = stage;
  }

  /** No fault strikes the body and the services. So they may wake others, and be woken. */
  get isSteady(): boolean {
    return this.parent === undefined;
  }

  get isDead(): boolean {
    return this.process.state === 'dead';
  }

  get realWork(): RealWork {
    return this.#stage.realWork;
  }

  belongsTo(stage: Stage): boolean {
    return this.#stage === stage;
  }

  /** Runs code as this guest's. */
  enter<T>(code: () => T): T {
    this.#clockReads = 0;
    return shared.guests.run(this, code);
  }

  /** Starts a timer for the guest's own code. */
  after(ms: number, run: () => void): Timer {
    this.checkTurn();
    return this.addOwnHandle(this.schedule(ms, run));
  }

  /** Its own code waits for a timer or a service, until the handle is deleted. */
  addOwnHandle<Handle extends object>(handle: Handle): Handle {
    this.handles.add(handle);
    this.#startEvents.set(handle, this.#stage.eventCount);
    return handle;
  }

  /** Whether its own code waits for something that it has started in that event, or later. */
  waitsSince(eventCount: number): boolean {
    return [...this.handles].some((handle) => (this.#startEvents.get(handle) ?? -1) >= eventCount);
  }

  /** Gives the guest an event. Until then, it keeps the process alive. */
  schedule(ms: number, run: () => void): Timer {
    const timer = this.process.clock.after(ms, () => {
      this.handles.delete(handle);
      run();
    });
    const handle = {
      cancel: () => {
        this.handles.delete(handle);
        timer.cancel();
      },
    };
    this.handles.add(handle);
    return handle;
  }

  /** The time since its start, ms. */
  uptimeMs(): number {
    this.#countClockRead();
    return this.process.clock.now() - this.startedAtMs;
  }

  wallTime(): number {
    this.#countClockRead();
    return this.process.clock.wallTime();
  }

  /** Takes what it writes to its standard output or error. */
  print(text: string): void {
    if (this.isDead) return;
    const lines = (this.#unfinishedLine + text).split('\n');
    this.#unfinishedLine = lines.pop() ?? '';
    for (const line of lines) this.#stage.onPrinted(this, line);
  }

  /** Fails the run, because applications catch errors. The caller throws the result. */
  refuse(what: string, remedy: string, frames = framesAbove(this.refuse)): SimulationError {
    const place = usersPlace(frames);
    const error = new SimulationError('REFUSED', `${what}${place === undefined ? '' : `, at ${place}`}. ${remedy}`);
    if (!this.isDead) this.#stage.onRefused(this, error);
    return error;
  }

  /** Fails the run if the guest acts outside its own events. */
  checkTurn(): void {
    const { running } = this.#stage;
    if (running === this || this.isDead) return;
    if (running === undefined) {
      this.refuse('was woken by something real', 'Put what it waits for behind world.service.');
    } else if (!this.isSteady && !(running.isSteady && this.process.state === 'running')) {
      this.refuse(
        `was woken by ${running.name} through shared memory`,
        'Give each process its own state, and put what they share behind world.service.',
      );
    }
  }

  #countClockRead(): void {
    if (++this.#clockReads <= CLOCK_READS_MAX) return;
    throw this.refuse('waits for the clock in a loop', 'Simulated time passes only between events: await a timer.');
  }
}

/** The guest that the running code belongs to. Only {@link Guest.enter} sets it. */
export const currentGuest = (): Guest | undefined => shared.guests.getStore() as Guest | undefined;

/** Runs code, and all that it starts, on the real machine. */
export const outsideGuests = <T>(code: () => T): T => shared.guests.run(undefined, code);
