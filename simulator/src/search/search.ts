/** Runs seed after seed, until one fails or the budget is spent. */
import { type Outcome, runSeed, type Test } from '../run/run-seed.ts';
import { toSeconds, wholeStory } from '../run/story.ts';
import { SimulationError } from '../simulation-error.ts';
import type { Budget } from './budget.ts';
import type { Progress } from './progress.ts';
import { Remarks } from './remarks.ts';
import { SEED_VARIABLE, toDifferenceError, toFailedError } from './report.ts';
import { shrink } from './shrink.ts';

export interface Search {
  readonly test: Test;
  readonly firstSeed: number;
  readonly seeds: number;
  /** One seed was asked for. Its whole story is shown. */
  readonly isReplay: boolean;
  readonly budget: Budget;
  readonly progress: Progress;
}

const MORE_TIME = 'Give the test a longer time limit, or set budgetMs.';
const ONE_SEED = `no other seed has run, and world.sometimes was not checked. Unset ${SEED_VARIABLE} for the whole test.`;

/** @returns what to print: nothing if all seeds have passed without a remark */
export async function search(options: Search): Promise<string[]> {
  const { test, firstSeed, seeds, isReplay, budget, progress } = options;
  const reached = new Map<string, boolean>();
  const remarks = new Remarks();
  let count = 0;
  for (; count < seeds && (count === 0 || !budget.isSearchOver()); count++) {
    progress.show(`seed ${count + 1} of ${seeds}`);
    const isLate = count === 0 ? budget.isOver : budget.isSearchOver;
    let outcome = await runSeed(test, { seed: firstSeed + count, isLate });
    if (outcome.end === 'late' && count > 0) {
      remarks.onLate(outcome);
      break;
    }
    if (outcome.end === 'late') throw toLateError(outcome, budget);
    if (count === 0 || outcome.end !== 'passed') outcome = await repeat(options, outcome);
    if (outcome.end !== 'passed') throw await explain(options, outcome);
    remarks.onPassed(outcome);
    if (isReplay) {
      const story = [`seed ${firstSeed} passes, with the hash ${outcome.hash}:`, ...wholeStory(outcome.story)];
      return [story.join('\n'), ...remarks.all, ONE_SEED];
    }
    for (const [name, holds] of outcome.reached) reached.set(name, holds || reached.get(name) === true);
  }
  const notice =
    count === seeds
      ? undefined
      : `only ${count} of ${seeds} seeds fit into the budget of ${toSeconds(budget.ms)}. ${MORE_TIME}`;
  const missed = [...reached].flatMap(([name, holds]) => (holds ? [] : name));
  if (missed.length === 0) return notice === undefined ? remarks.all : [notice, ...remarks.all];
  const remedy = notice ?? 'run more seeds, or let the faults last longer.';
  throw new SimulationError('NEVER_REACHED', `true in none of ${count} seeds: ${missed.join('; ')}\nNote: ${remedy}`);
}

/**
 * Proves that a seed is deterministic.
 * @returns the outcome that counts
 */
async function repeat({ test, budget }: Search, first: Outcome): Promise<Outcome> {
  // A refusal needs no proof, and code that runs once may have caused it.
  if (typeof first.end !== 'string' && first.end.code === 'REFUSED') return first;
  const again = () => runSeed(test, { seed: first.seed, isLate: budget.isOver });
  const second = await again();
  if (second.end === 'late') return first;
  let error = toDifferenceError(first, second);
  // Modules may print or draw numbers when they are first loaded.
  if (error !== undefined && first.hasLoaded && (first.end === 'passed' || second.end !== 'passed')) {
    const third = await again();
    error = third.end === 'late' ? undefined : toDifferenceError(second, third);
  }
  if (error !== undefined) throw error;
  return second;
}

async function explain({ test, budget, progress, isReplay }: Search, failed: Outcome): Promise<SimulationError> {
  const shrunk = await shrink(failed, (plan) => {
    progress.show(`seed ${failed.seed} fails; trying ${plan.length} of its ${failed.struck.length} faults`);
    return runSeed(test, { seed: failed.seed, plan, isLate: budget.isOver });
  });
  return toFailedError(failed, shrunk, isReplay);
}

function toLateError({ seed, endedAtMs }: Outcome, budget: Budget): SimulationError {
  const problem = `seed ${seed} did not end within ${toSeconds(budget.ms)}, in which ${toSeconds(endedAtMs)} were simulated.`;
  return new SimulationError('STUCK', `${problem} Perhaps the test waits for ever. ${MORE_TIME}`, { seed });
}
