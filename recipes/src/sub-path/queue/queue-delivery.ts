export {
  type Delivery,
  /** @deprecated Not meant for programs. */
  type DeliveryScope,
  /** @deprecated Not meant for programs. */
  type ItemTaker,
  /** @deprecated Not meant for programs. */
  storeAgain,
  /** @deprecated Not meant for programs. */
  storeItem,
  /** @deprecated Not meant for programs. */
  type Taken,
  /** @deprecated Not meant for programs. */
  type TakenItem,
} from '../../queue/consumer/delivery.ts';
