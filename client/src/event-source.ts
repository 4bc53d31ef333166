/**
 * A typed emitter: what `on` of `ZooKeeper` and of `CuratorFramework` stand on. Listeners belong to the user: one that throws
 * is logged (by default to `DEBUG=zookeeper:listener`), and the others still run.
 */
import { shareClasses } from 'zookeeper-protocol-ts';
import { InvalidArgumentError } from './errors.ts';
import { debugLogger, describeError, type Logger } from './logger.ts';
import { checkEventName } from './usage-warnings.ts';

const defaultLogger = debugLogger('zookeeper:listener');

/** Event name → the arguments of its listeners. */
export type EventArguments = Record<string, readonly unknown[]>;

export class EventSource<Events extends EventArguments> {
  readonly #registrations = new Map<keyof Events, Set<Registration>>();
  readonly #logger: Logger | undefined;
  readonly #report: ((error: unknown) => void) | undefined;
  readonly #names: ReadonlySet<string> | undefined;

  /**
   * @param logger hears of listeners that throw; `DEBUG=zookeeper:listener` by default
   * @param report hears of them instead, except of those of `error`
   * @param names of all events there are: a listener for another one is a mistake, of which the program is warned
   */
  constructor(logger?: Logger, report?: (error: unknown) => void, names?: ReadonlySet<string>) {
    this.#logger = logger;
    this.#report = report;
    this.#names = names;
  }

  /** Calls `listener` for each such event from now on. Returns what removes it; calling that twice is harmless. */
  on<Name extends keyof Events>(name: Name, listener: (...args: Events[Name]) => void): () => void {
    if (typeof listener !== 'function') throw new InvalidArgumentError('listener', 'not a function');
    if (this.#names !== undefined) checkEventName(name, this.#names, this.on);
    const registration: Registration = { listener: listener as Registration['listener'] };
    const registrations = this.#registrations.get(name) ?? new Set();
    this.#registrations.set(name, registrations.add(registration));
    return () => void registrations.delete(registration);
  }

  /** Whether anybody listens. */
  has(name: keyof Events): boolean {
    return (this.#registrations.get(name)?.size ?? 0) > 0;
  }

  /**
   * Calls the listeners in the order in which they were added: those that are there now, except the ones that are removed
   * before it is their turn.
   */
  emit<Name extends keyof Events>(name: Name, ...args: Events[Name]): void {
    void this.emitAndWait(name, ...args);
  }

  /** {@link emit}. Resolves when those that are async have done what they have to do. */
  async emitAndWait<Name extends keyof Events>(name: Name, ...args: Events[Name]): Promise<void> {
    const registrations = this.#registrations.get(name);
    if (registrations === undefined) return;
    const report = name === 'error' ? undefined : this.#report;
    const working: Promise<void>[] = [];
    for (const registration of [...registrations]) {
      if (!registrations.has(registration)) continue;
      const result = callListener({ logger: this.#logger, report }, registration.listener, ...args);
      if (result !== undefined) working.push(result);
    }
    await Promise.all(working);
  }
}

shareClasses({ EventSource });

/** One call of `on`: the same function added twice is two of them. */
interface Registration {
  // What the key `name` holds takes the arguments of `name`: `on` and `emit` see to that.
  readonly listener: (...args: readonly unknown[]) => void;
}

/** Who hears of a listener that throws. */
export interface Hearing {
  readonly logger?: Logger | undefined;
  readonly report?: ((error: unknown) => void) | undefined;
}

/**
 * Calls a function of the user's. Whatever it throws, or rejects with if it is async, is reported and goes no further.
 * @returns what resolves when it is done, if it is async
 */
export function callListener<Args extends readonly unknown[]>(
  { logger = defaultLogger, report }: Hearing,
  listener: (...args: Args) => void,
  ...args: Args
): Promise<void> | undefined {
  const tell = (what: string, error: unknown): void => {
    if (report === undefined) logger.error(`a listener ${what}: ${describeError(error, { stack: true })}`);
    else report(error);
  };
  try {
    const result: unknown = listener(...args);
    if (!isPromise(result)) return undefined;
    return Promise.resolve(result).then(
      () => undefined,
      (error: unknown) => tell('rejected', error),
    );
  } catch (error) {
    tell('threw', error);
    return undefined;
  }
}

/** Also that of another library. */
const isPromise = (value: unknown): value is PromiseLike<unknown> =>
  typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function';
