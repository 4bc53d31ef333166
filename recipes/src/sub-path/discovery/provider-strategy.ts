export {
  type ProviderStrategy,
  RandomStrategy,
  RoundRobinStrategy,
  StickyStrategy,
} from '../../discovery/provider-strategy.ts';
