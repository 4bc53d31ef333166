export {
  bytes,
  DeserializationError,
  deserialize,
  json,
  /** @deprecated Not meant for programs. @hidden */
  type OptionsFor,
  type Serializer,
  string,
} from '../serializer.ts';
