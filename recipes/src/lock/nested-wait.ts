/**
 * A call that waits for a lock in the async context of that lock's holder. It may be unrelated work, which a limiter or a
 * timer has started there, so it waits for its turn. But the holder may be awaiting it, so that wait has an end.
 */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { onAbort, startLimit } from 'zookeeper-client-ts/internal';
import type { AcquireTimeoutError } from '../call/acquire-timeout.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import type { OwnedZnode } from '../ownership/owned-znode.ts';

const NESTED_WAIT_MS = 30_000;

const REMEDY =
  "The call came from inside the holder's callback. To re-enter the lock, pass the holder's handle as { owner }; a " +
  'reader must release before it writes. If the holder does not await the call, give the lock { reentrant: false }';

export interface NestedWait {
  readonly client: CuratorFramework;
  readonly path: string;
  /** The holder's. Even after a loss, it blocks the call until it is given up. */
  readonly znode: OwnedZnode;
}

/** Runs `wait` with a signal that also fires if the holder still has its znode after {@link NESTED_WAIT_MS}. */
export async function waitNested<T>(
  { client, path, znode }: NestedWait,
  signal: AbortSignal,
  wait: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  signal.throwIfAborted();
  const controller = new AbortController();
  // Its stack shows the call, which that of a timer would not.
  const error = new RecipeStateError(`${path} is still held after ${NESTED_WAIT_MS / 1_000} s. ${REMEDY}`, { path });
  const stopListening = onAbort(signal, () => controller.abort(signal.reason));
  const timer = startLimit(client.clock, NESTED_WAIT_MS, () => {
    if (!znode.isGivenUp) controller.abort(error);
  });
  try {
    return await wait(controller.signal);
  } finally {
    timer.cancel();
    stopListening();
  }
}

/** Rethrows the error of a nested call. If the call's own limit has ended it, the message gets the remedy. */
export function explainTimeout({ znode }: NestedWait, error: unknown): never {
  if (hasCode<AcquireTimeoutError>(error, 'ACQUIRE_TIMEOUT') && !znode.isGivenUp) error.message += `. ${REMEDY}`;
  throw error;
}
