import { joinPath, nameOf } from 'zookeeper-client-ts';
import { MISSING, ownerOf } from '../znode/summary.ts';
import { groupNames } from './child-names.ts';
import { hasChild, hasSibling, type Recognizer, totalsOf } from './site.ts';

const VARIANTS: readonly (readonly [RegExp, string])[] = [
  [/^entry-/, 'kazoo Queue'],
  [/^qn-/, 'Simple queue'],
  [/^queue-\|1[0-9A-F]{10}\|/, 'Delay queue'],
  [/^queue-\|/, 'Id queue'],
  [/^queue-.{19}/, 'Priority queue'],
];

/** In a busy queue, the first items are gone before they are read. The first of these that is left counts as the oldest. */
const PROBES = [0, 8, 64, 512, 4096];

export const queue: Recognizer = (site) => {
  const { path, lookUp, membersMax } = site;
  const before = site.before?.kind === 'queue' ? site.before : undefined;
  const isLocking = hasChild(site, 'entries') && hasChild(site, 'taken');
  const folder = isLocking ? joinPath(path, 'entries') : path;
  const { stat, children } = lookUp(folder) ?? {};
  const { items } = groupNames(children);
  const [first] = items;
  if (stat === undefined) return undefined;
  if (first === undefined && !before && !isLocking && !(stat.numChildren === 0 && hasSibling(site, '-producers')))
    return undefined;
  if (first !== undefined && !before && !hasSibling(site, '-locks')) {
    // Ephemeral znodes with the names of items are the consumers' locks.
    const item = lookUp(joinPath(folder, first));
    if (item === undefined || ownerOf(item.stat) !== undefined) return undefined;
  }
  const locksPath = isLocking ? joinPath(path, 'taken') : hasSibling(site, '-locks') ? `${path}-locks` : undefined;
  const variant = first === undefined ? before?.variant : VARIANTS.find(([pattern]) => pattern.test(first))?.[1];
  const probes = PROBES.flatMap((index) => items[index] ?? []).map((name) => lookUp(joinPath(folder, name)));
  const oldest = probes.find((probe) => probe !== MISSING);
  return {
    kind: 'queue',
    variant: isLocking ? 'kazoo LockingQueue' : (variant ?? 'Queue'),
    active: locksPath === undefined ? 0 : groupNames(lookUp(locksPath)?.children).items.length,
    waiting: items.length,
    // The last value stays while the probes are being read.
    oldestAt: oldest?.stat?.ctime ?? (probes.includes(undefined) ? before?.oldestAt : undefined),
    members: items
      .slice(0, membersMax)
      .map((name) => joinPath(folder, name))
      .map((item) => ({ path: item, label: nameOf(item), isActive: false, joinedAt: lookUp(item)?.stat?.ctime })),
    totals: totalsOf(stat),
  };
};
