export {
  type DownInstancePolicy,
  /** @deprecated Not meant for programs. */
  DownInstances,
} from '../../discovery/down-instances.ts';
