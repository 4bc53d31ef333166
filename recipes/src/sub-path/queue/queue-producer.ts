export {
  type PutOptions,
  /** @deprecated Not meant for programs. @hidden */
  QueueProducer,
  /** @deprecated Not meant for programs. @hidden */
  type QueueProducerOptions,
} from '../../queue/producer/producer.ts';
