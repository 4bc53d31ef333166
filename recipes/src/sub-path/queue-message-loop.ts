export {
  type CallbackConsumer,
  /** @deprecated Not meant for programs. */
  MessageLoop,
  /** @deprecated Not meant for programs. */
  type MessageLoopOptions,
} from '../queue/consumer/error-modes.ts';
