/**
 * The code in the documents compiles, against what `npm run build` has made. A block whose first line names a file is a
 * whole program: the installation tests compile and run it.
 */

import { spawnSync } from 'node:child_process';
import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { fileOf } from '../../support/manual/blocks.fixture.ts';
import { blocksOf, isMissing, withImports } from '../../support/manual/document-blocks.fixture.ts';
import { USER_PAGES } from '../../support/manual/pages.fixture.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** What readers bring along. */
const assumed: Record<string, string> = {
  client: "declare const client: import('zookeeper-client-ts').CuratorFramework;",
  step: 'declare function step(token: bigint, signal: AbortSignal): Promise<void>;',
};

it('every TypeScript block in a document compiles', async () => {
  await mkdir(join(root, 'node_modules/.cache'), { recursive: true });
  const folder = await mkdtemp(join(root, 'node_modules/.cache/documents-'));
  try {
    let blocks = 0;
    for (const document of USER_PAGES) {
      for (const { code, line } of blocksOf(await readFile(join(root, document), 'utf8'))) {
        if (fileOf(code) !== undefined) continue;
        const declarations = Object.entries(assumed)
          .filter(([name]) => isMissing(code, name))
          .map(([, declaration]) => declaration);
        const { imports, body } = document.startsWith('docs/') ? withImports(code) : { imports: '', body: code };
        await writeFile(
          join(folder, `block-${++blocks}.ts`),
          [`// ${document}, line ${line}`, imports, ...declarations, body, 'export {};', ''].join('\n'),
        );
      }
    }
    expect(blocks).toBeGreaterThan(20);
    await writeFile(
      join(folder, 'tsconfig.json'),
      JSON.stringify({
        extends: join(root, 'tsconfig.base.json'),
        compilerOptions: {
          noEmit: true,
          composite: false,
          incremental: false,
          noUnusedLocals: false,
          noUnusedParameters: false,
          typeRoots: [join(root, 'node_modules/@types')],
          paths: {
            'curator-ts': [join(root, 'package/dist/index.d.ts')],
            'curator-ts/*': [join(root, 'package/dist/*.d.ts')],
          },
        },
        include: ['*.ts'],
      }),
    );
    const { status, stdout } = spawnSync(join(root, 'node_modules/.bin/tsc'), ['-p', folder], { encoding: 'utf8' });
    expect(stdout).toBe('');
    expect(status).toBe(0);
  } finally {
    await rm(folder, { recursive: true });
  }
});
