export {
  /** @deprecated Not meant for programs. @hidden */
  askFirst,
  /** @deprecated Not meant for programs. @hidden */
  explanations,
  /** @deprecated Not meant for programs. @hidden */
  type Grant,
  /** @deprecated Not meant for programs. @hidden */
  isInterruption,
  Ownership,
  OwnershipLostError,
  type OwnershipLostReason,
  /** @deprecated Not meant for programs. @hidden */
  whenEnded,
} from '../../ownership/ownership.ts';
