/** A table of our medians beside Apache ZooKeeper's, which shows whether each goal is met. */
import type { Make } from './servers.ts';

/** One row of the table. */
export interface Goal {
  readonly name: string;
  readonly unit: string;
  /** Met by our median, given theirs (NaN where Apache ZooKeeper is not installed). */
  readonly isMet: (ours: number, theirs: number) => boolean;
  readonly goal: string;
}

export const timesTheirs = (factor: number) => ({
  isMet: (ours: number, theirs: number) => ours >= factor * theirs,
  goal: `${factor} times theirs`,
});
export const partOfTheirs = (part: number) => ({
  isMet: (ours: number, theirs: number) => ours <= part * theirs,
  goal: part === 1 ? 'not more than theirs' : `theirs / ours at least ${text(1 / part)}`,
});
export const atMost = (limit: number) => ({ isMet: (ours: number) => ours <= limit, goal: `at most ${limit}` });
export const atLeast = (limit: number) => ({ isMet: (ours: number) => ours >= limit, goal: `at least ${limit}` });

export const NO_GOAL = { isMet: () => true, goal: '' };

export class GoalTable {
  readonly #rows = new Map<string, { readonly goal: Goal; readonly values: Record<Make, number[]> }>();

  add(make: Make, value: number, goal: Goal): void {
    const row = this.#rows.get(goal.name) ?? { goal, values: { ours: [], baseline: [], 'Apache ZooKeeper': [] } };
    this.#rows.set(goal.name, row);
    row.values[make].push(value);
  }

  /** The head of the table. */
  printHead(): void {
    const cells = ['measure, median', 'ours', 'Apache ZooKeeper', 'ours / theirs', 'goal', 'met', 'highest / lowest'];
    if (process.env.BASELINE) cells.push('baseline');
    console.log(`| ${cells.join(' | ')} |\n${'| --- '.repeat(cells.length)}|`);
  }

  /** Prints the rows added since the last call. */
  printRows(): void {
    for (const { goal, values } of this.#rows.values()) {
      const [ours, theirs] = [median(values.ours), median(values['Apache ZooKeeper'])];
      const cells = [`${goal.name}, ${goal.unit}`, text(ours), text(theirs), text(ours / theirs), goal.goal];
      const lacksTheirs = Number.isNaN(theirs) && goal.isMet(ours, 0) !== goal.isMet(ours, Infinity);
      const verdict = goal.isMet(ours, theirs) ? 'yes' : 'no';
      cells.push(goal.goal === '' || lacksTheirs ? '' : verdict);
      cells.push([values.ours, values['Apache ZooKeeper']].map(spread).filter(Boolean).join('; '));
      if (process.env.BASELINE) cells.push(text(median(values.baseline)));
      console.log(`| ${cells.join(' | ')} |`);
    }
    this.#rows.clear();
  }
}

const spread = (values: readonly number[]): string => text(Math.max(...values) / Math.min(...values));
function median(values: readonly number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return ((sorted[(values.length - 1) >> 1] ?? Number.NaN) + (sorted[values.length >> 1] ?? Number.NaN)) / 2;
}
const text = (value: number): string =>
  Number.isNaN(value) ? '' : value.toLocaleString('en', { maximumFractionDigits: value < 100 ? 2 : 0 });
