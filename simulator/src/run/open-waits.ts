/** The calls of the world that a body must wait for. One that is open at the end has not checked, or struck, what it should. */
import { framesAbove } from '../guest/call-stack.ts';
import { placeOfError } from './failure.ts';
import type { Scene } from './scene.ts';

interface Wait {
  readonly call: string;
  /** Its stack names the line of the call. */
  readonly site: Error;
  /** The test has said that it may end first. */
  isInRace: boolean;
}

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

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** @param call as the test has written it */
  follow<T>(call: string, result: Promise<T>): Promise<T> {
    const wait = { call, site: new Error(), isInRace: false };
    this.#open.add(wait);
    const followed = new WaitPromise<T>((resolve, reject) => {
      result.finally(() => this.#open.delete(wait)).then(resolve, reject);
    });
    followed.wait = wait;
    return followed;
  }

  /** The body has ended. */
  onEnd(): void {
    for (const { call, site, isInRace } of this.#open) {
      if (!isInRace) {
        const place = placeOfError(site);
        const text = `the test ends while ${call} still waits. Put await before it, and before each function that calls it.`;
        this.#scene.fail({
          code: 'CHECK_FAILED',
          text: place === undefined ? text : `${text}\n  at ${place}`,
          signature: `open ${place}`,
        });
      } else if (call.startsWith('world.eventually')) {
        this.#scene.doubts.add(`${call} has lost its race, so its condition was never seen to hold.`);
      }
    }
  }
}
