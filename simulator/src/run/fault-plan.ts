/** Faults are drawn as a list before they start. Each draw has its own key, so removing a fault leaves the others. */
import type { FaultKind } from '../api.ts';
import { Draws, wordOf } from '../machine/random.ts';

export const FAULT_KINDS: readonly FaultKind[] = [
  'freeze',
  'kill',
  'sigterm',
  'cutOff',
  'disconnect',
  'slowCall',
  'serverCrash',
  'serverSplit',
];
/** On average. */
const FAULT_EVERY_MS = 25_000;
/** In session timeouts. Half of the faults end the session, whatever timeout the program has chosen. */
const SHORT = [0.005, 1] as const;
const LONG = [1, 2.5] as const;

/** One call of `faults`. */
export interface Round {
  /** Counts the calls of its run. */
  readonly index: number;
  readonly forMs: number;
  /** Those that the test allows, and that can occur in its world. */
  readonly kinds: readonly FaultKind[];
  readonly hasServices: boolean;
}

export interface PlannedFault {
  readonly round: Round;
  readonly kind: FaultKind;
  /** From the call of `faults`. */
  readonly afterMs: number;
  /** In session timeouts of its victim. */
  readonly length: number;
  /** Picks the victim, and the details. */
  readonly choice: number;
  /** An aimed fault waits for a call of a service or a request to the servers, and strikes the sender. */
  readonly aim: { readonly at: 'call' | 'request'; readonly skips: number } | undefined;
}

export function planFaults(seed: number, round: Round): PlannedFault[] {
  const { forMs, kinds, hasServices } = round;
  const draws = new Draws(seed, `faults/${round.index}`);
  // A bug that needs one kind twice is found sooner in a run with few kinds.
  const drawn = kinds.filter((kind) => draws.chance(0.5, wordOf(kind)));
  const enabled = drawn.length > 0 ? drawn : kinds;
  const count = draws.between([1, Math.max(3, Math.round((2 * forMs) / FAULT_EVERY_MS))], wordOf('count'));
  if (forMs === 0 || enabled.length === 0) return [];
  return Array.from({ length: count }, (_, index) => {
    const fraction = (what: string) => draws.u32(wordOf(what), index) / 2 ** 32;
    const kind = enabled[Math.floor(fraction('kind') * enabled.length)] as FaultKind; // the fraction is below 1
    const isLong = fraction('long') < 0.5;
    const [min, max] = isLong ? LONG : SHORT;
    const share = fraction('length');
    const isAimed = kind === 'slowCall' || (!kind.startsWith('server') && fraction('aimed') < 0.5);
    const at =
      kind === 'slowCall' || (hasServices && kind !== 'disconnect' && fraction('at') < 0.7) ? 'call' : 'request';
    return {
      round,
      kind,
      afterMs: Math.floor(fraction('time') * forMs),
      // Most short faults are very short. No `**`: its last digit differs between versions of Node.
      length: min + (max - min) * (isLong ? share : share * share),
      choice: draws.u32(wordOf('choice'), index),
      // Work comes in bursts. Without `skips`, only the first call of a burst would be struck.
      aim: isAimed ? { at, skips: Math.floor(fraction('skips') * 4) } : undefined,
    };
  });
}
