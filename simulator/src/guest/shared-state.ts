/**
 * What all copies of the simulator in one thread share. jest loads a copy for each test file, and all of them wrap the
 * same modules of Node.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { realProcess } from '../machine/real-process.ts';

interface SharedState {
  /** The guest that the running code belongs to. */
  readonly guests: AsyncLocalStorage<unknown>;
  /** The function behind each wrapper. */
  readonly originals: WeakMap<object, unknown>;
  /** Settles when the latest call of `simulate` has ended. */
  latestSimulation: PromiseLike<unknown> | undefined;
}

const KEY = Symbol.for('curator-ts.simulator');
const holder: { [KEY]?: SharedState } = realProcess as object;
holder[KEY] ??= { guests: new AsyncLocalStorage(), originals: new WeakMap(), latestSimulation: undefined };

export const shared = holder[KEY];
