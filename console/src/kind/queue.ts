import { hasCode, isRetryable, joinPath, nameOf, parentOf, type ZooKeeper } from 'zookeeper-client-ts';
import { CONTENTS_PAGE_SIZE, type ContentsQuery, type Payload } from '../api.ts';
import { groupNames } from '../site/child-names.ts';
import type { Found, Kind, Source } from '../site/kind.ts';
import { areDueTimes, decodeItem, type Label, labelOf } from '../site/queue-item.ts';
import { hasChild, hasSibling, isBeside, type Site, siblingWithout, totalsOf } from '../site/site.ts';
import { byCzxid, hasStopped, isLate } from '../site/stopped-counter.ts';
import { counted } from '../wording.ts';
import type { Display } from '../znode/display.ts';
import type { Reading } from '../znode/readings.ts';
import { indexOfChild, MISSING, ownerOf, readProblemOf } from '../znode/summary.ts';
import { unwrapTrace } from '../znode/trace.ts';

export interface QueueDetails {
  readonly itemsPath: string;
  readonly locksPath: string | undefined;
  /** In a delay queue, the earliest due time. */
  readonly firstDueAt: number | undefined;
}

export interface QueueContents {
  readonly total: number;
  /** In the order of delivery. */
  readonly items: readonly QueueItem[];
}

export interface QueueItem extends Label {
  readonly path: string;
  readonly addedAt?: number;
  /** The session of the consumer that has locked it. */
  readonly takenBy?: string | undefined;
  readonly failures?: number;
  readonly retryAt?: number;
  readonly crashes?: number;
  /** The first ones. */
  readonly values: readonly { readonly data: Payload; readonly trace: Payload | undefined }[];
  readonly valueCount: number;
  readonly problem?: string;
}

export const queue: Kind<QueueDetails, QueueContents> = {
  name: 'queue',
  recognize,
  wholeOf(path, lookUp) {
    if (/\/(entries|taken)$/.test(path))
      return isBeside(path, 'entries', lookUp) && isBeside(path, 'taken', lookUp) ? parentOf(path) : undefined;
    const main = siblingWithout(path, /-(locks|producers|unreadable)$/, lookUp);
    if (main === undefined) return undefined;
    const { contenders, others } = groupNames(lookUp(path)?.children);
    return contenders.length + others.length === 0 ? main : undefined;
  },
  // The depth changes too often for a line each. It has a chart.
  headlineOf: () => 'It is a queue now',
  stateOf: ({ waiting }) => `this queue has ${counted(waiting, 'item')}`,
  lossOf: (member) => member && 'Deleted items are never delivered.',
  readContents,
};

const DELAY_QUEUE = 'Delay queue';
const VARIANTS: readonly (readonly [RegExp, string])[] = [
  [/^entry-/, 'kazoo Queue'],
  [/^qn-/, 'Simple queue'],
  [/^queue-\|/, 'Id queue'],
  [/^queue-.{19}/, 'Priority queue'],
];
/** This many names decide whether labels are due times. */
const SAMPLE_SIZE = 100;

/** In a busy queue, the first items are gone before they are read. The first of these that is left counts as the oldest. */
const PROBES = [0, 8, 64, 512, 4096];

function recognize(site: Site): Found<QueueDetails> | undefined {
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
  const variant = isLocking ? 'kazoo LockingQueue' : variantOf(items, before?.variant);
  const probes = PROBES.flatMap((index) => items[index] ?? []).map((name) => lookUp(joinPath(folder, name)));
  const oldest = probes.find((probe) => probe !== MISSING);
  const [next] = variant === DELAY_QUEUE ? inDeliveryOrder(items, { isDelayed: true }) : [];
  return {
    variant,
    active: locksPath === undefined ? 0 : groupNames(lookUp(locksPath)?.children).items.length,
    waiting: items.length,
    // The last value stays while the probes are being read.
    oldestAt: oldest?.stat?.ctime ?? (probes.includes(undefined) ? before?.oldestAt : undefined),
    members: items
      .slice(0, membersMax)
      .map((name) => joinPath(folder, name))
      .map((item) => ({ path: item, label: nameOf(item), isActive: false })),
    totals: totalsOf(stat),
    details: { itemsPath: folder, locksPath, firstDueAt: next?.dueAt },
  };
}

function variantOf(items: readonly string[], before = 'Queue'): string {
  const [first] = items;
  if (first === undefined) return before;
  if (areDueTimes(items.slice(0, SAMPLE_SIZE), { wereBefore: before === DELAY_QUEUE })) return DELAY_QUEUE;
  return VARIANTS.find(([pattern]) => pattern.test(first))?.[1] ?? 'Queue';
}

type Named = Label & { readonly name: string };

/** The array of names stays the same object while the children do. */
const orders = new WeakMap<readonly string[], { isDelayed: boolean; items: readonly Named[] }>();

/** @param names by sequence number, which decides among equal ranks */
function inDeliveryOrder(names: readonly string[], { isDelayed }: { isDelayed: boolean }): readonly Named[] {
  const known = orders.get(names);
  if (known?.isDelayed === isDelayed) return known.items;
  const rankOf = ({ dueAt, priority }: Label): number => dueAt ?? priority ?? Number.MIN_SAFE_INTEGER;
  const items = names.map((name) => ({ name, ...labelOf(name, { isDelayed }) })).sort((a, b) => rankOf(a) - rankOf(b));
  orders.set(names, { isDelayed, items });
  return items;
}

async function readOrder(zk: ZooKeeper, folder: string, names: readonly string[]): Promise<string[]> {
  const read = async (name: string) => [name, await zk.exists(joinPath(folder, name))] as const;
  const stats = new Map(await Promise.all(names.filter(isLate).map(read)));
  return byCzxid(names, (name) => stats.get(name));
}

const VALUES_MAX = { list: 3, entry: 200 };
/** Large items lengthen the pause, so that a page reads about a megabyte a second. */
const BYTES_PER_MS = 1000;

async function readContents(
  { client, recipe, lookUp }: Source<QueueDetails>,
  { id, from }: ContentsQuery,
  display: Display,
): Promise<Reading<QueueContents>> {
  const zk = client.zookeeper;
  const { itemsPath = recipe.path, locksPath } = recipe.details ?? {};
  const folder = lookUp(itemsPath);
  const { items: numbered } = groupNames(folder?.children);
  const names = hasStopped(folder?.stat) ? await readOrder(zk, itemsPath, numbered) : numbered;
  const all = inDeliveryOrder(names, { isDelayed: recipe.variant === DELAY_QUEUE });
  const idInName = id.replace(/[/|]/g, '_');
  const wanted = id === '' ? all : all.filter((item) => item.name === id || item.id === idInName);
  const holderOf = async (name: string): Promise<string | undefined> =>
    locksPath !== undefined && indexOfChild(lookUp(locksPath)?.children ?? [], name) >= 0
      ? ownerOf(await zk.exists(joinPath(locksPath, name)))
      : undefined;
  let bytes = 0;
  const readItem = async ({ name, ...label }: Named): Promise<QueueItem[]> => {
    const path = joinPath(itemsPath, name);
    try {
      const [{ data, stat }, takenBy] = await Promise.all([zk.getData(path), holderOf(name)]);
      bytes += data.length;
      const decoded = name.startsWith('queue-') ? decodeItem(data) : { values: [data] };
      const { values, ...notes } = decoded ?? { values: [data], problem: "The data is not in Curator's format." };
      const shown = values.slice(0, VALUES_MAX[id === '' ? 'list' : 'entry']).map((value) => {
        const { payload, trace } = unwrapTrace(value);
        return { data: display.bytes(payload), trace: trace && display.text(JSON.stringify(trace)) };
      });
      return [{ path, ...label, ...notes, addedAt: stat.ctime, takenBy, values: shown, valueCount: values.length }];
    } catch (error) {
      if (isRetryable(error)) throw error;
      if (hasCode(error, 'NO_NODE')) return [];
      return [{ path, ...label, values: [], valueCount: 0, problem: readProblemOf(error) }];
    }
  };
  let items: QueueItem[] = [];
  // In a busy queue, a whole page of items may be gone since the names were listed.
  for (const gone of PROBES) {
    const start = from + gone * CONTENTS_PAGE_SIZE;
    const page = wanted.slice(start, start + CONTENTS_PAGE_SIZE);
    if (items.length === 0) items = (await Promise.all(page.map(readItem))).flat();
  }
  return { value: { total: wanted.length, items }, pauseMs: bytes / BYTES_PER_MS };
}
