/** The pages of the repository, by reader. Their paths begin at its root. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { blocksOf } from './blocks.fixture.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The pages of these folders, without those of folders below them. */
export const pagesIn = (...folders: string[]): string[] =>
  folders.flatMap((folder) =>
    readdirSync(join(root, folder))
      .filter((name) => name.endsWith('.md'))
      .map((name) => `${folder}/${name}`),
  );

export const USER_PAGES = [
  'README.md',
  'CHANGELOG.md',
  ...pagesIn('docs', 'docs/start', 'docs/guides', 'docs/operate', 'docs/reference', 'docs/migrate'),
];

/** The tutorial says that the manual's programs compile with these. */
export const { compilerOptions: TUTORIAL_OPTIONS }: { compilerOptions: object } = JSON.parse(
  blocksOf('json', readFileSync(join(root, 'docs/start/tutorial.md'), 'utf8')).join(''),
);

/** What the manual tells its reader to type, to run a file of `examples/`. */
export const commandOf = (example: string): string => `npx tsx node_modules/curator-ts/examples/${example}`;

export const proseOf = (page: string): string => readFileSync(join(root, page), 'utf8').replace(/^```.*?^```/gms, '');

/** The rows of each table, its heading first. */
export const tablesOf = (text: string): string[][][] =>
  (text.match(/(^\|.*\n)+/gm) ?? []).map((table) =>
    table
      .trim()
      .split('\n')
      .filter((_, index) => index !== 1)
      .map((row) =>
        row
          .split(/(?<!\\)\|/)
          .slice(1, -1)
          .map((cell) => cell.trim()),
      ),
  );
