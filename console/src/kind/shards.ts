/** No znode has the shares, so the card counts the owners of all keys. The list reads only the keys that it shows. */
import { joinPath } from 'zookeeper-client-ts';
import { CONTENTS_PAGE_SIZE, type ContentsQuery } from '../api.ts';
import { Refusal } from '../refusal.ts';
import type { Found, Kind, Source } from '../site/kind.ts';
import { planShardsRemoval } from '../site/retirement.ts';
import { Census, type Contender, type Identity, type KeyLine, toMember } from '../site/shards-census.ts';
import { hasChild, type Site, toLabel } from '../site/site.ts';
import { troublesOfShards } from '../trouble/shards.ts';
import { capitalized, counted, unescaped } from '../wording.ts';
import type { Reading } from '../znode/readings.ts';

export interface ShardsDetails {
  /** Those that any instance knows. */
  readonly keys: number;
  readonly owned: number;
  readonly unowned: number;
  /** Keys for which an instance waits behind the owner. */
  readonly awaited: number;
  readonly unreadable: number;
  /** More than one during a deployment that changes the keys. */
  readonly keyLists: number;
  /** The first ones, by label. */
  readonly shares: readonly Share[];
  readonly shareCount: number;
  readonly countedAt: number;
}

export interface Share extends Identity {
  /** The list's `state` for the keys that it owns or waits for. */
  readonly filter: string;
  /** Undefined if it has left, and its work has not returned yet. */
  readonly knownKeys: number | undefined;
  readonly owned: number;
  readonly awaited: number;
}

export interface ShardsContents {
  readonly total: number;
  readonly keys: readonly ShardKey[];
}

export interface ShardKey {
  readonly label: string;
  readonly owner: Contender | undefined;
  /** The first ones. */
  readonly waiters: readonly Contender[];
  readonly waiterCount: number;
  readonly problem: string | undefined;
}

export const shards: Kind<ShardsDetails, ShardsContents> = {
  name: 'shards',
  recognize,
  isSealed: true,
  isNeverDeserted: true,
  headlineOf: ({ active }) => `${capitalized(counted(active, 'instance shares', 'instances share'))} the keys`,
  stateOf: ({ active }) => `these shards have ${counted(active, 'instance')}`,
  lossOf: () => "A key whose lock is deleted can have two owners, until the first one's work has returned.",
  troublesOf: ({ active, details }) =>
    details ? troublesOfShards({ instances: active, unowned: details.unowned }) : [],
  readCard,
  readContents,
  async plan(source, { name }) {
    if (name !== 'remove') throw new Refusal(400, 'The only action of shards is remove.');
    return await planShardsRemoval(source);
  },
};

const LAYOUT = 1;
const SHARES_MAX = 200;
const WAITERS_MAX = 3;
/** A count costs a request for each key. This keeps them below 2,000 a second. */
const KEYS_PER_MS = 2;

const layoutOf = (head: Buffer | undefined): string | undefined =>
  /^\{"shards":([1-9]\d{0,8})[,}]/.exec(head?.toString('latin1', 0, 32) ?? '')?.[1];

function recognize(site: Site): Found<ShardsDetails> | undefined {
  // A program's own settings may begin with `{"shards":4` too.
  if (layoutOf(site.znode.data) === undefined || !hasChild(site, 'members')) return undefined;
  const names = site.lookUp(joinPath(site.path, 'members'))?.children;
  return { variant: 'Shards', active: names?.filter(toMember).length ?? 0, waiting: 0, members: [] };
}

/** By the signal of a card's reads, so it lasts while the card is on the screen. */
const censuses = new WeakMap<AbortSignal, Census>();
/** What the page does not get of a count. The lines are sorted. */
const counts = new WeakMap<ShardsDetails, { readonly census: Census; readonly lines: readonly KeyLine[] }>();

const { compare } = new Intl.Collator('en', { numeric: true });
const filterOf = ({ session, label }: Identity): string => `${session} ${label}`;

async function readCard(source: Source<ShardsDetails>): Promise<Reading<Partial<Found<ShardsDetails>>>> {
  const { client, recipe, lookUp, signal } = source;
  const layout = Number(layoutOf(lookUp(recipe.path)?.data));
  if (layout > LAYOUT) throw new Error(`These shards have layout ${layout}, of a later version: upgrade the console.`);
  const census = censuses.get(signal) ?? new Census(client.zookeeper, recipe.path);
  censuses.set(signal, census);
  const lines = (await census.readLines(signal)).sort((a, b) => compare(a.name, b.name));
  // Members come last, so that one which has joined during the count is not shown as leaving.
  const members = await census.readMembers();
  const shares = new Map<string, { -readonly [Field in keyof Share]: Share[Field] }>();
  const shareOf = ({ label, session }: Identity, knownKeys?: number) => {
    const filter = filterOf({ label, session });
    const share = shares.get(filter) ?? { label, session, filter, knownKeys, owned: 0, awaited: 0 };
    shares.set(filter, share);
    return share;
  };
  for (const member of members) shareOf(member, member.knownKeys);
  for (const { contenders } of lines)
    for (const [place, contender] of contenders.entries()) shareOf(contender)[place === 0 ? 'owned' : 'awaited']++;
  const unreadable = lines.filter(({ problem }) => problem !== undefined).length;
  const keys = await census.countKeys(members);
  const details: ShardsDetails = {
    keys,
    unowned: Math.max(keys - lines.length, 0),
    owned: lines.length - unreadable,
    awaited: lines.filter(isAwaited).length,
    unreadable,
    keyLists: new Set(members.map(({ list }) => list)).size,
    shares: [...shares.values()].sort((a, b) => compare(a.label, b.label)).slice(0, SHARES_MAX),
    shareCount: shares.size,
    countedAt: Date.now(),
  };
  counts.set(details, { census, lines });
  return { value: { details }, pauseMs: lines.length / KEYS_PER_MS };
}

const isAwaited = ({ contenders }: KeyLine): boolean => contenders.length > 1;

async function readContents(
  { recipe: { details } }: Source<ShardsDetails>,
  { id, state, from }: ContentsQuery,
): Promise<Reading<ShardsContents>> {
  const count = details && counts.get(details);
  if (count === undefined) return { value: { total: 0, keys: [] } };
  const isWanted = (line: KeyLine): boolean => {
    if (id !== '') return unescaped(line.name) === id;
    if (state === 'awaited') return isAwaited(line);
    return state === '' || line.contenders.some((contender) => filterOf(contender) === state);
  };
  const wanted = count.lines.filter(isWanted);
  const page = wanted.slice(from, from + CONTENTS_PAGE_SIZE);
  const lines = await Promise.all(page.map(({ name }) => count.census.readLine(name)));
  return { value: { total: wanted.length, keys: lines.map(toKey) } };
}

const toKey = ({ name, contenders: [owner, ...waiters], problem }: KeyLine): ShardKey => ({
  label: toLabel(unescaped(name)),
  owner,
  waiters: waiters.slice(0, WAITERS_MAX),
  waiterCount: waiters.length,
  problem,
});
