import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run } from '../../support/process/user.fixture.ts';

interface Outcome {
  readonly status: string;
  /** In ms. */
  readonly duration: number;
}

/** Runs a file with the project's `npm test`, which must end by itself. Rejects with the output if a test fails. */
export async function runJest({ cwd }: { cwd: string }, file: string): Promise<{ tests: Outcome[]; output: string }> {
  const output = await run('npm', ['test', '--', '--json', '--outputFile=jest.json', file], { cwd });
  const { testResults } = JSON.parse(await readFile(join(cwd, 'jest.json'), 'utf8'));
  return { tests: testResults[0].assertionResults, output };
}
