/** Refuses the use of a recipe without `start()`. It would return the seed or an empty list, and its waits would never end. */
import type { Clock, Timer } from 'zookeeper-client-ts';
import { startOwnTimer } from 'zookeeper-client-ts/internal';
import { type RecipeState, RecipeStateError } from './recipe-state.ts';

interface Recipe {
  readonly path: string;
  readonly state: RecipeState;
}

/** Call this from methods whose result needs a started recipe. @throws RecipeStateError */
export function checkStarted(recipe: Recipe, name: string): void {
  if (recipe.state === 'LATENT') throw toError(recipe, name);
}

const toError = ({ path }: Recipe, name: string): RecipeStateError =>
  new RecipeStateError(`the ${name} of ${path} is used, and nobody has started it: call start() first`, { path });

const START_EXPECTED_MS = 5_000;

/** For waits and listeners, which `start()` may follow shortly. */
export class ExpectedStart {
  readonly #clock: Clock;
  readonly #recipe: Recipe;
  readonly #name: string;
  readonly #onMissing: (error: RecipeStateError) => void;
  #timer: Timer | undefined;

  /** @param onMissing rejects the waits, or reports the error if there are only listeners */
  constructor(clock: Clock, recipe: Recipe, name: string, onMissing: (error: RecipeStateError) => void) {
    this.#clock = clock;
    this.#recipe = recipe;
    this.#name = name;
    this.#onMissing = onMissing;
  }

  /** Calls `onMissing` unless the recipe starts or closes within five seconds. */
  expect(): void {
    if (this.#recipe.state !== 'LATENT') return;
    this.#timer ??= startOwnTimer(this.#clock, START_EXPECTED_MS, () => {
      this.#timer = undefined;
      this.#onMissing(toError(this.#recipe, this.#name));
    });
  }

  /** Call this when the recipe starts or closes. */
  cancel(): void {
    this.#timer?.cancel();
  }
}
