/** How a recipe reports the failures that no caller receives. */

import { type CuratorFramework, hasCode, type LogEntry, type LogFields } from 'zookeeper-client-ts';
import {
  type EventArgumentsOf,
  EventSource,
  type Habits,
  internalsOf,
  publishCaught,
  toFailureEntry,
  withHabits,
} from 'zookeeper-client-ts/internal';

/** Event name → the arguments of its listeners, for recipes that report background errors. */
export interface ErrorEvents {
  readonly error: readonly [error: unknown];
}

/** A recipe, as log lines name it. */
export type RecipeName = { readonly recipe: string; readonly path: string };

/** What has become of a call of the program's code, or of an item: `takeLeadership threw`. */
export type Incident = LogFields & {
  readonly what: string;
  readonly item?: string | undefined;
  readonly attempt?: number | undefined;
};

/** `LeaderSelector /master, attempt 2: takeLeadership threw`. A text about an item names the path itself. */
export function toEntry({ recipe, path }: RecipeName, { what, ...fields }: Incident): LogEntry {
  const { item, event, znode, attempt } = fields;
  const parts = [
    item === undefined ? `${recipe} ${path}` : recipe,
    event && `event ${event}${znode === undefined ? '' : ` of ${znode}`}`,
    attempt && `attempt ${attempt}`,
  ];
  return { line: `${parts.filter(Boolean).join(', ')}: ${what}`, recipe, path, ...fields };
}

type AnyErrorEvents = { readonly error: readonly [error: unknown, ...context: unknown[]] };
type ContextOf<Events extends AnyErrorEvents> = Events['error'] extends readonly [unknown, ...infer Rest] ? Rest : [];

/** The events of a recipe. It reports what their listeners throw. */
export class RecipeEvents<Events extends AnyErrorEvents & EventArgumentsOf<Events>> extends EventSource<Events> {
  readonly name: RecipeName;
  readonly #client: CuratorFramework;

  /** @param events the recipe's events besides `error`: a listener for any other name is refused */
  constructor(client: CuratorFramework, name: RecipeName, events: readonly string[] = [], habits?: Habits) {
    super(undefined, undefined, withHabits(new Set([...events, 'error']), habits));
    this.name = name;
    this.#client = client;
  }

  /**
   * Reports an error to the recipe's `error` listeners, or to the client if there are none. It never becomes an
   * unhandled rejection. Errors caused by closing the client are ignored.
   * @param incident undefined if the recipe's own work has failed
   */
  report(error: unknown, incident?: Incident, ...context: ContextOf<Events> | []): void {
    const client = this.#client;
    if (client.lifecycle === 'STOPPED' && hasCode(error, 'CLIENT_CLOSED')) return;
    const origin = incident === undefined ? this.name : toEntry(this.name, incident);
    if (incident === undefined) this.failWaits(error);
    if (!this.has('error')) return internalsOf(client).reportError(error, origin);
    publishCaught(error, origin);
    if (incident !== undefined) internalsOf(client).log('warn', () => toFailureEntry(error, origin, 'heard'));
    // `ContextOf` is the rest of these arguments.
    (this as EventSource<AnyErrorEvents>).emit('error', error, ...context);
  }

  protected override onListenerError(error: unknown, event: string, args: readonly unknown[]): void {
    const what = 'a listener threw';
    if (event !== 'error') return this.report(error, { what, event, znode: znodeAmong(args) });
    // Another `error` event might never end.
    const origin = toEntry(this.name, { what, event });
    publishCaught(error, origin);
    internalsOf(this.#client).log('error', () => toFailureEntry(error, origin, 'full'));
  }
}

/** Most events are about a znode: a cache's entry, a watch's event, or an ownership. */
const znodeAmong = (args: readonly unknown[]): string | undefined =>
  args.map((each): unknown => Object(each).path).find((path) => typeof path === 'string');

/**
 * For calls whose failure is an `error` event as well: a caller that does not await them gets no unhandled rejection.
 */
export function mayBeIgnored<T>(result: Promise<T>): Promise<T> {
  result.catch(() => undefined);
  return result;
}
