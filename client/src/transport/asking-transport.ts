/**
 * Asks a program's function for secrets before each connection opens. No server hears from the client until it has them.
 *
 * What must always hold: a function that fails or hangs costs one attempt to connect, and never the session. An answer
 * that comes too late for its attempt serves the next one, so a slow function still gets its turn.
 */

import { messageOf } from '../errors/failure.ts';
import { outsideLocks } from '../events/async-scopes.ts';
import { type Connection, INNERMOST, type Transport } from '../session/ports.ts';

/**
 * A value, or a function that is asked for it before each connection.
 * @inline
 */
export type Renewable<T> = T | (() => T | PromiseLike<T>);

interface Asking<T> {
  /** The name of the option, for messages. */
  readonly option: string;
  /** Calls the program's function, and checks its result. */
  ask(): Promise<T>;
  connect(answer: T, ...args: Parameters<Transport['connect']>): Connection;
  toFailure?(cause: unknown): Error;
}

/** Like `transport`, but each connection begins with `ask`. */
export function askingTransport<T>(transport: Transport, { option, ask, connect, toFailure }: Asking<T>): Transport {
  const waiting = new Set<(answer: T) => void>();
  /** An answer for which no connection has waited. */
  let spare: { readonly answer: T } | undefined;
  let openedCount = 0;
  const what = `the function of the option ${option}`;
  const { resolve } = transport;
  return {
    ...(resolve && { resolve: resolve.bind(transport) }),
    connect(address, handler, name) {
      let inner: Connection | undefined;
      const fail = (cause: unknown): void =>
        handler.onClose(toFailure?.(cause) ?? new Error(`${what} failed: ${messageOf(cause)}`, { cause }));
      const open = (answer: T): void => {
        if (!waiting.delete(open)) return;
        openedCount++;
        spare = undefined;
        try {
          inner = connect(answer, address, handler, name);
        } catch (cause) {
          fail(cause);
        }
      };
      waiting.add(open);
      const openedBefore = openedCount;
      // Later, because the session is in the middle of a change, and the function may use the client.
      Promise.resolve()
        .then(() => (spare === undefined ? outsideLocks(ask) : spare.answer))
        .then(
          (answer) => {
            // After a newer answer has been used, this one would wait for the next outage, and be old by then.
            if (openedCount === openedBefore) spare = { answer };
            for (const each of [...waiting]) each(answer);
          },
          (cause) => waiting.delete(open) && fail(cause),
        );
      return {
        get [INNERMOST]() {
          return inner?.[INNERMOST] ?? inner;
        },
        get waitsFor() {
          return inner === undefined ? what : inner.waitsFor;
        },
        write: (bytes) => inner?.write(bytes),
        pause: () => inner?.pause?.(),
        resume: () => inner?.resume?.(),
        close: () => {
          waiting.delete(open);
          inner?.close();
        },
      };
    },
  };
}
