export {
  type DownInstancePolicy,
  /** @deprecated Not meant for programs. @hidden */
  DownInstances,
} from '../../discovery/down-instances.ts';
