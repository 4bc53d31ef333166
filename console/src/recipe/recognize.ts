/** Recognizes recipes by their znodes. These are functions of the summaries, and send no requests. */
import { joinPath, nameOf, parentOf } from 'zookeeper-client-ts';
import type { Recipe } from '../api.ts';
import { textOf } from '../znode/content.ts';
import { looksSecret, MASK } from '../znode/secrets.ts';
import { indexOfChild, type LookUp, ownerOf } from '../znode/summary.ts';
import { groupNames } from './child-names.ts';
import { electionOrLock, kazooSemaphore, semaphore } from './locks.ts';
import { queue } from './queues.ts';
import { hasChild, LABEL_LENGTH_MAX, membersOf, type Recognizer, type Site, totalsOf } from './site.ts';

export function recognize(
  path: string,
  lookUp: LookUp,
  { membersMax = 1, before }: { membersMax?: number; before?: Recipe | undefined } = {},
): Recipe | undefined {
  const znode = lookUp(path);
  if (znode?.stat === undefined || znode.problem !== undefined || ownerOf(znode.stat) !== undefined) return undefined;
  if (isSystemPath(path) || recipePathOf(path, lookUp) !== path) return undefined;
  const site: Site = { path, znode, stat: znode.stat, names: groupNames(znode.children), lookUp, membersMax, before };
  for (const recognizer of RECOGNIZERS) {
    const found = recognizer(site);
    if (found !== undefined) return { path, ...found };
  }
  return undefined;
}

export const isSystemPath = (path: string): boolean => `${path}/`.startsWith('/zookeeper/');

/** For a folder that is only a part of a recipe, such as a semaphore's `locks`, the recipe's path. Otherwise `path`. */
export function recipePathOf(path: string, lookUp: LookUp): string {
  if (path === '/') return path;
  const [parent, name] = [parentOf(path), nameOf(path)];
  const isBeside = (other: string): boolean => indexOfChild(lookUp(parent)?.children ?? [], other) >= 0;
  if (name === 'entries' || name === 'taken') return isBeside('entries') && isBeside('taken') ? parent : path;
  if (name === 'locks' || name === 'leases') {
    return isBeside('leases') && groupNames(lookUp(joinPath(parent, 'leases'))?.children).leases.length > 0
      ? parent
      : path;
  }
  const [, main, suffix] = /^(.+)-(__lock__|locks|producers|unreadable|last-run)$/.exec(name) ?? [];
  if (main === undefined || !isBeside(main)) return path;
  const { contenders, others } = groupNames(lookUp(path)?.children);
  return suffix === '__lock__' || contenders.length + others.length === 0 ? joinPath(parent, main) : path;
}

const NOBODY = { active: 0, waiting: 0, members: [] };

/** Curator's JSON of a service instance. */
function instanceIn(data: Buffer | undefined): { label: string; note: string | undefined } | undefined {
  if (!data?.includes('"registrationTimeUTC"')) return undefined;
  try {
    const { id, address, port, sslPort, enabled } = JSON.parse(data.toString());
    const label = [address, port ?? sslPort].filter(Boolean).join(':') || String(id);
    return { label: label.slice(0, LABEL_LENGTH_MAX), note: enabled === false ? 'disabled' : undefined };
  } catch {
    return undefined;
  }
}

const service: Recognizer = (site) => {
  const {
    path,
    lookUp,
    before,
    znode: { children },
  } = site;
  const [first] = children;
  if (before?.kind !== 'service' && !(first && instanceIn(lookUp(joinPath(path, first))?.data))) return undefined;
  const members = membersOf(site, path, children, 'active').map((member) => ({
    ...member,
    label: nameOf(member.path),
    ...instanceIn(lookUp(member.path)?.data),
  }));
  return { kind: 'service', variant: 'Service discovery', active: children.length, waiting: 0, members };
};

const DOUBLE_BARRIER = 'Double barrier';

const doubleBarrier: Recognizer = (site) => {
  const {
    path,
    znode,
    lookUp,
    before,
    names: { ids },
  } = site;
  const isOpen = hasChild(site, 'ready');
  if (ids[0] === undefined || ids.length + Number(isOpen) < znode.children.length) return undefined;
  if (before?.variant !== DOUBLE_BARRIER && ownerOf(lookUp(joinPath(path, ids[0]))?.stat) === undefined)
    return undefined;
  return {
    kind: 'barrier',
    variant: DOUBLE_BARRIER,
    // Until it opens, it looks like a group whose members have UUIDs.
    isGuess: !isOpen,
    value: isOpen ? 'open' : 'closed',
    active: isOpen ? ids.length : 0,
    waiting: isOpen ? 0 : ids.length,
    members: membersOf(site, path, ids, isOpen ? 'active' : 'waiting'),
  };
};

/** A simple barrier is any znode, so only the name of the znode or its parent reveals one. */
const barrier: Recognizer = ({ path, stat }) => {
  if (stat.cversion !== 0 || !/barrier(?!s$)[^/]*$|barriers?\/[^/]+$/i.test(path) || nameOf(path) === 'ready')
    return undefined;
  if (groupNames([nameOf(path)]).others.length === 0) return undefined;
  return { ...NOBODY, kind: 'barrier', variant: 'Barrier', isGuess: true, value: 'closed', changedAt: stat.ctime };
};

/** kazoo stores a decimal number, as many settings do. It counts as a counter by its path, or after this many writes. */
const DECIMAL_COUNTER = { path: /(?<![a-z])count|counter|sequence/i, writes: 10 };

const counter: Recognizer = ({ path, stat, znode: { data, children } }) => {
  if (data === undefined || !children.every((name) => name.endsWith('-write'))) return undefined;
  if (groupNames([nameOf(path)]).items.length > 0) return undefined;
  const found = (variant: string, value: unknown): ReturnType<Recognizer> => ({
    ...NOBODY,
    kind: 'counter',
    variant,
    isGuess: true,
    value: looksSecret(path) ? MASK : String(value),
    changedAt: stat.mtime,
    totals: { added: stat.version, removed: 0 },
  });
  const text = textOf(data);
  if (text === undefined && data.length === 8) return found('64-bit counter', data.readBigInt64BE());
  if (text === undefined) return data.length === 4 ? found('32-bit counter', data.readInt32BE()) : undefined;
  const isCounted = DECIMAL_COUNTER.path.test(path) || stat.version >= DECIMAL_COUNTER.writes;
  return isCounted && /^-?\d{1,30}(\.\d{1,30})?$/.test(text) ? found('kazoo Counter', text) : undefined;
};

/** A recipe that everybody has left stays on the page while its path exists. */
const deserted: Recognizer = ({ before, stat }) =>
  before === undefined || before.changedAt !== undefined
    ? undefined
    : { ...before, ...NOBODY, ...(before.totals && { totals: totalsOf(stat) }) };

const RECOGNIZERS = [
  semaphore,
  kazooSemaphore,
  electionOrLock,
  queue,
  service,
  doubleBarrier,
  counter,
  barrier,
  deserted,
];
