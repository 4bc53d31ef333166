/** The errors with which a simulation ends. */
import type { Failure } from '../run/failure.ts';
import type { Outcome } from '../run/run-seed.ts';
import { comparable, firstDifference, format, type Line, shortStory, wholeStory } from '../run/story.ts';
import { SimulationError } from '../simulation-error.ts';
import type { Shrunk } from './shrink.ts';

export const SEED_VARIABLE = 'CURATOR_SEED';
/** Shown before a line that differs. */
const CONTEXT_LINES = 4;

export function toFailedError(found: Outcome, { outcome, isComplete }: Shrunk, isReplay: boolean): SimulationError {
  const { seed } = found;
  const { code, text, cause } = outcome.end as Failure; // shrinking keeps only failures
  const [all, needed] = [found.struck.length, outcome.struck.length];
  const suffice = `It met ${all} drawn ${all === 1 ? 'fault' : 'faults'}, and ${needed} ${needed === 1 ? 'suffices' : 'suffice'}`;
  const faults = needed === 0 ? 'It needs no drawn fault' : `${suffice}${isComplete ? '' : ', perhaps fewer'}`;
  const lines = [
    `seed ${seed} fails: ${text}`,
    `${faults}:`,
    ...(isReplay ? wholeStory : shortStory)(outcome.story),
    `${(outcome.endedAtMs / 1000).toFixed(3).padStart(9)} s  FAILS`,
    ...(isReplay ? [] : [`To replay it and see the whole story, run the test with ${SEED_VARIABLE}=${seed}`]),
  ];
  return new SimulationError(code, lines.join('\n'), { seed, cause });
}

const endOf = ({ end }: Outcome): string => (typeof end === 'string' ? 'passes' : `fails: ${end.text}`);
const kindOfEnd = ({ end }: Outcome): string => (typeof end === 'string' ? end : end.code);

/** Undefined if the two runs of a seed are equal. */
export function toDifferenceError(first: Outcome, second: Outcome): SimulationError | undefined {
  const [firstStory, secondStory] = [comparable(first.story), comparable(second.story)];
  const at = firstDifference(firstStory, secondStory);
  if (at < 0 && first.hash === second.hash && kindOfEnd(first) === kindOfEnd(second)) return undefined;
  const from = at < 0 ? firstStory.length : at;
  const isTold = ({ kind }: Line) => kind !== 'request';
  const lineOf = (outcome: Outcome, story: readonly Line[]): string =>
    format(story.slice(from, from + 1))[0]?.trim() ?? `${outcome.endedAtMs / 1000} s  the run ${endOf(outcome)}`;
  const lines = [
    `seed ${first.seed} is not deterministic. Its two runs differ after these lines:`,
    ...format(firstStory.slice(0, from).filter(isTold).slice(-CONTEXT_LINES)),
    `  first:  ${lineOf(first, firstStory)}`,
    `  second: ${lineOf(second, secondStory)}`,
    ...(first.end === 'passed' ? [] : [`The first run ${endOf(first)}`]),
    'Look for state that outlives a run, such as a variable of a module. Also look for copies of Date.now or Math.random',
    "from before the import of curator-ts/testing/simulate. The ids of nanoid 6 can't follow the seed: use crypto.randomUUID().",
  ];
  return new SimulationError('NOT_DETERMINISTIC', lines.join('\n'), { seed: first.seed });
}
