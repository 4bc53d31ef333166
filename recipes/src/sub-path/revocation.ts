export {
  attemptRevoke,
  /** @deprecated Not meant for programs. */
  isRevocation,
} from '../lock/revocation.ts';
