import { readFileSync } from 'node:fs';
import { totalmem } from 'node:os';
import { bufferSizesFor } from '../../config/buffer-sizes.ts';
import type { ServerConfigOptions } from '../../config/config.ts';
import { type MemoryPlan, planMemory } from '../../config/scripts/memory-limit.ts';
import type { RunLog } from '../../ports.ts';
import { limitSpentBuffers } from '../spent-buffers.ts';
import { cgroupMemoryLimit } from './cgroup.ts';
import type { Configuration } from './zoo-cfg-file.ts';

const MIB = 1024 * 1024;
/** Node itself, the smallest buffers, and some room for a tree. */
const ENOUGH_BYTES = 128 * MIB;

/** @throws ConfigError */
export function memoryPlanOf({ config, heapFlags }: Configuration): MemoryPlan {
  const machineBytes = totalmem();
  const constrained = cgroupMemoryLimit(readIfPossible);
  return planMemory({
    setting: config.memoryBytesMax,
    variable: process.env.ZOO_MEMORY_LIMIT,
    containerBytes: constrained < machineBytes ? constrained : undefined,
    machineBytes,
    heapFlags,
  });
}

function readIfPossible(path: string): string | undefined {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    // Only Linux has these files, and a group has them only for its controllers.
    return undefined;
  }
}

/** Makes the process follow the limit. @returns the settings, without the sizes that now come from it */
export function followLimit(
  { config, places }: Configuration,
  { limit, warnings }: MemoryPlan,
  runLog: RunLog,
): ServerConfigOptions {
  for (const warning of warnings) runLog.warn(warning);
  if (limit === undefined) return config;
  const line = `memory is sized for ${Math.round(limit.bytes / MIB)} MiB, by ${limit.source}`;
  if (limit.bytes >= ENOUGH_BYTES) runLog.info(line);
  else runLog.warn(`${line}; the process may need ${ENOUGH_BYTES / MIB} MiB even for a small tree`);
  limitSpentBuffers(limit.bytes / 16);
  const defaults = Object.keys(bufferSizesFor(config)).filter((key) => key in config && !places.has(key));
  return { ...config, ...Object.fromEntries(defaults.map((key) => [key, undefined])), memoryBytesMax: limit.bytes };
}
