export {
  JsonInstanceSerializer,
  type JsonInstanceSerializerOptions,
} from '../../discovery/json-instance-serializer.ts';
