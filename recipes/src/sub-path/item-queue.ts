export {
  type ConsumeOptions,
  type ErrorMode,
  /** @deprecated Not meant for programs. */
  ItemQueue,
  type OnMessageOptions,
  type QueueOptions,
  UnknownItemError,
} from '../queue/item-queue.ts';
export type { CloseQueueOptions, QueueErrorContext, QueueEvents } from '../work/queue-lifecycle.ts';
