export {
  type PutOptions,
  /** @deprecated Not meant for programs. */
  QueueProducer,
  /** @deprecated Not meant for programs. */
  type QueueProducerOptions,
} from '../queue/producer/producer.ts';
