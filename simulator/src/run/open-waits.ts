/**
 * The calls of the world that are still open when the body returns.
 *
 * - If the body has waited for nothing since such a call, it lacks an `await`, and the run fails.
 * - Otherwise the call runs in the background. Faults end with the run. For any other call the run goes on, so that no
 *   condition stays unchecked. A check may stand behind either, so a notice names the call.
 */
import { framesAbove } from '../guest/call-stack.ts';
import { type Failure, placeOfError } from './failure.ts';
import type { Scene } from './scene.ts';

interface Wait {
  readonly call: string;
  /** Its stack names the line of the call. */
  readonly site: Error;
  readonly startedAtMs: number;
  /** The run's progress at the call. */
  readonly progress: number;
  /** The test has said that it may end first. */
  isInRace: boolean;
}

/** What an open call is after the body's end. The run waits for one that is `pending`, and ends one that is `cutShort`. */
type Standing = 'inRace' | 'forgotten' | 'pending' | 'cutShort';

/** Sees `Promise.race` and `Promise.any`, which call `then` at once. */
class WaitPromise<T> extends Promise<T> {
  wait: Wait | undefined;

  // biome-ignore lint/suspicious/noThenProperty: it is a promise
  override then<Value = T, Other = never>(
    onFulfilled?: ((value: T) => Value | PromiseLike<Value>) | null,
    onRejected?: ((reason: unknown) => Other | PromiseLike<Other>) | null,
  ): Promise<Value | Other> {
    const [caller = ''] = framesAbove(WaitPromise.prototype.then);
    if (this.wait !== undefined && /\b(race|any) \(<anonymous>\)/.test(caller)) this.wait.isInRace = true;
    return super.then(onFulfilled, onRejected);
  }
}
// Otherwise those two would wrap it in a promise of their own, and call `then` later.
WaitPromise.prototype.constructor = Promise;

export class OpenWaits {
  readonly #scene: Scene;
  readonly #open = new Set<Wait>();
  #settledCount = 0;
  /** Present once the body has returned. */
  #return: { readonly progress: number; readonly hasBackground: boolean; readonly lastMs: number } | undefined;

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** @param call as the test has written it */
  follow<T>(call: string, result: Promise<T>): Promise<T> {
    const startedAtMs = this.#scene.world.nowMs;
    const wait = { call, site: new Error(), startedAtMs, progress: this.#progress, isInRace: false };
    const onSettled = () => {
      this.#open.delete(wait);
      this.#settledCount++;
    };
    this.#open.add(wait);
    const followed = new WaitPromise<T>((resolve, reject) => {
      result.finally(onSettled).then(resolve, reject);
    });
    followed.wait = wait;
    return followed;
  }

  /** The body has returned. @param lastMs the run waits for no call that starts later: a loop may start them for ever */
  onReturn(lastMs: number): void {
    const progress = this.#progress;
    const background = [...this.#open].filter((wait) => !wait.isInRace && wait.progress < progress);
    this.#return = { progress, hasBackground: background.length > 0, lastMs };
    for (const { call, site } of background) {
      const place = placeOfError(site);
      const left = `${call} was left running${place === undefined ? '' : ` at ${place}`}`;
      const remedy = call.startsWith('world.faults') ? 'Await it, or pass it to Promise.race.' : 'Await it.';
      this.#scene.doubts.add(`${left}, so code that waits for it may not have run. ${remedy}`);
    }
  }

  /** Whether the run must go on for a call in the background. */
  get isPending(): boolean {
    return this.#waitsThatAre('pending').length > 0;
  }

  /** The run has ended without a failure. */
  onEnd(): void {
    const scene = this.#scene;
    for (const wait of [...this.#waitsThatAre('forgotten'), ...this.#waitsThatAre('pending')])
      scene.fail({ code: 'CHECK_FAILED', text: toAdvice(wait), signature: `open ${placeOfError(wait.site)}` });
    for (const { call } of this.#waitsThatAre('inRace')) {
      if (call.startsWith('world.eventually'))
        scene.doubts.add(`${call} has lost its race, so its condition was never seen to hold.`);
    }
  }

  /** Adds why the run went on, if it has failed after the body's end. */
  explain(failure: Failure): Failure {
    const [wait] = this.#waitsThatAre('pending');
    return wait === undefined ? failure : { ...failure, text: `${failure.text}\n  ${toAdvice(wait)}` };
  }

  /** Rises while the body waits. A condition that holds at once takes no event, so calls count too. */
  get #progress(): number {
    return this.#scene.eventCount + this.#settledCount;
  }

  #waitsThatAre(standing: Standing): Wait[] {
    return [...this.#open].filter((wait) => this.#standingOf(wait) === standing);
  }

  #standingOf({ call, startedAtMs, progress, isInRace }: Wait): Standing | undefined {
    const end = this.#return;
    if (end === undefined) return undefined;
    if (isInRace) return 'inRace';
    // A call after the body's end may follow one in the background.
    if (progress === end.progress || !end.hasBackground) return 'forgotten';
    const isLate = progress > end.progress && startedAtMs >= end.lastMs;
    return isLate || call.startsWith('world.faults') ? 'cutShort' : 'pending';
  }
}

function toAdvice({ call, site }: Wait): string {
  const place = placeOfError(site);
  const text = `the test ends while ${call} still waits. Put await before it, and before each function that calls it.`;
  return place === undefined ? text : `${text}\n  at ${place}`;
}
