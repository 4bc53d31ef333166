export {
  type QueueMessage,
  /** @deprecated Not meant for programs. */
  type ReadItem,
  /** @deprecated Not meant for programs. */
  type Settlement,
  /** @deprecated Not meant for programs. */
  type Verdict,
  /** @deprecated Not meant for programs. */
  ZnodeInHand,
  /** @deprecated Not meant for programs. */
  type ZnodeInHandOptions,
} from '../queue/item/message.ts';
export type { TraceHeaders } from '../serializer/trace.ts';
