/** No limit ends in silence: both the call that lifts one and the workers that have obeyed it say so. */

import type { CuratorFramework } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { toEntry } from '../../lifecycle/error-events.ts';
import { type JobLimits, liftedNames, NO_LIMITS } from './settings.ts';

interface Queue {
  readonly client: CuratorFramework;
  readonly path: string;
}

/** It outlasts a worker's session, and a queue that is destroyed. */
const obeyed = new WeakMap<Queue, JobLimits>();

export function warnOfLifted({ client, path }: Queue, before: JobLimits, after: JobLimits, cause: string): void {
  const names = liftedNames(before, after);
  if (names.length === 0) return;
  const remedy = `If that is not meant, pass all limits in one call of configure(). They were ${JSON.stringify(before)}`;
  const what = `${path} no longer has ${names.join(', ')}: ${cause}. ${remedy}`;
  internalsOf(client).log('alert', () => toEntry({ recipe: 'JobQueue', path }, { what }));
}

/** Call it whenever a worker of this queue object has read the limits. */
export function noteObeyed(queue: Queue, limits: JobLimits): void {
  warnOfLifted(queue, obeyed.get(queue) ?? NO_LIMITS, limits, 'somebody has called configure() or destroy()');
  obeyed.set(queue, limits);
}
