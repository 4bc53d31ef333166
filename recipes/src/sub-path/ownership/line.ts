export {
  /** @deprecated Not meant for programs. @hidden */
  childrenOf,
  /** @deprecated Not meant for programs. @hidden */
  isBefore,
  /** @deprecated Not meant for programs. @hidden */
  isWriter,
  /** @deprecated Not meant for programs. @hidden */
  kindOf,
  /** @deprecated Not meant for programs. @hidden */
  type Line,
  /** @deprecated Not meant for programs. @hidden */
  type LineName,
  /** @deprecated Not meant for programs. @hidden */
  lineNameOf,
  /** @deprecated Not meant for programs. @hidden */
  lineUp,
  /** @deprecated Not meant for programs. @hidden */
  SEMAPHORE_MUTEX,
  UnknownContenderError,
} from '../../ownership/contender-names.ts';
