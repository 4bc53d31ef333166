import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { run } from '../../support/process/user.fixture.ts';

interface Outcome {
  readonly status: string;
  /** In ms. */
  readonly duration: number;
}

/** Runs a file with the project's `npm test`, which must end by itself. Rejects with the output if a test fails. */
export async function runJest(
  { major, cwd }: { major: number; cwd: string },
  file: string,
  { skip }: TestContext,
): Promise<{ tests: Outcome[]; output: string }> {
  const [node = 0, minor = 0] = process.versions.node.split('.').map(Number);
  if (major >= 12 && (node < 24 || (node === 24 && minor < 9))) skip('jest can require Nest 12 from Node 24.9 on');
  const output = await run('npm', ['test', '--', '--json', '--outputFile=jest.json', file], { cwd });
  const { testResults } = JSON.parse(await readFile(join(cwd, 'jest.json'), 'utf8'));
  return { tests: testResults[0].assertionResults, output };
}
