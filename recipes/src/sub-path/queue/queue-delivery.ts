export {
  type Delivery,
  /** @deprecated Not meant for programs. @hidden */
  type DeliveryScope,
  /** @deprecated Not meant for programs. @hidden */
  type ItemTaker,
  /** @deprecated Not meant for programs. @hidden */
  storeAgain,
  /** @deprecated Not meant for programs. @hidden */
  storeItem,
  /** @deprecated Not meant for programs. @hidden */
  type Taken,
  /** @deprecated Not meant for programs. @hidden */
  type TakenItem,
} from '../../queue/consumer/delivery.ts';
