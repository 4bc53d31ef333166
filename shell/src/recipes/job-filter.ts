/** The text of `find` and `-match`, as the `where` of the queue's calls. */

import { counted, type Matcher, messageOf, type Queue, toMatcher } from 'zookeeper-console-ts/internal';
import type { JobState } from 'zookeeper-recipes-ts';
import { CommandError } from '../commands/command-error.ts';
import { ProgressLine } from './progress-line.ts';

/** After `-match $UNSET`, the next option stands in the place of the text. */
const OPTION = /^--$|^--?(json|raw|older|limit|offset|match)(=|$)/;

/** Undefined only if no text was asked for. @throws CommandError */
export function matcherOf(text: string | undefined): Matcher | undefined {
  if (text === undefined) return undefined;
  if (OPTION.test(text)) throw new CommandError(`the search text is missing before ${text}`);
  try {
    return toMatcher(text);
  } catch (refusal) {
    throw new CommandError(messageOf(refusal));
  }
}

interface Pass {
  readonly matches: Matcher | undefined;
  readonly states: readonly JobState[];
  readonly signal: AbortSignal;
}

/** Gives `call` its options, and shows how many jobs it has looked at. */
export async function withFilter<T>(
  queue: Queue,
  { matches, states, signal }: Pass,
  call: (options: { where?: Matcher; signal: AbortSignal }) => Promise<T>,
): Promise<T> {
  if (matches === undefined) return await call({ signal });
  const counts = await queue.counts({ signal });
  const total = states.reduce((sum, state) => sum + counts[state], 0);
  let [visited, found] = [0, 0];
  using _line = new ProgressLine(
    () =>
      `Searched ${visited.toLocaleString('en')} of ${counted(Math.max(visited, total), 'job')}, ${counted(found, 'match', 'matches')}`,
  );
  const where: Matcher = (job) => {
    const isMatch = matches(job);
    visited++;
    if (isMatch) found++;
    return isMatch;
  };
  return await call({ where, signal });
}
