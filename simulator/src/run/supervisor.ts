/**
 * One process of the test, over all its starts. It does what the kernel and a service manager do: it delivers signals,
 * ends a process that has nothing left to do, and starts it again.
 */
import { fileURLToPath } from 'node:url';
import { ClientClosedError } from 'zookeeper-client-ts';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import type { SimulatedProcess, SimulatedProcessOptions } from '../api.ts';
import type { Guest, Parent } from '../guest/guest.ts';
import type { UnhandledEvent } from '../machine/world.ts';
import { describeThrown, thrownFailure } from './failure.ts';
import type { Scene } from './scene.ts';

export const RESTART_MS = 1_000;
/** As in Kubernetes. */
const GRACE_MS = 30_000;
/** A process is starting for this long. */
const START_MS = 1_000;
const OUTAGE_CODES: readonly unknown[] = ['CONNECTION_LOSS', 'SESSION_EXPIRED', 'OPERATION_TIMEOUT'];
/** What `close-at-exit.ts` of the client listens to. */
const LAST_MOMENT = Symbol.for('curator-ts.last-moment');

/** Node evaluates a module once for each URL. */
let programCount = 0;

/** When the process starts again, and who waits for that. */
interface Comeback {
  readonly downMs: number;
  readonly onBack: (() => void)[];
}

type State =
  | {
      readonly kind: 'alive';
      readonly guest: Guest;
      readonly startedAtMs: number;
      isMainSettled: boolean;
      hasStartedInFault: boolean;
      /** Freezes may overlap. */
      freezeCount: number;
      /** Set when it has been told to stop. */
      comeback: Comeback | undefined;
    }
  | { readonly kind: 'down'; readonly comeback: Comeback }
  | { readonly kind: 'exited' };

export class Supervisor implements Parent {
  readonly name: string;
  readonly mayListen: boolean;
  readonly output: string[] = [];
  readonly #scene: Scene;
  readonly #main: (() => unknown) | URL;
  readonly #options: SimulatedProcessOptions;
  readonly #isDisturbed: () => boolean;
  #state: State = { kind: 'exited' };
  #isInLastMoment = false;
  #hasRun = false;
  /** How long each start has lasted that ended with an error. */
  readonly #failedLivesMs: number[] = [];

  /** @param isDisturbed whether any fault is going on */
  constructor(
    scene: Scene,
    { name, main, ...options }: SimulatedProcessOptions & { name: string; main: (() => unknown) | URL },
    isDisturbed: () => boolean,
  ) {
    this.name = name;
    this.mayListen = options.mayListen ?? false;
    this.#scene = scene;
    this.#main = main;
    this.#options = options;
    this.#isDisturbed = isDisturbed;
    this.#start();
  }

  get state(): SimulatedProcess['state'] {
    if (this.#state.kind !== 'alive') return this.#state.kind;
    return this.#state.freezeCount > 0 ? 'frozen' : 'running';
  }

  /** Whether its `main` was ever called. */
  get hasRun(): boolean {
    return this.#hasRun;
  }

  /** Whether it has failed again and again, and has never stayed up for longer. */
  get keepsFailing(): boolean {
    const state = this.#state;
    if (this.#failedLivesMs.length < 2 || state.kind === 'exited') return false;
    return state.kind === 'down' || this.#failedLivesMs.some((ms) => this.#scene.world.nowMs - state.startedAtMs <= ms);
  }

  /** Some fault has begun, here or elsewhere. */
  onFault(): void {
    const state = this.#state;
    if (state.kind === 'alive' && this.#scene.world.nowMs < state.startedAtMs + START_MS)
      state.hasStartedInFault = true;
  }

  /** @returns what thaws it */
  freeze(): () => void {
    const state = this.#state;
    if (state.kind !== 'alive') return () => undefined;
    state.freezeCount++;
    this.#scene.world.freeze(state.guest.process);
    return () => {
      if (--state.freezeCount === 0) this.#scene.world.thaw(state.guest.process);
    };
  }

  /** Ends it with SIGKILL or SIGTERM. Calls back when it has started again. */
  stop(signal: 'SIGKILL' | 'SIGTERM', downMs: number, onBack: () => void): void {
    const state = this.#state;
    if (state.kind === 'exited') return this.#comeBack({ downMs, onBack: [onBack] });
    if (state.kind === 'down') return void state.comeback.onBack.push(onBack);
    state.comeback = { downMs, onBack: [...(state.comeback?.onBack ?? []), onBack] };
    if (signal === 'SIGKILL') return this.#end();
    this.signal(state.guest, signal);
    this.#scene.later(GRACE_MS, () => {
      if (!state.guest.isDead) this.#end(`still runs ${GRACE_MS / 1000} s after SIGTERM, and is killed`);
    });
  }

  // --- what its guest does

  signal(guest: Guest, signal: string): void {
    const deliver = () => {
      if (!guest.events.emit(signal, signal)) this.#end(`ends by ${signal}`);
    };
    if (!guest.isDead) guest.schedule(0, deliver);
  }

  exit(guest: Guest, code: number): void {
    if (guest.isDead) return;
    // As in a real process, the first code stays. A closed client reports no such error.
    if (this.#isInLastMoment) throw new ClientClosedError('the process is exiting already');
    const listeners = guest.events.rawListeners('exit');
    guest.events.removeAllListeners('exit');
    for (const listener of listeners) listener(code);
    if (guest.isDead) return;
    this.#giveLastMoment(guest);
    // After SIGTERM, a code such as 143 is no error.
    if (code !== 0 && this.#state.kind === 'alive' && this.#state.comeback === undefined) {
      this.#scene.backgroundErrors.add('exit', `${this.name}: exits with the code ${code}`);
      this.#noteFailure();
    }
    this.#end(`exits with the code ${code}`, { isFinished: code === 0 });
  }

  onAborted(guest: Guest): void {
    if (!guest.isDead) this.#crash(new Error('it calls process.abort'), this.#options.restartOnCrash);
  }

  /** Its clients close their sessions then. */
  #giveLastMoment(guest: Guest): void {
    this.#isInLastMoment = true;
    guest.enter(() => guest.events.emit(LAST_MOMENT));
    this.#isInLastMoment = false;
  }

  onSettled(): void {
    const state = this.#state;
    if (state.kind !== 'alive' || state.guest.handles.size > 0) return;
    const { guest } = state;
    // A function may wait for the body, or only for a signal. Node ends a program in both cases.
    const mayWait = typeof this.#main === 'function' && state.comeback === undefined;
    if (mayWait && (!state.isMainSettled || guest.events.eventNames().some((name) => /^SIG/.test(String(name)))))
      return;
    const code = Number(guest.exitCode ?? 0);
    guest.schedule(0, () => {
      guest.events.emit('beforeExit', code);
      if (guest.handles.size === 0) this.exit(guest, code);
    });
  }

  onUnhandled(error: unknown, event: UnhandledEvent): void {
    if (this.#state.kind !== 'alive') return;
    const { guest } = this.#state;
    const heard = [event, 'uncaughtException'].find((name) => guest.events.listenerCount(name) > 0);
    if (heard === undefined) return this.#crash(error, this.#options.restartOnCrash);
    this.#scene.onBackgroundError(guest, error, { where: event });
    try {
      guest.enter(() => guest.events.emit(heard, error, event));
    } catch (another) {
      if (!guest.isDead) this.#crash(another, this.#options.restartOnCrash);
    }
  }

  #start(): void {
    const main = this.#main;
    const { env, args = [] } = this.#options;
    const argv = [typeof main === 'function' ? this.name : fileURLToPath(main.href), ...args];
    const guest = this.#scene.spawn(this.name, { parent: this, env, argv });
    const state: State = {
      kind: 'alive',
      guest,
      startedAtMs: this.#scene.world.nowMs,
      isMainSettled: false,
      hasStartedInFault: this.#isDisturbed(),
      freezeCount: 0,
      comeback: undefined,
    };
    this.#state = state;
    const run = async () => {
      this.#hasRun = true;
      try {
        await (typeof main === 'function' ? main() : importAnew(main, guest));
      } catch (error) {
        if (guest.isDead) return;
        // `connect` gives up after a while. That is no mistake of the program.
        if (state.hasStartedInFault && OUTAGE_CODES.includes(codeOf(error))) this.#crash(error, true);
        else this.onUnhandled(error, 'unhandledRejection');
      }
      state.isMainSettled = true;
    };
    guest.process.clock.soon(() => void run());
  }

  #crash(error: unknown, restarts = false): void {
    if (!restarts) return this.#scene.fail(thrownFailure('CRASHED', `${this.name} crashes with`, error));
    if (this.#state.kind !== 'alive') return;
    const { guest } = this.#state;
    this.#scene.onBackgroundError(guest, error, { where: 'a crash' });
    this.#noteFailure();
    this.#giveLastMoment(guest);
    this.#end(`crashes with ${describeThrown(error)}`);
  }

  #noteFailure(): void {
    if (this.#state.kind === 'alive') this.#failedLivesMs.push(this.#scene.world.nowMs - this.#state.startedAtMs);
  }

  #end(how?: string, { isFinished = false } = {}): void {
    const state = this.#state;
    if (state.kind !== 'alive') return;
    const scene = this.#scene;
    if (how !== undefined) scene.tell(this.name, 'life', how);
    scene.world.kill(state.guest.process);
    if (isFinished && state.comeback === undefined) this.#state = { kind: 'exited' };
    else this.#comeBack(state.comeback ?? { downMs: RESTART_MS, onBack: [] });
  }

  #comeBack(comeback: Comeback): void {
    const scene = this.#scene;
    this.#state = { kind: 'down', comeback };
    scene.later(comeback.downMs, () => {
      scene.tell(this.name, 'life', 'starts again');
      this.#start();
      for (const onBack of comeback.onBack) onBack();
    });
  }
}

function importAnew(program: URL, guest: Guest): Promise<unknown> {
  guest.realWork.hasLoaded = true;
  return import(`${program.href}${program.search === '' ? '?' : '&'}simulated-start=${++programCount}`);
}
