/**
 * The typed event emitter behind `ZooKeeper.on` and `CuratorFramework.on`. If a listener throws, the error is reported
 * and the other listeners still run.
 */
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { checkEventName, checkListener } from '../checks/option-checks.ts';
import { ListenerList } from '../collections/listener-list.ts';
import { type Origin, toFailureEntry } from '../telemetry/failure-line.ts';
import { debugLogger, type Logger, log } from '../telemetry/logger.ts';
import { publishCaught } from '../telemetry/story-channels.ts';
import { outsideLocks } from './async-scopes.ts';
import { type EventArgumentsOf, type EventName, Listenable, type ListenerOf, removable } from './listenable.ts';
import { endsNodeWait } from './node-waits.ts';

/** The event for which Node's `events.once` and `events.on` listen in place of `error`. */
const OWN_FAILURE = Symbol('own failure');

const defaultLogger = debugLogger('zookeeper:listener');

/** `on` for a source that no program gets. It spares each wait the record that only `off` needs. */
export let listenTo: <Events extends EventArgumentsOf<Events>, Name extends keyof Events>(
  source: EventSource<Events>,
  name: Name,
  listener: (...args: Events[Name]) => void,
) => () => void;

export class EventSource<Events extends EventArgumentsOf<Events>> extends Listenable<Events> {
  readonly #listeners = new Map<PropertyKey, ListenerList<Listener>>();
  readonly #logger: Logger | undefined;
  readonly #report: ((error: unknown) => void) | undefined;
  readonly #names: ReadonlySet<string> | undefined;

  static {
    listenTo = (source, name, listener) => source.#listen(name, listener);
  }

  /**
   * @param logger logs the errors of listeners; `DEBUG=zookeeper:listener` by default
   * @param report receives those errors instead, unless an `error` listener threw them
   * @param names all event names; a listener for any other name is refused
   */
  constructor(logger?: Logger, report?: (error: unknown) => void, names?: ReadonlySet<string>) {
    super();
    this.#logger = logger;
    this.#report = report;
    this.#names = names;
  }

  /**
   * Calls `listener` for each such event from now on. Returns a function that removes it; calling that twice is
   * harmless.
   */
  on<Name extends PropertyKey>(name: EventName<Events, Name>, listener: ListenerOf<Events, Name>): () => void {
    return removable(this, name, listener, this.#listen(name, listener));
  }

  #listen(name: PropertyKey, listener: unknown): () => void {
    checkListener(listener);
    // Node's `events.once` and `events.on` listen for `error` on whatever they are given.
    if (this.#names !== undefined && name !== 'error') checkEventName(name, this.#names);
    const event = endsNodeWait(name, listener) ? OWN_FAILURE : name;
    const listeners = this.#listeners.get(event) ?? new ListenerList<Listener>();
    this.#listeners.set(event, listeners);
    const entry = listeners.add(listener as Listener);
    return () => void entry.remove();
  }

  /** Whether anybody listens. */
  has(name: keyof Events): boolean {
    return this.#listeners.get(name)?.isEmpty === false;
  }

  /**
   * Calls the current listeners in the order in which they were added. Skips any that are removed before their turn.
   */
  emit<Name extends keyof Events>(name: Name, ...args: Events[Name]): void {
    void this.emitAndWait(name, ...args);
  }

  /** Like {@link emit}, but resolves when all async listeners have finished. */
  async emitAndWait<Name extends keyof Events>(name: Name, ...args: Events[Name]): Promise<void> {
    const listeners = this.#listeners.get(name);
    if (listeners === undefined) return;
    const hearing = { report: (error: unknown) => this.onListenerError(error, String(name), args) };
    const working: Promise<void>[] = [];
    for (const listener of listeners) {
      const result = callListener(hearing, listener, ...args);
      if (result !== undefined) working.push(result);
    }
    await Promise.all(working);
  }

  /** @internal Rejects Node's waits for any event. It is for a failure of the source's own work, and not of a program's. */
  failWaits(error: unknown): void {
    for (const listener of this.#listeners.get(OWN_FAILURE) ?? []) listener(error);
  }

  /** @internal Receives what a listener has thrown, with the event that it was called for. */
  protected onListenerError(error: unknown, event: string, _args: readonly unknown[]): void {
    if (this.#report === undefined || event === 'error') logFailure(this.#logger, error, listenerOf(event));
    else this.#report(error);
  }
}

shareClasses({ EventSource });

/** The events of a client or a session, which reports what any of their listeners throws. */
export class ClientEvents<Events extends EventArgumentsOf<Events>> extends EventSource<Events> {
  readonly #report: (error: unknown, origin: Origin) => void;

  constructor(report: (error: unknown, origin: Origin) => void, names: ReadonlySet<string>) {
    super(undefined, undefined, names);
    this.#report = report;
  }

  protected override onListenerError(error: unknown, event: string): void {
    this.#report(error, listenerOf(event));
  }
}

/** The signatures of `on` and `emit` ensure that the arguments match the event. */
type Listener = (...args: readonly unknown[]) => void;

/** The destination for errors that listeners throw. */
export interface Hearing {
  /** By default they go to the standard error output. @param args what the listener was called with */
  readonly report?: ((error: unknown, args: readonly unknown[]) => void) | undefined;
}

/** Names a listener of a client or a session. */
export const listenerOf = (event: string): Origin => ({ line: `event ${event}: a listener threw`, event });

/** For a failure that no `error` listener may receive. */
export function logFailure(logger: Logger | undefined, error: unknown, origin: Origin): void {
  publishCaught(error, origin);
  const { line, ...fields } = toFailureEntry(error, origin, 'full');
  log(logger ?? defaultLogger, 'error', line, fields);
}

/**
 * Calls a user function, outside the locks and the span of whoever caused the event. Its error or rejection is reported
 * and does not propagate.
 * @returns for an async function, a promise that resolves when it has finished
 */
export function callListener<Args extends readonly unknown[]>(
  { report = (error) => logFailure(undefined, error, { line: 'a listener threw' }) }: Hearing,
  listener: (...args: Args) => void,
  ...args: Args
): Promise<void> | undefined {
  try {
    const result: unknown = outsideLocks(() => listener(...args));
    if (!isPromise(result)) return undefined;
    return Promise.resolve(result).then(
      () => undefined,
      (error: unknown) => report(error, args),
    );
  } catch (error) {
    report(error, args);
    return undefined;
  }
}

/** Also accepts the promises of other libraries. */
export const isPromise = (value: unknown): value is PromiseLike<unknown> =>
  typeof value === 'object' && value !== null && 'then' in value && typeof value.then === 'function';
