import { ConfigError } from '../config.ts';
import type { HeapFlag } from './start-scripts.ts';

/** A size, and who has set it. */
export interface MemorySize {
  readonly bytes: number;
  readonly source: string;
}

export interface MemorySources {
  /** `memoryBytesMax` of the settings. */
  readonly setting: number | undefined;
  /** The value of ZOO_MEMORY_LIMIT. */
  readonly variable: string | undefined;
  /** The limit of the container, if it has one. */
  readonly containerBytes: number | undefined;
  readonly machineBytes: number;
  readonly heapFlags: readonly HeapFlag[];
}

export interface MemoryPlan {
  /** The smallest of all limits. */
  readonly limit: MemorySize | undefined;
  /** The heap that Java's flags ask for, as far as the limit allows. */
  readonly heapBytes: number | undefined;
  readonly warnings: readonly string[];
}

const VARIABLE = 'ZOO_MEMORY_LIMIT';
const MIB = 1024 * 1024;
/** A smaller value has lost its unit. */
const VARIABLE_BYTES_MIN = MIB;

/** Reads a size as Java, Docker and Kubernetes write it. All units count in powers of 1024. */
function bytesIn(text: string): number | undefined {
  const [, digits, unit = ''] = /^(\d+(?:\.\d+)?)\s*(?:([kmgt])i?)?b?$/i.exec(text.trim()) ?? [];
  if (digits === undefined) return undefined;
  return Math.floor(Number(digits) * 1024 ** (unit === '' ? 0 : 'kmgt'.indexOf(unit.toLowerCase()) + 1));
}

/** @throws ConfigError for a ZOO_MEMORY_LIMIT that is no size */
export function planMemory({ setting, variable, containerBytes, machineBytes, heapFlags }: MemorySources): MemoryPlan {
  const told = variable?.trim() ? bytesIn(variable) : undefined;
  if (variable?.trim() && (told === undefined || told < VARIABLE_BYTES_MIN))
    throw new ConfigError(`${VARIABLE}: "${variable}" is no size for a server: write it like 512Mi or 2g`);
  const sizes = [
    { bytes: setting, source: 'memoryBytesMax' },
    { bytes: told, source: VARIABLE },
    { bytes: containerBytes, source: "the container's limit" },
  ].filter((size): size is MemorySize => size.bytes !== undefined);
  const { heap, warnings } = heapOf(
    heapFlags,
    sizes.reduce((least, { bytes }) => Math.min(least, bytes), machineBytes),
  );
  const [limit] = [...sizes, ...(heap === undefined ? [] : [heap])].sort((a, b) => a.bytes - b.bytes);
  return { limit, heapBytes: heap && limit?.bytes, warnings };
}

/** As in Java, the last flag of a kind counts, and a size beats a percentage. */
function heapOf(flags: readonly HeapFlag[], availableBytes: number) {
  const warnings: string[] = [];
  const found: { size?: MemorySize; share?: MemorySize } = {};
  for (const { flag, place } of flags) {
    const source = `${flag} of ${place}`;
    const size = /^-(?:Xmx|XX:MaxHeapSize=)(.*)/.exec(flag)?.[1];
    const percent = Number(/^-XX:MaxRAMPercentage=(.+)/.exec(flag)?.[1]);
    const bytes = size === undefined ? undefined : bytesIn(size);
    if (bytes) found.size = { bytes, source };
    else if (percent > 0 && percent <= 100)
      found.share = { bytes: Math.floor((availableBytes * percent) / 100), source };
    else if (/^-(Xms|XX:(Initial|MinHeapSize))/.test(flag))
      warnings.push(`${place}: ${flag} has no effect: the heap grows as needed`);
    else warnings.push(`${place}: ${flag} has no effect: set a size with -Xmx or ${VARIABLE}`);
  }
  return { heap: found.size ?? found.share, warnings };
}
