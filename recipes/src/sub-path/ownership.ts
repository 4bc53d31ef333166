export {
  /** @deprecated Not meant for programs. */
  askFirst,
  /** @deprecated Not meant for programs. */
  explanations,
  /** @deprecated Not meant for programs. */
  type Grant,
  /** @deprecated Not meant for programs. */
  isInterruption,
  Ownership,
  OwnershipLostError,
  type OwnershipLostReason,
  /** @deprecated Not meant for programs. */
  whenEnded,
} from '../ownership/ownership.ts';
