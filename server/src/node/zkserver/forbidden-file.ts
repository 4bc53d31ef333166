import { codeOf, isError } from 'zookeeper-protocol-ts/internal';

/** The advice for a file that this user may not use. A command that root has run leaves such files, above all `recover`. */
export function ifForbidden(error: unknown): string | undefined {
  if (!isError(error)) return undefined;
  // A port can be forbidden too.
  if (codeOf(error) !== 'EACCES' || !('path' in error)) return ifForbidden(error.cause);
  return "Run this as the files' owner. After a run with sudo, give them back with chown -R";
}
