import type { Acl, Id } from 'zookeeper-protocol-ts';
import { networkKey, parseAddress, parseNetwork } from './ip-network.ts';

export const isWorld = (id: Id): boolean => id.scheme === 'world' && id.id === 'anyone';

/** An ACL as lookup tables: the cost of a check doesn't depend on the number of entries. */
export class AclIndex {
  /** Stored ACLs never change, so an index lives as long as its list. */
  static readonly #indexes = new WeakMap<readonly Acl[], AclIndex>();

  #ofWorld = 0;
  /** The SASL user `super` matches every `sasl` entry. */
  #ofSaslSuper = 0;
  /** Permission bits by scheme and id. The id of an `ip` entry is its {@link networkKey}. */
  readonly #byScheme = new Map<string | null, Map<string | number, number>>();
  readonly #prefixLengths = new Set<number>();
  /** The last result: a connection sends its requests in batches, and may have hundreds of identities. */
  #lastIdentities: readonly Id[] | undefined;
  #lastPermissions = 0;

  static of(acl: readonly Acl[]): AclIndex {
    let index = AclIndex.#indexes.get(acl);
    if (index === undefined) {
      index = new AclIndex(acl);
      AclIndex.#indexes.set(acl, index);
    }
    return index;
  }

  private constructor(acl: readonly Acl[]) {
    for (const { perms, id } of acl) {
      if (id.id === null) continue;
      if (id.scheme === 'sasl') this.#ofSaslSuper |= perms;
      if (isWorld(id)) this.#ofWorld |= perms;
      else if (id.scheme === 'ip') this.#addNetwork(id.id, perms);
      else this.#add(id.scheme, id.id, perms);
    }
  }

  /** All permission bits that the ACL gives to a connection with these identities. */
  permissionsOf(identities: readonly Id[], anySaslUserId?: string): number {
    if (identities !== this.#lastIdentities) {
      this.#lastIdentities = identities;
      this.#lastPermissions = identities.reduce(
        (all, identity) => all | this.#lookUp(identity, anySaslUserId),
        this.#ofWorld,
      );
    }
    return this.#lastPermissions;
  }

  #lookUp({ scheme, id }: Id, anySaslUserId: string | undefined): number {
    const byId = this.#byScheme.get(scheme);
    if (byId === undefined || id === null) return 0;
    if (scheme === 'sasl')
      return id === 'super' ? this.#ofSaslSuper : (byId.get(id) ?? 0) | (byId.get(anySaslUserId ?? id) ?? 0);
    if (scheme !== 'ip') return byId.get(id) ?? 0;
    const bytes = parseAddress(id);
    if (bytes === undefined) return 0;
    let permissions = 0;
    for (const bits of this.#prefixLengths) permissions |= byId.get(networkKey({ bytes, bits })) ?? 0;
    return permissions;
  }

  #addNetwork(text: string, perms: number): void {
    const network = parseNetwork(text);
    if (network === undefined) return;
    this.#prefixLengths.add(network.bits);
    this.#add('ip', networkKey(network), perms);
  }

  #add(scheme: string | null, id: string | number, perms: number): void {
    let byId = this.#byScheme.get(scheme);
    if (byId === undefined) {
      byId = new Map();
      this.#byScheme.set(scheme, byId);
    }
    byId.set(id, (byId.get(id) ?? 0) | perms);
  }
}
