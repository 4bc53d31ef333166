/** What the shell shares with the console: how recipes are recognized and described. */

export { JOB_STATES, type Trouble } from './api.ts';
export { refuseMaskedAcl } from './edit/plan.ts';
export { type Matcher, toMatcher } from './job/matcher.ts';
export { marksJobQueue } from './kind/job-queue.ts';
export { STATE } from './kind/schedule.ts';
export { isSystemPath } from './recipe/recognize.ts';
export { type Queue, withQueue } from './site/queue-calls.ts';
export { factsOf, type QueueFacts, troublesOfQueue } from './trouble/queue.ts';
export { readScheduleFacts, type ScheduleFacts, troublesOfSchedule } from './trouble/schedule.ts';
export { burstNote, counted, messageOf, span } from './wording.ts';
export { readProblemOf, readSummary } from './znode/summary.ts';
export { unwrapTrace } from './znode/trace.ts';
export { walk } from './znode/walk.ts';
