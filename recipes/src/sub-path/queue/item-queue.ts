export {
  type CloseQueueOptions,
  type ConsumeOptions,
  type ErrorMode,
  /** @deprecated Not meant for programs. */
  ItemQueue,
  type OnMessageOptions,
  type QueueErrorContext,
  type QueueEvents,
  type QueueOptions,
  UnknownItemError,
} from '../../queue/item-queue.ts';
