/** The declarations, with each compiler and each kind of module. */
import { join } from 'node:path';
import { describe, expect, inject, it } from 'vitest';
import { IMPORTS, inFunction, JOB, PRINT, RIGHT, run, write } from '../support/process/user.fixture.ts';

const folder = inject('folder');
const KINDS = {
  nodenext: { module: 'nodenext' },
  bundler: { module: 'preserve', moduleResolution: 'bundler' },
  commonjs: { module: 'commonjs' },
};

/** Every entry point is imported, so that all declarations are read. */
const right = `${IMPORTS}
import * as server from 'curator-ts/server';
import * as setup from 'curator-ts/testing/setup';
import * as simulator from 'curator-ts/testing/simulate';
import * as rx from 'curator-ts/rx';
import * as protocol from 'curator-ts/protocol';
export const entryPoints = [server, setup, simulator, rx, protocol];
${inFunction(JOB + PRINT)}`;
const wrong = `
import { connect } from 'curator-ts';
export async function main() {
  const client = await connect('localhost:2181');
  const n: number = (await client.getData('/a')).data;
  return n;
}`;

interface Output {
  readonly cwd: string;
  readonly problems: readonly string[];
}

async function compile(version: number, name: string, options: object, main = right): Promise<Output> {
  const compilerOptions = { target: 'es2022', strict: true, outDir: 'out', ...options };
  const cwd = await write(join(folder, `typescript${version}-${name}`), {
    'package.json': { private: true, type: name.startsWith('commonjs') ? 'commonjs' : 'module' },
    'tsconfig.json': { compilerOptions, files: ['main.ts', 'wrong.ts'] },
    'main.ts': main,
    'wrong.ts': wrong,
  });
  const compiler = join(folder, `node_modules/typescript${version}/bin/tsc`);
  const output = await run(process.execPath, [compiler, '--pretty', 'false'], { cwd }).catch(String);
  return { cwd, problems: output.split('\n').filter((line) => /: error /.test(line)) };
}

describe.each([5, 7])('TypeScript %d', (version) => {
  describe.each(Object.entries(KINDS))('%s', (kind, options) => {
    it.each([
      ['with types: ["node"]', `${kind}-types`, { types: ['node'] }],
      ['without', kind, {}],
    ])('%s', async (_, name, types) => {
      // The declarations are the same for each kind of module. TypeScript 5 takes ten seconds to check them.
      const skipLibCheck = version === 5 && kind !== 'nodenext';
      const { cwd, problems } = await compile(version, name, { ...options, ...types, skipLibCheck });
      expect(problems).toEqual([
        expect.stringMatching(/^wrong\.ts\(5,9\): error TS2322: .* is not assignable to type 'number'/),
      ]);
      expect(await run(process.execPath, ['out/main.js'], { cwd })).toBe(`${RIGHT}\n`);
    });
  });
});

it('TypeScript 4.9 is told what is needed', async () => {
  const { problems } = await compile(4, 'nodenext', { ...KINDS.nodenext, types: [] }, IMPORTS);
  expect(problems[0]).toMatch(/^main\.ts.*needs-typescript-5\.0-or-later\.d\.ts' is not a module/);
});
