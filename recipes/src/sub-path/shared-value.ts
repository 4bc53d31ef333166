export {
  SharedValue,
  type SharedValueCallOptions,
  type SharedValueEvents,
  type SharedValueOptions,
  type VersionedValue,
} from '../value/shared-value.ts';
