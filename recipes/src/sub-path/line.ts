export {
  /** @deprecated Not meant for programs. */
  isBefore,
  /** @deprecated Not meant for programs. */
  isWriter,
  /** @deprecated Not meant for programs. */
  kindOf,
  /** @deprecated Not meant for programs. */
  type LineName,
  /** @deprecated Not meant for programs. */
  type LineUp as Line,
  /** @deprecated Not meant for programs. */
  lineNameOf,
  /** @deprecated Not meant for programs. */
  lineUp,
  /** @deprecated Not meant for programs. */
  SEMAPHORE_MUTEX,
  UnknownContenderError,
} from '../ownership/contender-names.ts';
export {
  /** @deprecated Not meant for programs. */
  childrenOf,
} from '../requests/listing.ts';
