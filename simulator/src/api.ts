/** What a test sees of the simulator. All times are simulated, except `budgetMs`. */

export interface SimulateOptions {
  /** The number of runs. Each has other faults, delays and random numbers. Default: 100. */
  readonly seeds?: number | undefined;
  /** The seed of the first run. Default: 1. */
  readonly firstSeed?: number | undefined;
  /**
   * Real time for the whole call. The search ends early, and prints how far it got. Default: 80 % of the test's time
   * limit in vitest and jest, and no limit elsewhere.
   */
  readonly budgetMs?: number | undefined;
  /** A run fails if the body has not ended after this time. Default: 24 hours. */
  readonly limitMs?: number | undefined;
}

/**
 * What the body of `simulate` builds a run from. The body runs in a process that no fault strikes, and may connect and
 * sleep. A run ends when the body does.
 *
 * It fails if the body calls `ensemble`, `eventually` or `faults`, and ends without waiting for anything. If the body
 * waits for something else, the call runs in the background: `faults` ends with the run, and the other two get up to
 * four minutes more. The run does not wait for a promise that was passed to `Promise.race` or `Promise.any`.
 */
export interface SimulatedWorld {
  /** The seed of this run. */
  readonly seed: number;
  /**
   * Starts 1 to 9 servers. Resolves with their connect string when they serve. A world has one ensemble. It grants
   * sessions of 4 to 40 s, and has no SASL. A client's option `tls` has no effect.
   */
  ensemble(size: number): Promise<string>;
  /**
   * Turns an object into a remote system, such as a database. Request, effect and answer are three events, and faults
   * strike between them. The service itself never fails. It gets and returns copies of plain data. A function that
   * is passed to it runs in the caller's process. An error goes to the caller, and a failed assertion fails the run.
   */
  service<T extends object>(name: string, methods: T): Remote<T>;
  /**
   * Starts a process, and starts it again after each kill.
   *
   * Each process has its own `connect`, timers, `Date`, `performance.now`, random numbers, `console`, `process.env`,
   * signals and `process.exit`. So libraries such as RxJS and pino follow it too. All wall clocks agree, and start on
   * 2026-01-01, UTC. The ids of nanoid follow the seed only up to its version 5.
   *
   * A process ends when it has nothing left to do, as in Node. It starts again after an exit code other than 0. It also
   * does if a fault was going on in its first second, and `main` rejects with an outage's error.
   *
   * Processes and runs share modules. Keep state inside `main`, or load the modules again:
   *
   * | what to run | `main` |
   * | --- | --- |
   * | an ES module; its imports stay shared | `new URL('./main.js', import.meta.url)` |
   * | a program and its modules, in vitest | `() => vi.resetModules() && import(pathOfMain)` |
   * | the same in jest | `() => jest.isolateModules(() => require('./main'))` |
   *
   * Time stands still while a module loads. Node never frees an ES module, so each start by URL keeps some memory.
   * @param main a function, or the URL of an ES module that is a whole program
   */
  process(name: string, main: (() => unknown) | URL, options?: SimulatedProcessOptions): SimulatedProcess;
  /** The run fails as soon as the condition is false. It is checked after each event of a process or a service. */
  always(name: string, condition: () => boolean): void;
  /**
   * Waits until the condition holds, and asks every 100 ms. The run fails if it doesn't within `withinMs`: two minutes
   * by default. A condition that throws, or in which an assertion fails, does not hold yet.
   */
  eventually(name: string, condition: () => boolean | PromiseLike<boolean>, withinMs?: number): Promise<void>;
  /** The simulation fails if the condition holds in none of its runs. This shows that the faults reach a situation. */
  sometimes(name: string, condition: () => boolean): void;
  /**
   * Lets faults strike processes and servers. Resolves when the time is over, and the last fault has healed.
   *
   * A fault begins every 25 s on average; for more, call this several times at once. Each seed uses about half of the
   * kinds. Half of the faults last longer than the session timeout; for servers, the longest one in the world counts.
   * Half of the faults on processes wait for a call of a service or a request to the servers, and strike its sender.
   */
  faults(options: FaultOptions): Promise<void>;
}

/** The methods of a service, as its callers see them. */
export type Remote<T> = {
  readonly [Name in keyof T as T[Name] extends (...args: never[]) => unknown ? Name : never]: T[Name] extends (
    ...args: infer Arguments
  ) => infer Result
    ? (...args: Arguments) => Promise<Awaited<Result>>
    : never;
};

export interface SimulatedProcessOptions {
  /** Added to its own copy of `process.env`. */
  readonly env?: Readonly<Record<string, string>> | undefined;
  /** Its `process.argv.slice(2)`. */
  readonly args?: readonly string[] | undefined;
  /** Start it again after an uncaught error. By default that fails the run. */
  readonly restartOnCrash?: boolean | undefined;
  /**
   * Its HTTP and TCP servers seem to listen, and get no connections. All processes may use the same port, and may look
   * up `localhost`. By default `listen` is refused.
   */
  readonly mayListen?: boolean | undefined;
}

/** Each method strikes at once, and resolves when the fault has healed. With `Infinity` it never heals. */
export interface SimulatedProcess {
  readonly name: string;
  /** `down`: it will be started again. `exited`: it has finished its work. */
  readonly state: 'running' | 'frozen' | 'down' | 'exited';
  /** The lines that it has printed, over all its starts. */
  readonly output: readonly string[];
  /** Stops it, as SIGSTOP or a long garbage collection does. Its clocks go on. */
  freeze(ms: number): Promise<void>;
  /** Blocks its network to the servers. It still reaches the services. */
  cutOff(ms: number): Promise<void>;
  /** Ends it as `kill -9` does, and starts it again after `downMs`: a second by default. */
  kill(downMs?: number): Promise<void>;
  /** Sends SIGTERM, and kills it if it still runs after 30 seconds. It starts again `downMs` after its end. */
  sigterm(downMs?: number): Promise<void>;
}

/**
 * - `freeze`: a process stops for a while, and its clocks go on.
 * - `kill`: a process ends at once.
 * - `sigterm`: a process gets SIGTERM, and is killed if it still runs after 30 s.
 * - `cutOff`: a process's network to the servers is blocked.
 * - `disconnect`: its connections are reset.
 * - `slowCall`: a call reaches its service late, perhaps after its caller has died.
 * - `serverCrash`: a server is killed, or loses its power.
 * - `serverSplit`: a server can't reach the others.
 */
export type FaultKind =
  'freeze' | 'kill' | 'sigterm' | 'cutOff' | 'disconnect' | 'slowCall' | 'serverCrash' | 'serverSplit';

export interface FaultOptions {
  /** Faults begin within this time. */
  readonly forMs: number;
  /** Default: all. */
  readonly kinds?: readonly FaultKind[] | undefined;
}
