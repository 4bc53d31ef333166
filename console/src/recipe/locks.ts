import { joinPath } from 'zookeeper-client-ts';
import { textOf } from '../znode/content.ts';
import { groupNames } from './child-names.ts';
import { hasChild, hasSibling, membersOf, type Recognizer, totalsOf } from './site.ts';

const isReader = (name: string): boolean => /__(READ|rlock)__[-\d]+$/.test(name);

/** `LeaderSelector` and kazoo's `Election` write the same znodes as a mutex. Only the path can tell them apart. */
const ELECTION_PATH = /leader|election|selector|master|primary/i;

export const electionOrLock: Recognizer = (site) => {
  const {
    path,
    names: { contenders },
  } = site;
  const [first] = contenders;
  if (first === undefined) return undefined;
  const firstWriter = contenders.findIndex((name) => !isReader(name));
  const active = firstWriter < 0 ? contenders.length : Math.max(firstWriter, 1);
  const members = [
    ...membersOf(site, path, contenders.slice(0, active), 'active'),
    ...membersOf(site, path, contenders.slice(active), 'waiting'),
  ];
  const line = { active, waiting: contenders.length - active, members, totals: totalsOf(site.stat) };
  const isKazoo = /__r?lock__/.test(first);
  if (contenders.some((name) => isReader(name) || name.includes('__WRIT__'))) {
    return {
      ...line,
      kind: 'lock',
      variant: isKazoo ? 'kazoo read-write lock' : 'Read-write lock',
      members: members.map((member) => ({ ...member, note: isReader(member.path) ? 'read' : 'write' })),
    };
  }
  if (first.includes('latch-')) return { ...line, kind: 'election', variant: 'LeaderLatch' };
  if (!ELECTION_PATH.test(path)) return { ...line, kind: 'lock', variant: isKazoo ? 'kazoo Lock' : 'Mutex' };
  return { ...line, kind: 'election', variant: isKazoo ? 'kazoo Election' : 'LeaderSelector', isGuess: true };
};

export const semaphore: Recognizer = (site) => {
  if (!hasChild(site, 'leases')) return undefined;
  const { path, lookUp, before } = site;
  const [leasesPath, locksPath] = [joinPath(path, 'leases'), joinPath(path, 'locks')];
  const { leases } = groupNames(lookUp(leasesPath)?.children);
  if (leases.length === 0 && before?.kind !== 'semaphore') return undefined;
  const { contenders } = groupNames(lookUp(locksPath)?.children);
  // The first waiter creates its leases, and only then waits for room. They are the newest ones, and not yet held.
  const waiter = contenders[0] === undefined ? undefined : lookUp(joinPath(locksPath, contenders[0]))?.stat;
  const isHeld = (name: string): boolean => {
    const lease = waiter && lookUp(joinPath(leasesPath, name))?.stat;
    return !waiter || !lease || lease.ephemeralOwner !== waiter.ephemeralOwner || lease.czxid < waiter.czxid;
  };
  const held = leases.slice(0, leases.findLastIndex(isHeld) + 1);
  return {
    kind: 'semaphore',
    variant: 'Semaphore',
    active: held.length,
    waiting: contenders.length,
    members: [...membersOf(site, leasesPath, held, 'active'), ...membersOf(site, locksPath, contenders, 'waiting')],
  };
};

export const kazooSemaphore: Recognizer = (site) => {
  const { path, znode, names, lookUp } = site;
  const limit = textOf(znode.data) ?? '';
  if (!/^\d+$/.test(limit) || !hasSibling(site, '-__lock__')) return undefined;
  const lockPath = `${path}-__lock__`;
  const { contenders } = groupNames(lookUp(lockPath)?.children);
  return {
    kind: 'semaphore',
    variant: 'kazoo Semaphore',
    value: limit,
    active: names.ids.length,
    waiting: contenders.length,
    members: [...membersOf(site, path, names.ids, 'active'), ...membersOf(site, lockPath, contenders, 'waiting')],
  };
};
