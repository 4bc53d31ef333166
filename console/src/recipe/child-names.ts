/**
 * Groups a znode's children by the names that recipes give them:
 *
 *     contender = … ( "latch-" | "lock-" | "__READ__" | "__WRIT__" ) sequence     ; Curator's and ours
 *               | … ( "__lock__" | "__rlock__" ) sequence                         ; kazoo's
 *     lease     = … "lease-" sequence
 *     item      = ( "queue-" label | "qn-" | "entry-" priority "-" ) sequence
 *     id        = a UUID, with dashes (Curator) or without (kazoo)
 */
export interface ChildNames {
  /** These three are in the order of their sequence numbers. */
  readonly contenders: readonly string[];
  readonly leases: readonly string[];
  readonly items: readonly string[];
  readonly ids: readonly string[];
  readonly others: readonly string[];
}

const SEQUENCE = '(\\d{10}|-\\d{9,10})$';
const CONTENDER = new RegExp(`(?:(?<![a-z])(?:latch|lock)-|__(?:READ|WRIT|r?lock)__)${SEQUENCE}`);
const LEASE = new RegExp(`(?<![a-z])lease-${SEQUENCE}`);
const ITEM = new RegExp(`^(?:queue-(?:\\|[^|]*\\||[01][0-9A-F]{8})?|qn-|entry-\\d{3}-)${SEQUENCE}`);
const ID = /^[0-9a-f]{8}(-?[0-9a-f]{4}){3}-?[0-9a-f]{12}$/;

const cache = new WeakMap<readonly string[], ChildNames>();

export function groupNames(children: readonly string[] = []): ChildNames {
  let names = cache.get(children);
  if (names !== undefined) return names;
  const unnumbered = children.filter((name) => !ITEM.test(name) && !CONTENDER.test(name) && !LEASE.test(name));
  names = {
    contenders: inSequence(children, CONTENDER),
    leases: inSequence(children, LEASE),
    items: inSequence(children, ITEM),
    ids: unnumbered.filter((name) => ID.test(name)),
    others: unnumbered.filter((name) => !ID.test(name)),
  };
  cache.set(children, names);
  return names;
}

/** Compares by 32-bit distance, as the recipes do, so the order survives the wrap of the numbers. */
function inSequence(children: readonly string[], pattern: RegExp): string[] {
  return children
    .filter((name) => pattern.test(name))
    .map((name) => ({ name, sequence: Number(pattern.exec(name)?.[1]) }))
    .sort((a, b) => (a.sequence - b.sequence) | 0)
    .map(({ name }) => name);
}
