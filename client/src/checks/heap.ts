/** The one figure of the machine that `memory-limits.ts` needs. */

const MIB = 1024 * 1024;

/** V8's limit includes up to this much for young objects. What waits for long is not among them. */
const YOUNG_BYTES_MAX = 96 * MIB;

/** Node's default on a large machine. */
const SIMULATED_BYTES = 4096 * MIB;

let measured: number | undefined;

/** How large this thread's heap may grow, as by `--max-old-space-size`. A simulation gets the same figure on each machine. */
export function heapBytesMax(): number {
  if (Reflect.get(process, Symbol.for('curator-ts.ports')) !== undefined) return SIMULATED_BYTES;
  measured ??= process.getBuiltinModule('node:v8').getHeapStatistics().heap_size_limit;
  return Math.max(measured - YOUNG_BYTES_MAX, measured / 4);
}
