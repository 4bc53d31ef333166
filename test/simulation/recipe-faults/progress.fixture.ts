/**
 * The check of progress: what programs want does not stay undone, unless a fault excuses the wait. It judges by what the
 * programs see, and reads no znode.
 */
import type { RecipeWorld } from './recipe-world.fixture.ts';

export interface ProgressRules {
  /** The check, and what is wrong with the names. */
  readonly complaint: string;
  /** The locks or keys that somebody wants at this moment, and that nobody has. */
  readonly stalled: () => Iterable<string>;
  /** How long a name may be stalled. */
  readonly withinMs: number;
  /** So many names may be stalled for longer, and a crash excuses no more. Default: it excuses all until its session ends. */
  readonly crashCost?: number;
}

/** How often it looks within the allowed time. */
const LOOKS = 10;

export class Progress {
  readonly #run: RecipeWorld;
  readonly #rules: ProgressRules;
  /** For each stalled name, how many looks in a row have found it so. */
  #looks = new Map<string, number>();

  constructor(run: RecipeWorld, rules: ProgressRules) {
    this.#run = run;
    this.#rules = rules;
    this.#lookLater();
  }

  /** Somebody has got it, perhaps only between two looks. */
  served(name: string): void {
    if (this.#looks.delete(name)) this.#run.mark('served in time');
  }

  #lookLater(): void {
    const { world } = this.#run;
    world.at(world.nowMs + this.#rules.withinMs / LOOKS, () => this.#look());
  }

  #look(): void {
    const { complaint, stalled, withinMs, crashCost } = this.#rules;
    const isExcused = this.#run.isRecovering || (crashCost === undefined && this.#run.hasAbandonedSession);
    const names = isExcused ? [] : [...stalled()];
    this.#looks = new Map(names.map((name) => [name, (this.#looks.get(name) ?? 0) + 1]));
    const late = [...this.#looks].filter(([, looks]) => looks > LOOKS).map(([name]) => name);
    if (late.length > (crashCost ?? 0)) this.#run.violation(`${complaint} for ${withinMs} ms: ${late.join(', ')}`);
    this.#lookLater();
  }
}
