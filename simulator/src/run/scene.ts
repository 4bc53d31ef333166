/**
 * The world of one run, and the guests in it. It enters each guest's events, keeps the story, and remembers the first
 * failure.
 */
import { InvalidArgumentError, isZooKeeperError } from 'zookeeper-client-ts';
import { readFailure } from 'zookeeper-client-ts/internal';
import { checkName } from '../arguments.ts';
import { type ClientObserver, clientPortsOf } from '../guest/client-ports.ts';
import { currentGuest, Guest, type Parent, PORTS, type Stage } from '../guest/guest.ts';
import { RealWork } from '../guest/real-work.ts';
import type { EventOwner } from '../machine/event-queue.ts';
import { SeededRandom, wordOf } from '../machine/random.ts';
import { type Guard, type UnhandledEvent, World } from '../machine/world.ts';
import type { SimulationError } from '../simulation-error.ts';
import { notedFailures } from '../test-runner.ts';
import { failedAssertionIn, namesAssertion } from './assertions.ts';
import { BackgroundErrors } from './background-errors.ts';
import { type Failure, thrownFailure } from './failure.ts';
import { type Line, withoutStack } from './story.ts';

const FIRST_PID = 1001;
const BODY = 'test';
// biome-ignore lint/suspicious/noControlCharactersInRegex: the story would show them escaped
const COLOURS = /\u001b\[[\d;]*m/g;

export interface SceneOptions {
  readonly seed: number;
  /** The real environment. */
  readonly env: Readonly<NodeJS.ProcessEnv>;
}

export interface GuestSettings {
  readonly parent?: Parent;
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** The program's file, and its arguments. */
  readonly argv?: readonly string[];
}

export class Scene implements Guard, Stage, ClientObserver {
  readonly world: World;
  story: Line[] = [];
  readonly realWork = new RealWork();
  /** The test's body. */
  readonly body: Guest;
  running: Guest | undefined;
  eventCount = 0;
  failure: Failure | undefined;
  readonly backgroundErrors = new BackgroundErrors();
  /** Signs that the run has checked less than its test seems to. A right test may have them, so they fail nothing. */
  readonly doubts = new Set<string>();
  /** How many conditions of `eventually` are being asked. */
  askingCount = 0;
  /** What the clients of each process have asked for. */
  readonly sessionTimeoutsMs = new Map<string, number>();
  /** Called after each event of a guest. */
  afterEvent: (() => void) | undefined;
  /** Called when a guest has sent a request to the servers. */
  afterRequest: ((guest: Guest, request: string) => void) | undefined;
  readonly #env: Readonly<NodeJS.ProcessEnv>;
  readonly #names = new Set([BODY]);
  readonly #guests = new Map<EventOwner | undefined, Guest>();
  /** Node doesn't let us wrap `process.exitCode`. So it is put back after each event. */
  #realExitCode: typeof process.exitCode;
  /** How many failures the test runner had noted before the event. */
  #notedCount = 0;

  constructor({ seed, env }: SceneOptions) {
    // Our own simulations cut the bytes up. That would only slow these down.
    this.world = new World({ seed, guard: this, network: { chop: 'whole' } });
    this.#env = env;
    this.body = this.spawn(BODY);
  }

  /** Names are those of machines. */
  claimName(name: string): void {
    if (this.#names.has(checkName(name))) {
      throw new InvalidArgumentError('name', `${name} is taken: each process, service and server needs its own`);
    }
    this.#names.add(name);
  }

  spawn(name: string, { parent, env, argv = [name] }: GuestSettings = {}): Guest {
    const { world } = this;
    const pid = FIRST_PID + this.#guests.size;
    const simulated = world.spawn(name, { usesPromises: true });
    const guest = new Guest({
      stage: this,
      process: simulated,
      parent,
      random: new SeededRandom(world.seed, `${name}.${simulated.incarnation}/guest`),
      properties: { env: { ...this.#env, ...env }, argv: [process.execPath, ...argv], pid },
    });
    guest.properties[PORTS] = clientPortsOf(guest, this);
    this.#guests.set(simulated, guest);
    return guest;
  }

  tell(who: string, kind: Line['kind'], text: string): Line {
    const line = { atMs: this.world.nowMs, who, kind, text };
    if (this.failure === undefined) this.story.push(line);
    return line;
  }

  fail(failure: Failure): void {
    this.failure ??= failure;
  }

  /** @returns whether `thrown` is or wraps a failed assertion, which fails the run */
  failIfAssertion(thrown: unknown, where: string): boolean {
    const assertion = failedAssertionIn(thrown);
    if (assertion !== undefined) this.fail(thrownFailure('CHECK_FAILED', `an assertion fails in ${where}:`, assertion));
    return assertion !== undefined;
  }

  /** We have caught an error for a caller, who may die first or take it for an outage. */
  onPassedOn(caller: Guest, error: unknown, where: string): void {
    // For a condition of `eventually` it means "not yet".
    if (!caller.isSteady || this.askingCount === 0) this.failIfAssertion(error, where);
  }

  /**
   * We have caught an error that no caller receives.
   * @param kind the same for all items of a recipe
   */
  onBackgroundError(guest: Guest, error: unknown, { where, kind = where }: { where: string; kind?: string }): void {
    if (this.failIfAssertion(error, `${guest.name} (${where})`)) return;
    const { name, code, message } = readFailure(error);
    // Our own messages have details of the moment, such as the last answer of each server.
    const sort = isZooKeeperError(error) ? code : `${name} ${message}`;
    this.backgroundErrors.add(`${kind} ${sort}`, `${guest.name}: ${where}: ${name}: ${message}`);
  }

  /** Calls back after `ms`, outside every guest. With `Infinity` it never does. */
  later(ms: number, run: () => void): void {
    if (Number.isFinite(ms)) this.world.at(this.world.nowMs + ms, run);
  }

  /** Resolves in an event of the body, when `start` has called back. */
  until(start: (done: () => void) => void): Promise<void> {
    return new Promise((resolve) => start(() => this.body.process.clock.soon(resolve)));
  }

  /** No guest acts after this. Node never frees a program's module, so what its client still reaches must be small. */
  end(): void {
    this.world.end();
    this.#guests.clear();
    this.story = [];
    this.afterEvent = undefined;
    this.afterRequest = undefined;
    this.running = undefined;
    this.realWork.stop();
  }

  // --- the world's guard

  run(owner: EventOwner | undefined, code: () => void): void {
    const guest = this.#guests.get(owner);
    if (guest === undefined) return code();
    this.running = guest;
    this.eventCount++;
    this.#realExitCode = process.exitCode;
    this.#notedCount = notedFailures().length;
    try {
      guest.enter(code);
    } catch (error) {
      this.forgives(error, 'uncaughtException');
    }
  }

  forgives(error: unknown, event: UnhandledEvent): boolean {
    // Node reports an error in the context of the code that caused it.
    const guest = currentGuest() ?? this.running ?? this.body;
    if (guest.isDead) return true;
    if (guest.parent !== undefined) guest.parent.onUnhandled(error, event);
    else this.fail(thrownFailure('CRASHED', `${guest.name} has an ${event}:`, error));
    return true;
  }

  settle(): Promise<void> | undefined {
    const guest = this.running;
    if (guest === undefined) return undefined;
    const whenDone = this.realWork.whenDone();
    if (whenDone !== undefined) return whenDone;
    if (process.exitCode !== this.#realExitCode) {
      guest.exitCode = process.exitCode;
      process.exitCode = this.#realExitCode;
    }
    if (!guest.isDead) guest.parent?.onSettled();
    this.afterEvent?.();
    const noted = notedFailures()[this.#notedCount];
    if (noted !== undefined) this.failIfAssertion(noted, guest.name);
    this.running = undefined;
    return undefined;
  }

  // --- what guests do

  onRefused(guest: Guest, cause: SimulationError): void {
    this.fail({ code: 'REFUSED', text: `${guest.name} ${cause.message}`, signature: cause.message, cause });
  }

  onPrinted(guest: Guest, line: string): void {
    guest.parent?.output.push(line);
    if (withoutStack(line) === '') return;
    const text = `prints ${line.replace(COLOURS, '')}`;
    this.tell(guest.name, line.startsWith('zookeeper:') ? 'log' : 'print', text);
    // The program or its framework has caught it, perhaps on purpose.
    if (namesAssertion(text)) this.backgroundErrors.add('printed assertion', `${guest.name}: ${text}`);
  }

  onSessionTimeout(guest: Guest, ms: number): void {
    this.sessionTimeoutsMs.set(guest.name, ms);
  }

  onRequest(guest: Guest, operation: string, frame: Buffer): void {
    const checksum = wordOf(frame.toString('latin1')).toString(16);
    this.tell(guest.name, 'request', `sends ${operation}, ${frame.length} bytes with the checksum ${checksum}`);
    this.afterRequest?.(guest, operation);
  }
}
