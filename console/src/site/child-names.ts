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
  const numbered: Record<'items' | 'contenders' | 'leases', Numbered[]> = { items: [], contenders: [], leases: [] };
  const ids: string[] = [];
  const others: string[] = [];
  const add = (name: string, pattern: RegExp, group: Numbered[]): boolean => {
    const digits = pattern.exec(name)?.[1];
    if (digits !== undefined) group.push({ name, sequence: Number(digits) });
    return digits !== undefined;
  };
  for (const name of children) {
    const isMember =
      /\d{9}$/.test(name) &&
      (add(name, ITEM, numbered.items) ||
        add(name, CONTENDER, numbered.contenders) ||
        add(name, LEASE, numbered.leases));
    if (!isMember) (ID.test(name) ? ids : others).push(name);
  }
  names = {
    contenders: inSequence(numbered.contenders),
    leases: inSequence(numbered.leases),
    items: inSequence(numbered.items),
    ids,
    others,
  };
  cache.set(children, names);
  return names;
}

interface Numbered {
  readonly name: string;
  readonly sequence: number;
}

/** Compares by 32-bit distance, as the recipes do, so the order survives the wrap of the numbers. */
const inSequence = (group: Numbered[]): string[] =>
  group.sort((a, b) => (a.sequence - b.sequence) | 0).map(({ name }) => name);
