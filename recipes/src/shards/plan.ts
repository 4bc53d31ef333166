/**
 * Which instance should ask for which key: rendezvous hashing with a cap on each share (Thaler and Ravishankar; Mirrokni,
 * Thorup and Zadimoghaddam, "Consistent Hashing with Bounded Loads").
 *
 * What must always hold:
 * - Each key that some instance knows goes to one that knows it.
 * - The plan depends only on the members and their keys, so all instances compute the same. It is part of the layout.
 */
import { fingerprintOf, type KeyList, type Member, mix } from './layout.ts';

/** A key's fingerprint → the instance that should own it. */
export type Plan = ReadonlyMap<number, Member>;

/** How far a share may exceed its mean. A tighter cap moves more keys between instances that stay. */
const CAP_FACTOR = 1.25;
/** A sum of fractions may miss a whole number by less than this. */
const ROUNDING = 1e-6;

interface Share {
  readonly member: Member;
  readonly seed: number;
  /** What it would get if each key were split evenly among the instances that know it. */
  mean: number;
  room: number;
}

/** The instances that know a key. Keys with the same ones share this array. */
type Candidates = readonly Share[];

/** @param members sorted by uuid @param lists by name. A member whose list is missing gets no keys. */
export function planOf(members: readonly Member[], lists: ReadonlyMap<string, KeyList>): Plan {
  const shares = members.map((member): Share => ({ member, seed: fingerprintOf(member.uuid) | 0, mean: 0, room: 0 }));
  const candidatesOf = toCandidates(shares, lists);
  capShares(shares, candidatesOf.values());
  const plan = new Map<number, Member>();
  for (const key of Float64Array.from(candidatesOf.keys()).sort()) {
    const share = choose(key, candidatesOf.get(key) ?? []);
    if (share === undefined) continue;
    share.room--;
    plan.set(key, share.member);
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

function capShares(shares: readonly Share[], ofEachKey: Iterable<Candidates>): void {
  const keyCounts = new Map<Candidates, number>();
  for (const candidates of ofEachKey) keyCounts.set(candidates, (keyCounts.get(candidates) ?? 0) + 1);
  for (const [candidates, count] of keyCounts) for (const share of candidates) share.mean += count / candidates.length;
  for (const share of shares)
    share.room = Math.max(Math.ceil(share.mean - ROUNDING), Math.floor(share.mean * CAP_FACTOR + ROUNDING));
}

/** The candidate with the highest score among those that have room, or else among all. */
function choose(key: number, candidates: Candidates): Share | undefined {
  const mixed = mix(key);
  let best: Share | undefined;
  let bestScore = -1;
  for (const share of candidates) {
    const score = mix(mix(mixed ^ share.seed) + share.seed) + (share.room > 0 ? 2 ** 32 : 0);
    if (score <= bestScore) continue;
    best = share;
    bestScore = score;
  }
  return best;
}
