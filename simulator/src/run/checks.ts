/** `always`, `sometimes` and `eventually`. Conditions run as the body's code, between the events of others. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { isPromise } from 'zookeeper-client-ts/internal';
import { checkFunction, checkMs, checkName } from '../arguments.ts';
import { describeThrown, type Failure } from './failure.ts';
import type { Scene } from './scene.ts';
import { toSeconds } from './story.ts';

/** `eventually` asks this often. */
const POLL_MS = 100;

export class Checks {
  /** Whether each condition of `sometimes` has held. */
  readonly reached = new Map<string, boolean>();
  readonly #scene: Scene;
  /** Each returns whether it is still needed. */
  readonly #watchers = new Set<() => boolean>();

  constructor(scene: Scene) {
    this.#scene = scene;
    scene.afterEvent = () => {
      if (this.#watchers.size > 0) scene.body.enter(this.#watch);
    };
  }

  always(name: string, condition: () => boolean): void {
    this.#follow(name, condition, (holds, cause) => {
      if (!holds) this.#scene.fail(toFailure(`not always true: ${name}`, name, cause));
      return holds;
    });
  }

  sometimes(name: string, condition: () => boolean): void {
    this.#follow(name, condition, (holds) => {
      if (holds) this.reached.set(name, true);
      return !holds;
    });
    if (!this.reached.has(name)) this.reached.set(name, false);
  }

  /** A condition that throws doesn't hold yet. If the time runs out the run ends, so the body can't catch that. */
  async eventually(name: string, condition: () => boolean | PromiseLike<boolean>, withinMs: number): Promise<void> {
    checkName(name);
    checkFunction('condition', condition);
    const scene = this.#scene;
    let isOver = false;
    let cause: unknown;
    scene.later(checkMs('withinMs', withinMs), () => {
      if (!isOver) scene.fail(toFailure(`not true within ${toSeconds(withinMs)}: ${name}`, name, cause));
    });
    for (;;) {
      try {
        isOver = Boolean(await condition());
        cause = undefined;
      } catch (thrown) {
        cause = thrown;
      }
      if (isOver) return;
      await scene.until((done) => scene.later(POLL_MS, done));
    }
  }

  #follow(name: string, condition: () => unknown, onResult: (holds: boolean, thrown?: unknown) => boolean): void {
    checkName(name);
    checkFunction('condition', condition);
    const isAsync = (result: unknown) => {
      if (!isPromise(result)) return false;
      result.then(undefined, () => undefined); // the mistake is reported instead
      const cause = new InvalidArgumentError('condition', `"${name}" returns a promise: only eventually can wait`);
      this.#scene.fail(toFailure('a check is wrong', name, cause));
      return true;
    };
    this.#watchers.add(() => {
      try {
        const result = condition();
        return !isAsync(result) && onResult(Boolean(result));
      } catch (thrown) {
        return onResult(false, thrown);
      }
    });
  }

  readonly #watch = (): void => {
    for (const watcher of this.#watchers) if (!watcher()) this.#watchers.delete(watcher);
  };
}

const toFailure = (text: string, name: string, cause: unknown): Failure => ({
  code: 'CHECK_FAILED',
  text: cause === undefined ? text : `${text} (${describeThrown(cause)})`,
  signature: name,
  cause,
});
