import type { Recipe } from '../api.ts';
import type { Kind } from '../site/kind.ts';
import { barrier } from './barrier.ts';
import { counter } from './counter.ts';
import { election } from './election.ts';
import { jobQueue } from './job-queue.ts';
import { lock } from './lock.ts';
import { queue } from './queue.ts';
import { schedule } from './schedule.ts';
import { semaphore } from './semaphore.ts';
import { service } from './service.ts';
import { shards } from './shards.ts';

/** A path is of the first kind that recognizes it. The page shows the cards in this order too. */
export const KINDS: readonly Kind[] = [
  jobQueue,
  shards,
  schedule,
  election,
  lock,
  semaphore,
  queue,
  service,
  counter,
  barrier,
];

export function kindOf({ kind }: Recipe): Kind {
  const found = KINDS.find(({ name }) => name === kind);
  if (found === undefined) throw new TypeError(`The table has no kind ${kind}.`);
  return found;
}
