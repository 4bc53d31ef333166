/** Settings from their whole allowed range. The checks must hold with any of them. */
import type { SeededRandom } from '../../../simulator/src/machine/random.ts';

const INT_MAX = 2 ** 31 - 1;

/** The lowest and the highest value of each setting. */
const RANGES: Readonly<Record<string, readonly [number, number]>> = {
  snapCount: [2, INT_MAX],
  commitLogCount: [1, INT_MAX],
  logQueuedBytesMax: [1, Number.MAX_SAFE_INTEGER],
  globalOutstandingLimit: [1, INT_MAX],
  request_throttle_max_requests: [1, INT_MAX],
  txnLogSizeLimitInKb: [1, INT_MAX],
  snapSizeLimitInKb: [1, INT_MAX],
  largeRequestThreshold: [1, INT_MAX],
  // The simulated disk really fills what is allocated.
  preAllocSize: [0, 2048],
};

const CHOICES: Readonly<Record<string, string>> = {
  'digest.enabled': 'false',
  'serializeLastProcessedZxid.enabled': 'false',
  'snapshot.compression.method': 'snappy',
  request_throttle_drop_stale: 'false',
  sessionSecretEnabled: 'false',
};

/** @returns lines for zoo.cfg, in one run of three. Each end of a range is as likely as a value of any magnitude. */
export function drawUnusualSettings(random: SeededRandom): string[] {
  if (random.next() >= 1 / 3) return [];
  const numbers = Object.entries(RANGES).map(([key, [lowest, highest]]) => {
    const between = Math.max(lowest, Math.floor(highest ** (random.next() ** 2)));
    return `${key}=${[lowest, highest, between, between][Math.floor(random.next() * 4)]}`;
  });
  const choices = Object.entries(CHOICES).map(([key, value]) => `${key}=${value}`);
  return [...numbers, ...choices].filter(() => random.next() < 0.4);
}

export interface Limits {
  readonly initLimit: number;
  readonly syncLimit: number;
}

/** In one run of four, limits from barely enough for the simulated disks to longer than most faults. */
export function drawLimits(random: SeededRandom): Limits {
  if (random.next() >= 1 / 4) return { initLimit: 10, syncLimit: 5 };
  const between = (lowest: number, highest: number) => Math.round(lowest * (highest / lowest) ** random.next());
  return { initLimit: between(5, 60), syncLimit: between(2, 40) };
}
