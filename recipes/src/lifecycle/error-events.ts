import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { type EventArgumentsOf, EventSource } from 'zookeeper-client-ts/internal';

/** Event name → the arguments of its listeners, for recipes that report background errors. */
export interface ErrorEvents {
  readonly error: readonly [error: unknown];
}

/**
 * Reports a callback's error or a background error to the recipe's `error` listeners, or to the client's if there are
 * none. It never becomes an unhandled rejection. Errors caused by closing the client are ignored.
 */
export function emitError(events: EventSource<ErrorEvents>, client: CuratorFramework, error: unknown): void {
  if (client.lifecycle === 'STOPPED' && hasCode(error, 'CLIENT_CLOSED')) return;
  if (events.has('error')) events.emit('error', error);
  else client.reportError(error);
}

/**
 * The events of a recipe. {@link emitError} reports what their listeners throw.
 * @param names the recipe's events besides `error`: a listener for any other name causes a warning
 */
export function eventsOf<Events extends ErrorEvents & EventArgumentsOf<Events>>(
  client: CuratorFramework,
  names?: readonly string[],
): EventSource<Events> {
  const events = new EventSource<Events>(
    undefined,
    (error) => emitError(events, client, error),
    names && new Set([...names, 'error']),
  );
  return events;
}

/**
 * For calls whose failure is an `error` event as well: a caller that does not await them gets no unhandled rejection.
 */
export function mayBeIgnored<T>(result: Promise<T>): Promise<T> {
  result.catch(() => undefined);
  return result;
}
