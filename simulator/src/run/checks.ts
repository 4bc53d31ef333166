/** `always`, `sometimes` and `eventually`. Conditions run as the body's code, between the events of others. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { isPromise } from 'zookeeper-client-ts/internal';
import { checkFunction, checkMs, checkName } from '../arguments.ts';
import { describeThrown, type Failure } from './failure.ts';
import type { Scene } from './scene.ts';
import { toSeconds } from './story.ts';

/** `eventually` asks this often. */
const POLL_MS = 100;

/** What a condition has said. */
interface Answer {
  readonly holds: boolean;
  /** It has returned nothing, as one does that only asserts. */
  readonly isMissing?: boolean;
  /** What it has thrown. */
  readonly cause?: unknown;
}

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
    const doubt = `"${name}" was checked only once, at the end. Call world.always before the test waits.`;
    let count = 0;
    this.#follow(name, condition, (answer) => {
      if (!answer.holds) this.#scene.fail(toFailure(`not always true: ${name}`, name, answer));
      if (++count === 1) this.#scene.doubts.add(doubt);
      else if (count === 2) this.#scene.doubts.delete(doubt);
      return answer.holds;
    });
  }

  sometimes(name: string, condition: () => boolean): void {
    this.#follow(name, condition, ({ holds, cause }) => {
      this.#scene.failIfAssertion(cause, `the condition "${name}"`);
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
    let answer: Answer = { holds: false };
    scene.later(checkMs('withinMs', withinMs), () => {
      if (!answer.holds) scene.fail(toFailure(`not true within ${toSeconds(withinMs)}: ${name}`, name, answer));
    });
    for (;;) {
      scene.askingCount++;
      try {
        answer = this.#toAnswer(name, await condition());
      } catch (cause) {
        answer = { holds: false, cause };
      }
      scene.askingCount--;
      if (answer.holds) return;
      await scene.until((done) => scene.later(POLL_MS, done));
    }
  }

  #follow(name: string, condition: () => unknown, onResult: (answer: Answer) => boolean): void {
    checkName(name);
    checkFunction('condition', condition);
    const isAsync = (result: unknown) => {
      if (!isPromise(result)) return false;
      result.then(undefined, () => undefined); // the mistake is reported instead
      const cause = new InvalidArgumentError('condition', `"${name}" returns a promise: only eventually can wait`);
      this.#scene.fail(toFailure('a check is wrong', name, { cause }));
      return true;
    };
    this.#watchers.add(() => {
      try {
        const result = condition();
        return !isAsync(result) && onResult(this.#toAnswer(name, result));
      } catch (cause) {
        return onResult({ holds: false, cause });
      }
    });
  }

  /** Any value counts as JavaScript counts it, so `() => rows.length` works. */
  #toAnswer(name: string, result: unknown): Answer {
    const mistake = toMistake(result);
    if (mistake !== undefined) {
      this.#scene.doubts.add(`"${name}" returns ${mistake}, which counts as true. Return true or false.`);
    }
    return { holds: Boolean(result), isMissing: result === undefined };
  }

  readonly #watch = (): void => {
    for (const watcher of this.#watchers) if (!watcher()) this.#watchers.delete(watcher);
  };
}

/** Names a true value that was probably meant to be false: `filter` for `some`, `map` for `every`, or a missing call. */
function toMistake(result: unknown): string | undefined {
  if (typeof result === 'function') return 'a function';
  if (!Array.isArray(result)) return undefined;
  if (result.length === 0) return 'an empty list';
  return result.some((item) => item === false || isPromise(item)) ? 'a list with false or a promise in it' : undefined;
}

function toFailure(text: string, name: string, { cause, isMissing }: Omit<Answer, 'holds'>): Failure {
  const hint = isMissing ? ' (it returns undefined, which counts as false)' : '';
  return {
    code: 'CHECK_FAILED',
    text: `${text}${cause === undefined ? hint : ` (${describeThrown(cause)})`}`,
    signature: name,
    cause,
  };
}
