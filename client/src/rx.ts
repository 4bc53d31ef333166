/** The entry point `…/rx`. Only programs that import it need `rxjs`. */
export {
  states,
  type WatchedZnode,
  type WatchedZnodeOptions,
  type WatchingClient,
  watch,
} from './watch/observables.ts';
