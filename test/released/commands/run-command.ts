/** The commands of a release and of today. A version is the folder in which its packages are installed. */
import { type ExecFileException, execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inject } from 'vitest';

export const released = join(inject('project'), 'released');
export const current = inject('project');
export const versions = [released, current];

export const manifestOf = (version: string, name: string) =>
  JSON.parse(readFileSync(join(version, 'node_modules', name, 'package.json'), 'utf8'));

/** What `npx` would run. The command may name its package: `zkcli of curator-ts`. */
export function programOf(version: string, command: string): string {
  const [bin = '', name = bin === 'zkcli' ? 'zookeeper-client-ts' : 'zookeeper-server-ts'] = command.split(' of ');
  return join(version, 'node_modules', name, manifestOf(version, name).bin[bin]);
}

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
