export {
  /** @deprecated Not meant for programs. */
  assertConditional,
  /** @deprecated Not meant for programs. */
  type ConditionalWrite,
  IllegalTrySetVersionError,
  /** @deprecated Not meant for programs. */
  writeIfUnchanged,
} from '../value/conditional-write.ts';
