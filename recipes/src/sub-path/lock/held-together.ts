export {
  /** @deprecated Use `OwnershipGroup`. @hidden */
  HeldTogether,
  OwnershipGroup,
  /** @deprecated Not meant for programs. @hidden */
  releaseAll,
} from '../../lock/ownership-group.ts';
