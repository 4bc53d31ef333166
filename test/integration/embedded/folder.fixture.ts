/** Programs that share a folder, as processes on the packed tarball. */
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { TestContext } from 'vitest';
import { hostOf } from '../../support/embedded/journal.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';

const IMPORTS = `
import * as curator from 'curator-ts';
import { embedded } from 'curator-ts/embedded';
import { setTimeout as sleep } from 'node:timers/promises';
const { closeOnSignals, connect, lockManager } = curator;
const refused = (error) => {
  console.log(error.name + ' ' + error.code + ': ' + error.message);
  process.exit(3);
};
`;

/** Connects as `client`, or prints why not and exits with 3. */
export const connecting = (options = '{}', to = "embedded('./data')"): string =>
  `const client = await connect(${to}, ${options}).catch(refused);\nconsole.log('connected');\n`;

/** Asks for a lock, and keeps it until its signal fires. */
export const HOLDING = `
const held = lockManager(client, '/locks').request('a', ({ signal, token }) => {
  console.log('holds ' + token + ' at ' + Date.now());
  return new Promise((resolve) => signal.addEventListener('abort', resolve)).then(() => console.log('aborted'));
});
// It rejects after its signal, which the line above reports.
held.catch(() => undefined);
await sleep(100);
console.log('asked');
`;

export const heldAt = ({ stdout }: { readonly stdout: string }): number =>
  Number(/holds \d+ at (\d+)/.exec(stdout)?.[1]);

/** @returns a function that gives a test its own working directory */
export function usePlaces() {
  const installed = installExamples();
  let count = 0;
  return (test: TestContext) => {
    // Other users run programs here too.
    chmodSync(installed('.'), 0o755);
    const cwd = installed(`place-${++count}`);
    mkdirSync(cwd);
    const command = (name: string, ...words: string[]) =>
      startProgram(process.execPath, [installed(`node_modules/curator-ts/dist/${name}.js`), ...words], { cwd, test });
    const write = (code: string, imports = IMPORTS): string => {
      const file = `program-${++count}.mjs`;
      writeFileSync(join(cwd, file), imports + code);
      return file;
    };
    const start = (code: string, imports?: string) =>
      startProgram(process.execPath, [write(code, imports)], { cwd, test });
    return {
      cwd,
      data: join(cwd, 'data'),
      command,
      write,
      start,
      /** Starts a program, and waits for this output. */
      async startUntil(text: string | RegExp, code: string, imports?: string) {
        const program = start(code, imports);
        await program.prints(text);
        return program;
      },
      hostPid: (): number => hostOf(join(cwd, 'data')),
    };
  };
}

export const WITHOUT_IMPORT = IMPORTS.replace(/.*curator-ts\/embedded.*/, '');
