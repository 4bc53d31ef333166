/** The pages of the repository, by reader. Their paths begin at its root. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { blocksOf } from './blocks.fixture.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/** The pages of these folders, without those of folders below them, such as the generated reference. */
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
