import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { constants } from 'node:os';
import { getHeapStatistics } from 'node:v8';
import type { MemoryPlan } from '../../config/scripts/memory-limit.ts';

/** V8 reads the size of its heap only at its start. So a server that needs a larger one runs in a second process. */

const MIB = 1024 * 1024;
/** Set in that process. Its standard input ends when the first process does. */
const MARK = 'ZKSERVER_HAS_PARENT';
const PASSED_ON = ['SIGTERM', 'SIGINT', 'SIGHUP'] as const;

/** The flag for Node, if Java's flags ask for more heap than this process has. An operator's flag for Node wins. */
export function heapArgumentsFor({ heapBytes = 0 }: MemoryPlan): string[] {
  const isOverridden = /max.old.space/.test(`${process.execArgv} ${process.env.NODE_OPTIONS}`);
  if (isOverridden || heapBytes <= getHeapStatistics().heap_size_limit) return [];
  return [`--max-old-space-size=${Math.ceil(heapBytes / MIB)}`];
}

/** Runs this command again, with more arguments for Node. @returns its exit code */
export async function runAgainWith(nodeArguments: readonly string[]): Promise<number> {
  const child = spawn(process.execPath, [...nodeArguments, ...process.execArgv, ...process.argv.slice(1)], {
    env: { ...process.env, [MARK]: '1' },
    stdio: ['pipe', 'inherit', 'inherit'],
    // Otherwise Ctrl-C would reach it twice, and the second one would not let it finish.
    detached: process.platform !== 'win32',
  });
  for (const signal of PASSED_ON) process.on(signal, () => child.kill(signal));
  const [code, signal] = (await once(child, 'exit')) as [number, null] | [null, NodeJS.Signals];
  return code ?? 128 + constants.signals[signal as NodeJS.Signals];
}

/** Lets a kill of the first process end the server too. */
export function dieWithParent(): void {
  if (process.env[MARK] === undefined) return;
  process.stdin.on('close', () => process.kill(process.pid, 'SIGKILL')).resume();
  process.stdin.unref();
}
