/**
 * Which instance should ask for which key: rendezvous hashing (Thaler and Ravishankar) with a cap on each share.
 *
 * Each pair of key and instance has a score. A key goes to the instance with its highest score. An instance above its
 * cap keeps the keys that score highest, and the others go to their next best (deferred acceptance, Gale and Shapley).
 *
 * What must always hold:
 * - Each key that some instance knows goes to one that knows it, even if all of those are full.
 * - The plan depends only on the members and their keys, so all instances compute the same. It is part of the layout.
 * - For that reason the shares are even only if all members ask for it.
 */
import { fingerprintOf, type KeyList, type Member, mix, wantsEven } from './layout.ts';

/** A key's fingerprint → the instance that should own it. */
export type Plan = ReadonlyMap<number, Member>;

/** How far a share may exceed its mean. A tighter cap moves more keys between instances that stay. */
const CAP_FACTOR = 1.25;
/** A sum of fractions may miss a whole number by less than this. */
const ROUNDING = 1e-6;
const SCORE_LIMIT = 2 ** 32;

interface Share {
  readonly member: Member;
  readonly seed: number;
  /** What it would get if each key were split evenly among the instances that know it. */
  mean: number;
  readonly keys: number[];
}

/** The instances that know a key. Keys with the same ones share this array. */
type Candidates = readonly Share[];

/** @param members sorted by uuid @param lists by name. A member whose list is missing gets no keys. */
export function planOf(members: readonly Member[], lists: ReadonlyMap<string, KeyList>): Plan {
  const shares = members.map((member): Share => ({ member, seed: seedOf(member), mean: 0, keys: [] }));
  const candidatesOf = toCandidates(shares, lists);
  addMeans(candidatesOf.values());
  const plan = new Map<number, Member>();
  const unplaced = [...candidatesOf.keys()];
  const offer = (key: number, scoreLimit: number): void => {
    const candidates = candidatesOf.get(key) ?? [];
    const next = bestOf(key, candidates, scoreLimit);
    (next?.keys ?? unplaced).push(key);
    const share = next ?? bestOf(key, candidates, SCORE_LIMIT);
    if (share !== undefined) plan.set(key, share.member);
  };
  for (const capOf of members.every(wantsEven) ? EVEN_CAPS : [roomyCapOf]) {
    const isOverCap = (share: Share): boolean => share.keys.length > capOf(share);
    for (const key of unplaced.splice(0)) offer(key, SCORE_LIMIT);
    for (let full = shares.find(isOverCap); full !== undefined; full = shares.find(isOverCap))
      for (const key of takeSurplus(full, capOf(full))) offer(key, scoreOf(key, full.seed));
  }
  return plan;
}

function toCandidates(shares: readonly Share[], lists: ReadonlyMap<string, KeyList>): Map<number, Candidates> {
  const candidatesOf = new Map<number, Candidates>();
  for (const name of new Set(shares.map(({ member }) => member.list))) {
    const added = shares.filter(({ member }) => member.list === name);
    const extended = new Map<Candidates | undefined, Candidates>();
    for (const key of lists.get(name)?.fingerprints ?? []) {
      const before = candidatesOf.get(key);
      const after = extended.get(before) ?? [...(before ?? []), ...added];
      extended.set(before, after);
      candidatesOf.set(key, after);
    }
  }
  return candidatesOf;
}

function addMeans(ofEachKey: Iterable<Candidates>): void {
  const keyCounts = new Map<Candidates, number>();
  for (const candidates of ofEachKey) keyCounts.set(candidates, (keyCounts.get(candidates) ?? 0) + 1);
  for (const [candidates, count] of keyCounts) for (const share of candidates) share.mean += count / candidates.length;
}

/** There is always room to spare. With exactly one key for each of 20 instances, a join would move half of them. */
const roomyCapOf = ({ mean }: Share): number => Math.floor(Math.max(mean * CAP_FACTOR, mean + 1) + ROUNDING);

/** Each share is filled to the mean, rounded down. Only then may it get one of the remaining keys. */
const EVEN_CAPS = [0, 1].map((extra) => (share: Share) => Math.floor(share.mean + ROUNDING) + extra);

const takeSurplus = ({ keys, seed }: Share, cap: number): number[] =>
  keys.sort((a, b) => scoreOf(b, seed) - scoreOf(a, seed) || a - b).splice(cap);

export const seedOf = ({ uuid }: Member): number => fingerprintOf(uuid) | 0;

export const scoreOf = (key: number, seed: number): number => mix(mix(key ^ seed) + seed);

/** The candidate with the highest score below the limit. */
function bestOf(key: number, candidates: Candidates, scoreLimit: number): Share | undefined {
  let best: Share | undefined;
  let bestScore = -1;
  for (const share of candidates) {
    const score = scoreOf(key, share.seed);
    if (score <= bestScore || score >= scoreLimit) continue;
    best = share;
    bestScore = score;
  }
  return best;
}
