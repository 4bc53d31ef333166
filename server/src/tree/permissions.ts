import { type Acl, type Id, OPEN_ACL, Permission } from 'zookeeper-protocol-ts';
import { AclIndex, isWorld } from './acl-index.ts';
import { parseNetwork } from './ip-network.ts';
import { parseKerberosName } from './kerberos-name.ts';
import { isX500Name } from './x500-name.ts';

/**
 * Checks permissions and validates ACLs (ZooKeeper's `checkACL` and `fixupACL`; programmer's guide, "ZooKeeper
 * access control using ACLs"). A connection has identities: its address under the scheme `ip`, and one for each
 * successful authentication. An ACL entry gives permission bits to one identity, or to a range of addresses, or to the
 * world.
 */

/** The sender of a request, or the receiver of an event. */
export interface Principal {
  /** Never changed in place: a connection that authenticates gets a new list. */
  readonly identities: readonly Id[];
  /**
   * Bypasses all ACLs. The client has authenticated as the superuser, or the server doesn't check ACLs at all
   * (`skipACL`).
   */
  readonly isSuperuser: boolean;
  readonly aclSettings?: AclSettings;
}

/** The settings of the server that change what an ACL may contain, and whom it matches: see `AuthenticationConfig`. */
export interface AclSettings {
  readonly authSchemes?: ReadonlySet<string> | undefined;
  readonly anySaslUserId?: string | undefined;
  readonly digestAuthEnabled?: boolean | undefined;
}

/**
 * Whether the principal holds one of the wanted permissions.
 * @param wanted `Permission` bits; one of several is enough, as for getACL
 */
export function isAllowed(acl: readonly Acl[], wanted: number, principal: Principal): boolean {
  if (acl === OPEN_ACL) return true;
  const { identities, isSuperuser } = principal;
  if (acl.length === 0 || isSuperuser) return true;
  if (acl.length * identities.length > COMPARISONS_MAX) return isInIndex(acl, wanted, principal);
  for (const { perms, id } of acl) {
    if ((perms & wanted) === 0 || id.id === null) continue;
    if (isWorld(id)) return true;
    if (id.scheme === 'ip' || id.scheme === 'sasl') return isInIndex(acl, wanted, principal);
    for (const identity of identities) if (id.scheme === identity.scheme && id.id === identity.id) return true;
  }
  return false;
}

/** Up to this many comparisons of names, an index isn't worth its memory. */
const COMPARISONS_MAX = 32;

const isInIndex = (acl: readonly Acl[], wanted: number, { identities, aclSettings }: Principal): boolean =>
  (AclIndex.of(acl).permissionsOf(identities, aclSettings?.anySaslUserId) & wanted) !== 0;

/** An ACL for a reader without ADMIN: digests show only the user, because a hash helps to guess the password. */
export const withoutHashes = (acl: readonly Acl[]): readonly Acl[] =>
  acl.map((entry) => {
    const { scheme, id } = entry.id;
    return scheme === 'digest' && id?.includes(':')
      ? { perms: entry.perms, id: { scheme, id: `${userOf(entry.id)}:x` } }
      : entry;
  });

/** The user that whoAmI shows for an identity. For a digest, the part before the hash. Empty for the superuser. */
export function userOf({ scheme, id }: Id): string {
  if (id === null || scheme === 'super') return '';
  const colon = scheme === 'digest' ? id.indexOf(':') : -1;
  return colon < 0 ? id : id.slice(0, colon);
}

/**
 * A client's ACL without repeated entries, or undefined if it is refused as INVALID_ACL. That applies to an empty list,
 * a missing scheme or id, an unknown scheme, a malformed id, and `auth` without authentication.
 */
export function validAcl(
  acl: readonly Acl[] | null,
  identities: readonly Id[],
  settings?: AclSettings,
): readonly Acl[] | undefined {
  if (acl === null || acl.length === 0) return undefined;
  // Most ACLs are the open one. Using the shared constant keeps no part of the request alive.
  if (acl === OPEN_ACL || isOpenToAll(acl)) return OPEN_ACL;
  const entries = withoutRepetitions(acl);
  if (!entries.every((entry) => isAuthEntry(entry) || isValid(entry.id, settings))) return undefined;
  const authEntries = entries.filter(isAuthEntry).length;
  if (authEntries === 0) return entries;
  const { ids, length } = authenticatedOf(identities);
  const fits =
    entries.length + authEntries * (ids.length - 1) <= ENTRIES_MAX && authEntries * length <= ADDED_LENGTH_MAX;
  return ids.length > 0 && fits ? entries : undefined;
}

/**
 * The ACL to store for a {@link validAcl}: `auth` becomes one entry for each authenticated identity. The result can be
 * hundreds of times larger than the request, so call this after all checks that may refuse the write.
 */
export function expandAcl(acl: readonly Acl[], identities: readonly Id[]): readonly Acl[] {
  if (acl === OPEN_ACL || !acl.some(isAuthEntry)) return acl;
  const authenticated = authenticatedOf(identities);
  const only = acl.length === 1 ? acl[0] : undefined;
  if (only !== undefined && authenticated.lastAcl?.[0]?.perms === only.perms) return authenticated.lastAcl;
  const expanded: Acl[] = [];
  for (const entry of acl) {
    if (isAuthEntry(entry)) for (const id of authenticated.ids) expanded.push({ perms: entry.perms, id });
    else expanded.push(entry);
  }
  if (only !== undefined) authenticated.lastAcl = expanded;
  return expanded;
}

/** The id is ignored. kazoo sends null for it. */
const isAuthEntry = ({ id }: Acl): boolean => id.scheme === 'auth';

/** What `auth` stands for on one connection. */
interface Authenticated {
  readonly ids: readonly Id[];
  /** The total length of all ids, in UTF-16 units. */
  readonly length: number;
  /** The last expansion of a lone `auth` entry, such as `CREATOR_ALL_ACL`: the connection's creates share it. */
  lastAcl?: readonly Acl[];
}

const authenticatedByIdentities = new WeakMap<readonly Id[], Authenticated>();

function authenticatedOf(identities: readonly Id[]): Authenticated {
  let authenticated = authenticatedByIdentities.get(identities);
  if (authenticated === undefined) {
    const ids = identities.filter(isAuthenticated);
    authenticated = { ids, length: ids.reduce((sum, { id }) => sum + (id?.length ?? 0), 0) };
    authenticatedByIdentities.set(identities, authenticated);
  }
  return authenticated;
}

/** Limits how far `auth` entries can expand a small request. Without them, the frame size limits the list. */
const ENTRIES_MAX = 65_536;
/** The limit on the total length of the identities that `auth` adds to one ACL, in UTF-16 units. */
const ADDED_LENGTH_MAX = 16 * 1024 * 1024;

function withoutRepetitions(acl: readonly Acl[]): readonly Acl[] {
  if (acl.length === 1) return acl;
  const seen = new Set<string>();
  return acl.filter((entry) => seen.size < seen.add(keyOf(entry)).size);
}

/** The length prefix avoids ambiguity when a scheme contains the separator. */
const keyOf = ({ perms, id: { scheme, id } }: Acl): string => `${perms} ${scheme?.length} ${scheme} ${id}`;

const isOpenToAll = (acl: readonly Acl[]): boolean =>
  acl.length === 1 && acl[0]?.perms === Permission.ALL && isWorld(acl[0].id);

/** An address is where a connection comes from, not who it is. */
const isAuthenticated = (id: Id): boolean => id.scheme !== 'ip' && id.scheme !== 'world' && id.scheme !== 'super';

/**
 * Whether a client may store such an id. Entries of other schemes come from foreign snapshots only; they match by
 * equality.
 */
function isValid({ scheme, id }: Id, settings: AclSettings | undefined): boolean {
  if (id === null) return false;
  switch (scheme) {
    case 'world':
      return id === 'anyone';
    case 'digest':
      // Requires two parts. Trailing colons do not start another.
      return settings?.digestAuthEnabled !== false && /^[^:]*:[^:]+:*$/.test(id);
    case 'x509':
      return settings?.authSchemes?.has(scheme) === true && isX500Name(id);
    case 'sasl':
      return settings?.authSchemes?.has(scheme) === true && (!id.includes('@') || parseKerberosName(id) !== undefined);
    case 'ip':
      return parseNetwork(id) !== undefined;
    default:
      return false;
  }
}
