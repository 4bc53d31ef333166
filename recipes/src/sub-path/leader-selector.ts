export {
  LeaderSelector,
  type LeaderSelectorListener,
  type LeaderSelectorOptions,
} from '../election/leader-selector.ts';
