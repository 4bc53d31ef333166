export {
  attemptRevoke,
  /** @deprecated Not meant for programs. @hidden */
  isRevocation,
} from '../../lock/revocation.ts';
