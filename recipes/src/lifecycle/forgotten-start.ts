/**
 * Emits one process warning for each recipe that is used without `start()`. Such a recipe returns plausible but wrong
 * results, such as the seed or an empty list, and its waits never end.
 */
import type { Clock, Timer } from 'zookeeper-client-ts';
import { startOwnTimer, warnOfMistake } from 'zookeeper-client-ts/internal';
import type { RecipeState } from './recipe-state.ts';

const warned = new WeakSet<object>();

/** Call this from methods whose result needs a started recipe. */
export function warnUnlessStarted(recipe: { readonly path: string; readonly state: RecipeState }, name: string): void {
  if (recipe.state !== 'LATENT' || warned.has(recipe)) return;
  warned.add(recipe);
  warnOfMistake(
    `the ${name} of ${recipe.path} is used, and nobody has started it: before that it knows and does nothing`,
    warnUnlessStarted,
  );
}

const START_EXPECTED_MS = 5_000;

/** The delayed warning for calls that wait, because `start()` may follow shortly. */
export class ExpectedStart {
  readonly #clock: Clock;
  readonly #warn: () => void;
  readonly #isLatent: () => boolean;
  #timer: Timer | undefined;

  constructor(clock: Clock, recipe: { readonly path: string; readonly state: RecipeState }, name: string) {
    this.#clock = clock;
    this.#isLatent = () => recipe.state === 'LATENT';
    this.#warn = () => warnUnlessStarted(recipe, name);
  }

  /** Starts the timer of the warning. */
  expect(): void {
    if (this.#isLatent()) this.#timer ??= startOwnTimer(this.#clock, START_EXPECTED_MS, this.#warn);
  }

  /** Call this when the recipe starts or closes. */
  cancel(): void {
    this.#timer?.cancel();
  }
}
