export {
  /** @deprecated Use `OwnershipGroup`. */
  HeldTogether,
  OwnershipGroup,
  /** @deprecated Not meant for programs. */
  releaseAll,
} from '../lock/ownership-group.ts';
