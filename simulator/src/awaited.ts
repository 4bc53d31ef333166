/** Notices a call of `simulate` that its test does not wait for. vitest and jest would end the test, and call it passed. */
import { framesAbove } from './guest/call-stack.ts';
import { SimulationError } from './simulation-error.ts';
import { failAtTestEnd } from './test-runner.ts';

/** `await` calls the `then` of a subclass, and skips that of a plain promise. */
class WatchedPromise<T> extends Promise<T> {
  onAwaited: (() => void) | undefined;

  static override get [Symbol.species](): PromiseConstructor {
    return Promise;
  }

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<Value = T, Other = never>(
    onFulfilled?: ((value: T) => Value | PromiseLike<Value>) | null,
    onRejected?: ((reason: unknown) => Other | PromiseLike<Other>) | null,
  ): Promise<Value | Other> {
    this.onAwaited?.();
    return super.then(onFulfilled, onRejected);
  }
}

export function mustBeAwaited(simulation: Promise<void>): Promise<void> {
  const problem = 'the test has ended before its simulation: write `await simulate(…)`, or return its promise';
  const takeBack = failAtTestEnd(new SimulationError('REFUSED', problem), framesAbove(mustBeAwaited));
  const watched = new WatchedPromise<void>((resolve) => resolve(simulation.then(takeBack)));
  watched.onAwaited = takeBack;
  return watched;
}
