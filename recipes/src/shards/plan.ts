/**
 * Which instance should ask for which key: rendezvous hashing (Thaler and Ravishankar) with a cap on each share.
 *
 * Each pair of key and instance has a score. A key goes to the instance with its highest score. An instance above its
 * cap keeps the keys that score highest, and the others go to their next best (deferred acceptance, Gale and Shapley).
 *
 * What must always hold:
 * - Each key that some instance knows goes to one that knows it, even if all of those are full.
 * - The plan depends only on the members and their keys, so all instances compute the same. It is part of the layout.
 */
import { fingerprintOf, type KeyList, type Member, mix } from './layout.ts';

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
  const shares = members.map((member): Share => ({ member, seed: fingerprintOf(member.uuid) | 0, mean: 0, keys: [] }));
  const candidatesOf = toCandidates(shares, lists);
  addMeans(candidatesOf.values());
  const plan = new Map<number, Member>();
  const offer = (key: number, scoreLimit: number): void => {
    const candidates = candidatesOf.get(key) ?? [];
    const next = bestOf(key, candidates, scoreLimit);
    next?.keys.push(key);
    const share = next ?? bestOf(key, candidates, SCORE_LIMIT);
    if (share !== undefined) plan.set(key, share.member);
  };
  for (const key of candidatesOf.keys()) offer(key, SCORE_LIMIT);
  for (let full = shares.find(isOverCap); full !== undefined; full = shares.find(isOverCap))
    for (const key of takeSurplus(full)) offer(key, scoreOf(key, full));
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
const capOf = ({ mean }: Share): number => Math.floor(Math.max(mean * CAP_FACTOR, mean + 1) + ROUNDING);

const isOverCap = (share: Share): boolean => share.keys.length > capOf(share);

const takeSurplus = (share: Share): number[] =>
  share.keys.sort((a, b) => scoreOf(b, share) - scoreOf(a, share) || a - b).splice(capOf(share));

const scoreOf = (key: number, { seed }: Share): number => mix(mix(key ^ seed) + seed);

/** The candidate with the highest score below the limit. */
function bestOf(key: number, candidates: Candidates, scoreLimit: number): Share | undefined {
  let best: Share | undefined;
  let bestScore = -1;
  for (const share of candidates) {
    const score = scoreOf(key, share);
    if (score <= bestScore || score >= scoreLimit) continue;
    best = share;
    bestScore = score;
  }
  return best;
}
