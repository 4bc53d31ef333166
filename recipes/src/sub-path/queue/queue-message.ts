export {
  type QueueMessage,
  /** @deprecated Not meant for programs. @hidden */
  type ReadItem,
  /** @deprecated Not meant for programs. @hidden */
  type Settlement,
  type TraceHeaders,
  /** @deprecated Not meant for programs. @hidden */
  type Verdict,
  /** @deprecated Not meant for programs. @hidden */
  ZnodeInHand,
  /** @deprecated Not meant for programs. @hidden */
  type ZnodeInHandOptions,
} from '../../queue/item/message.ts';
