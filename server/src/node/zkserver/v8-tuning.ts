import { PerformanceObserver } from 'node:perf_hooks';
import { getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';

const MB = 1024 * 1024;

/**
 * Adjusts V8 for a server. This affects the whole process, so only the command calls it. It sets only numbers that V8
 * reads anew for each decision.
 * @param limitBytes the memory that the process should stay below
 */
export function tuneV8(
  versions: { readonly node: string } = process.versions,
  limitBytes = Number.POSITIVE_INFINITY,
): void {
  if ('bun' in versions || 'deno' in versions) return;
  // A write passes through a hundred small functions, so V8's limit of 920 bytes costs up to a tenth of the peak rate.
  // A much higher limit doubles the compiler's work, which slows the first requests of a fresh server.
  flag('max-inlined-bytecode-size-cumulative', /inlin/)(1_500);
  const setYoungFactor = flag('semi-space-growth-factor', /semi.space/);
  const setOldPercent = flag('heap-growing-percent', /heap.growing/);
  new PerformanceObserver(() => {
    const spaces = getHeapSpaceStatistics();
    const bytesOf = (name: string): number => spaces.find((space) => space.space_name === name)?.space_size ?? 0;
    // The young generation doubles, up to 16 MB. A burst of sessions would grow it further, and an idle process keeps
    // that memory. V8 reads `--max-semi-space-size` only at its start.
    setYoungFactor(bytesOf('new_space') < Math.min(12 * MB, limitBytes / 32) ? 2 : 1);
    // New buffers count toward the old generation's limit. With a small heap, they would cause several full collections
    // a second. 0 is V8's own rule.
    setOldPercent(bytesOf('old_space') < 32 * MB ? 400 : 0);
  }).observe({ entryTypes: ['gc'] });
}

/** Returns the setter of a flag. It does nothing if the operator passed a flag that matches `overriddenBy`. */
function flag(name: string, overriddenBy: RegExp): (value: number) => void {
  const isOverridden = overriddenBy.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`);
  let current: number | undefined;
  return (value) => {
    if (isOverridden || value === current) return;
    current = value;
    setFlagsFromString(`--${name}=${value}`);
  };
}
