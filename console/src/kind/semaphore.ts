import { joinPath, parentOf } from 'zookeeper-client-ts';
import { groupNames } from '../site/child-names.ts';
import type { Found, Kind } from '../site/kind.ts';
import { lossInLine, stateOfLine } from '../site/line.ts';
import { hasChild, hasSibling, isBeside, membersOf, type Site, siblingWithout } from '../site/site.ts';
import { inLineOrder } from '../site/stopped-counter.ts';
import { capitalized, counted } from '../wording.ts';
import { textOf } from '../znode/content.ts';

export const semaphore: Kind = {
  name: 'semaphore',
  recognize: (site) => curatorSemaphore(site) ?? kazooSemaphore(site),
  wholeOf(path, lookUp) {
    if (!/\/(locks|leases)$/.test(path)) return siblingWithout(path, /-__lock__$/, lookUp);
    if (!isBeside(path, 'leases', lookUp)) return undefined;
    const { leases } = groupNames(lookUp(joinPath(parentOf(path), 'leases'))?.children);
    return leases.length > 0 ? parentOf(path) : undefined;
  },
  headlineOf: ({ active }) => `${capitalized(counted(active, 'lease is', 'leases are'))} held`,
  stateOf: stateOfLine,
  lossOf: lossInLine,
};

function curatorSemaphore(site: Site): Found | undefined {
  if (!hasChild(site, 'leases')) return undefined;
  const { path, lookUp, before } = site;
  const [leasesPath, locksPath] = [joinPath(path, 'leases'), joinPath(path, 'locks')];
  const leases = inLineOrder(leasesPath, groupNames(lookUp(leasesPath)?.children).leases, lookUp);
  if (leases.length === 0 && before?.kind !== 'semaphore') return undefined;
  const contenders = inLineOrder(locksPath, groupNames(lookUp(locksPath)?.children).contenders, lookUp);
  // The first waiter creates its leases, and only then waits for room. They are the newest ones, and not yet held.
  const waiter = contenders[0] === undefined ? undefined : lookUp(joinPath(locksPath, contenders[0]))?.stat;
  const isHeld = (name: string): boolean => {
    const lease = waiter && lookUp(joinPath(leasesPath, name))?.stat;
    return !waiter || !lease || lease.ephemeralOwner !== waiter.ephemeralOwner || lease.czxid < waiter.czxid;
  };
  const held = leases.slice(0, leases.findLastIndex(isHeld) + 1);
  return {
    variant: 'Semaphore',
    active: held.length,
    waiting: contenders.length,
    members: [...membersOf(site, leasesPath, held, 'active'), ...membersOf(site, locksPath, contenders, 'waiting')],
  };
}

function kazooSemaphore(site: Site): Found | undefined {
  const { path, znode, names, lookUp } = site;
  const limit = textOf(znode.data) ?? '';
  if (!/^\d+$/.test(limit) || !hasSibling(site, '-__lock__')) return undefined;
  const lockPath = `${path}-__lock__`;
  const { contenders } = groupNames(lookUp(lockPath)?.children);
  return {
    variant: 'kazoo Semaphore',
    value: limit,
    active: names.ids.length,
    waiting: contenders.length,
    members: [...membersOf(site, path, names.ids, 'active'), ...membersOf(site, lockPath, contenders, 'waiting')],
  };
}
