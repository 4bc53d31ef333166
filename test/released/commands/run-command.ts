/** Runs a command of the release or of today. */
import { type ExecFileException, execFile } from 'node:child_process';
import { programOf } from '../installed.ts';

export const run = (version: string, command: string, words: readonly string[], input = '') =>
  new Promise((resolve) => {
    const options = { maxBuffer: 2 ** 26 };
    const done = (error: ExecFileException | null, output: string, errors: string) =>
      resolve({ exitCode: error?.code ?? 0, errors, lines: output.trim().split('\n') });
    execFile(process.execPath, [programOf(version, command), ...words], options, done).stdin?.end(input);
  });

/** The names of all fields and the types of their values: times, ids and numbers of lines differ. */
export function shapeOf(value: unknown): unknown {
  if (Array.isArray(value)) return [...new Set(value.map((each) => JSON.stringify(shapeOf(each))))].sort();
  if (value === null || typeof value !== 'object') return typeof value;
  return Object.fromEntries(
    Object.entries(value).map(([name, each]) => [name, name === 'code' ? each : shapeOf(each)]),
  );
}
