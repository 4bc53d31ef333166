/** Runs the load generator `zkload.c`. It uses very little CPU, unlike one written in Node. It needs Linux. */
import { spawn, spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';

let program: string | undefined;

/** Compiles it on first use, unless ZKLOAD names another build. */
function findProgram(): string {
  if (process.env.ZKLOAD) return process.env.ZKLOAD;
  const toFile = (path: string): string => fileURLToPath(new URL(path, import.meta.url));
  const { status } = spawnSync('cc', ['-O2', '-o', toFile('zkload'), toFile('../zkload.c'), '-lm'], {
    stdio: 'inherit',
  });
  if (status !== 0) throw new Error('bench/zkload.c could not be compiled: it needs Linux and a C compiler (gcc)');
  return toFile('zkload');
}

/** The fields of the load program's report that the benchmarks read. */
export interface LoadReport {
  readonly ops_per_s: number;
  readonly ops_per_cpu_s: number;
  /** The longest time without any reply. */
  readonly max_gap_ms: number;
  /** By kind of request. */
  readonly latency_us: Readonly<Record<string, { readonly p99: number; readonly p50: number; readonly max: number }>>;
}

/** Options of the load program, without their dashes. */
export type LoadOptions = Readonly<Record<string, string | number | true>>;

/** The servers that receive the load, and whose CPU time is measured. */
export interface LoadTarget {
  /** A comma-separated list of `host:port`. Connections are spread over them. */
  readonly hosts: string;
  readonly pids: readonly number[];
}

export async function runLoad({ hosts, pids }: LoadTarget, options: LoadOptions): Promise<LoadReport> {
  program ??= findProgram();
  const all: LoadOptions = { hosts, pid: pids.join(','), json: true, ...options };
  const words = Object.entries(all).flatMap(([name, value]) =>
    value === true ? [`--${name}`] : [`--${name}`, `${value}`],
  );
  const child = spawn(program, words, { stdio: ['ignore', 'pipe', 'inherit'] });
  let output = '';
  child.stdout.on('data', (bytes) => (output += bytes.toString()));
  const code = await new Promise<number | null>((resolve, reject) => {
    child.once('error', reject);
    child.once('close', resolve);
  });
  if (code !== 0) throw new Error(`${program} ${words.join(' ')} ended with ${code}`);
  return JSON.parse(output) as LoadReport; // The program's own format.
}
