export {
  bytes,
  DeserializationError,
  deserialize,
  json,
  /** @deprecated Not meant for programs. */
  type OptionsFor,
  type Serializer,
  string,
} from '../serializer/serializer.ts';
