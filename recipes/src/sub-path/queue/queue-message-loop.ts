export {
  type CallbackConsumer,
  /** @deprecated Not meant for programs. @hidden */
  MessageLoop,
  /** @deprecated Not meant for programs. @hidden */
  type MessageLoopOptions,
} from '../../queue/consumer/message-loop.ts';
