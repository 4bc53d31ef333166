/** The README's first program, and what shows that its processes share a folder. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import { hostOf } from '../embedded/journal.fixture.ts';
import { root } from '../process/user.fixture.ts';
import { blocksOf } from './blocks.fixture.ts';

export const [FIRST_PROGRAM = ''] = blocksOf('ts', await readFile(join(root, 'README.md'), 'utf8'));

export const LEADING = /^leading, with fencing token (\d+)$/m;
/** The other lines of a process that runs alone. */
export const OTHERS = [/^importing$/m, /^sending to ann@example.org$/m, /^greeting: hello$/m];
export const WAITING = /^zookeeper:recipe waiting at \/master behind /m;

export const tokenIn = (output: string): bigint => BigInt(LEADING.exec(output)?.[1] ?? expect.unreachable(output));

/** The id of the process that hosts `./data`. */
export const hostIn = (cwd: string): number => hostOf(join(cwd, 'data'));

/** Fails if a hand-over has waited for a session to time out. A new host gives each session its whole timeout again. */
export async function expectAtOnce(handOver: () => Promise<unknown>): Promise<void> {
  const began = performance.now();
  await handOver();
  expect(performance.now() - began).toBeLessThan(14_000);
}
