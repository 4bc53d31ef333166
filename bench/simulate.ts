/**
 * `npm run bench -- simulate`: seeds per CPU second, for three workers that elect a leader and do one job a second,
 * through five simulated minutes of faults. Each size runs in a process of its own, because the simulator wraps globals.
 * SEEDS sets the number of seeds.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const SEEDS = Number(process.env.SEEDS ?? 1000);
/** Seeds per CPU second, by the number of servers. */
const GOALS = new Map([
  [1, 10],
  [3, 5],
]);

export interface SimulationFigures {
  readonly seedsPerCpuSecond: number;
  /** After a full collection, at each tenth of the seeds. */
  readonly heapMiB: readonly number[];
  readonly residentMiB: readonly number[];
}

export async function simulations(): Promise<void> {
  const program = fileURLToPath(new URL('simulate-process.js', import.meta.url));
  const range = (values: readonly number[]) => `${values[0]?.toFixed(1)} → ${values.at(-1)?.toFixed(1)}`;
  console.log(`${SEEDS} seeds on Node ${process.versions.node}. Memory: after a tenth of the seeds → at the end.\n`);
  console.log(`| servers | seeds per CPU second | goal | met | heap, MiB | resident, MiB |\n${'| --- '.repeat(6)}|`);
  for (const [size, goal] of GOALS) {
    const { stdout } = await promisify(execFile)(process.execPath, ['--expose-gc', program, `${size}`, `${SEEDS}`]);
    const { seedsPerCpuSecond: rate, heapMiB, residentMiB }: SimulationFigures = JSON.parse(stdout);
    const cells = [size, rate.toFixed(1), `at least ${goal}`, rate >= goal ? 'yes' : 'no'];
    console.log(`| ${[...cells, range(heapMiB), range(residentMiB)].join(' | ')} |`);
  }
}
