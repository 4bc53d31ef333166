export {
  /** @deprecated Not meant for programs. @hidden */
  assertConditional,
  /** @deprecated Not meant for programs. @hidden */
  type ConditionalWrite,
  IllegalTrySetVersionError,
  /** @deprecated Not meant for programs. @hidden */
  writeIfUnchanged,
} from '../../value/conditional-write.ts';
