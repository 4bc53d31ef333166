export {
  type CloseLatchOptions,
  LeaderLatch,
  type LeaderLatchOptions,
  type LeaderLatchStatus,
} from '../election/leader-latch.ts';
