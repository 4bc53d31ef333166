export {
  type Delivery,
  /** @deprecated Not meant for programs. */
  storeAgain,
  /** @deprecated Not meant for programs. */
  storeItem,
} from '../queue/consumer/delivery.ts';
export type {
  /** @deprecated Not meant for programs. */
  DeliveryScope,
  /** @deprecated Not meant for programs. */
  ItemTaker,
  /** @deprecated Not meant for programs. */
  Taken,
  /** @deprecated Not meant for programs. */
  TakenItem,
} from '../queue/consumer/former-delivery.ts';
