/** The entry point `…/rx`. Only programs that import it need `rxjs`. */
export { leadership$ } from './election/leadership-observable.ts';
export { watchLeader } from './election/watch-leader.ts';
export { type JobEvent, jobEvents$, watchJob$, watchQueue$ } from './jobs/job-observables.ts';
export { values$ } from './model/values-observable.ts';
export { type ConsumableQueue, messages$ } from './queue/messages-observable.ts';
export { ownedKeys$ } from './shards/owned-keys-observable.ts';
