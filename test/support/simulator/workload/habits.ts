/** What clients of other libraries do, and ours doesn't. Each seed draws habits for each client. */
import type { SeededRandom } from '../../../../simulator/src/machine/random.ts';

export interface Habits {
  /** The xids start at 1 on each connection, as kazoo's do. */
  readonly restartsXids: boolean;
  /** The probability, in each turn and on each new connection, of a deep pipeline that is left behind at a move. */
  readonly burstRate: number;
  /** The probability, at the same moments, of a second connect request for the session. */
  readonly twinRate: number;
  /** The size of the largest value. */
  readonly valueBytesMax: number;
}

/** The largest value that fits into a request of 1 MiB. */
export const VALUE_BYTES_MAX = 1024 * 1024 - 100;

/** Large values are rare, because they cost the most time. */
export const drawValueBytesMax = (random: SeededRandom): number =>
  [VALUE_BYTES_MAX, 70_000, 2000, 2000][Math.floor(random.next() * 12)] ?? 0;

export function drawHabits(random: SeededRandom, valueBytesMax: number): Habits {
  const rate = (high: number): number => (random.next() < 0.35 ? high : 0);
  return { restartsXids: random.next() < 0.5, burstRate: rate(0.08), twinRate: rate(0.15), valueBytesMax };
}
