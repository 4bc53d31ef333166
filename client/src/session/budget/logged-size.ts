/** The size of a multi in the log of Apache's server, which replaces each ACL entry `auth` by all identities of the session. */
import { type Acl, FRAME_BYTES_MAX_DEFAULT, type MultiOperation } from 'zookeeper-protocol-ts';
import type { Credential } from '../request/session-request.ts';

/** Besides path, data and ACL entries. That of a create is the largest of the usual ones. */
const OPERATION_BYTES = 25;
const ENTRY_BYTES = 12;
/** The scheme, a colon, and the hash of the password. */
const DIGEST_BYTES = 6 + 1 + 28;
/** Room for a transaction's header and digest. */
export const HEADER_BYTES = 1024;

/** The largest transaction that Apache's servers can read. A lower `frameBytesMax` may be the program's own choice. */
export const loggedBytesMax = (frameBytesMax = 0): number => 2 * Math.max(frameBytesMax, FRAME_BYTES_MAX_DEFAULT);

const aclOf = ({ request }: MultiOperation): readonly Acl[] => ('acl' in request && request.acl) || [];
const isAuth = ({ id }: Acl): boolean => id.scheme === 'auth';

export const growsInLog = (operation: MultiOperation): boolean => aclOf(operation).some(isAuth);

/** Only the server knows the names of identities other than `digest`. */
export function loggedBytesOf(
  multi: readonly MultiOperation[],
  identities: readonly Pick<Credential, 'scheme' | 'auth'>[],
): number {
  const digests = identities.flatMap(({ scheme, auth }) =>
    scheme === 'digest' ? [Buffer.from(auth).toString('latin1')] : [],
  );
  let authBytes = 0;
  for (const digest of new Set(digests)) authBytes += ENTRY_BYTES + DIGEST_BYTES + `${digest}:`.indexOf(':');
  let bytes = HEADER_BYTES;
  for (const operation of multi) {
    const { request } = operation;
    bytes += OPERATION_BYTES + Buffer.byteLength(request.path) + (('data' in request && request.data?.length) || 0);
    for (const entry of aclOf(operation))
      bytes += isAuth(entry) ? authBytes : ENTRY_BYTES + Buffer.byteLength(`${entry.id.scheme}${entry.id.id}`);
  }
  return bytes;
}
