/** Bundles the console's page into four static files. */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const toFile = (path) => fileURLToPath(new URL(`../${path}`, import.meta.url));
const changedAt = (path) => statSync(toFile(path), { throwIfNoEntry: false })?.mtimeMs ?? 0;

const SOURCES = 'console/page';
const OTHER_INPUTS = ['console/src/api.ts', 'console/src/wording.ts', 'console/package.json', 'build/console-page.js'];
const STYLES = ['base', 'frame', 'recipes', 'tree'];

/** Does nothing if the folder is newer than every input. */
export async function buildConsolePage(folder) {
  const sources = readdirSync(toFile(SOURCES), { recursive: true }).map((file) => join(SOURCES, file));
  const script = `${folder}/main.js`;
  if ([...sources, ...OTHER_INPUTS].every((input) => changedAt(input) < changedAt(script))) return;
  mkdirSync(toFile(folder), { recursive: true });
  for (const file of ['index.html', 'icon.svg'])
    copyFileSync(toFile(`${SOURCES}/${file}`), toFile(`${folder}/${file}`));
  copyFileSync(toFile('node_modules/preact/LICENSE'), toFile(`${folder}/LICENSE-preact`));
  const styles = STYLES.map((name) => readFileSync(toFile(`${SOURCES}/style/${name}.css`), 'utf8'));
  writeFileSync(toFile(`${folder}/style.css`), styles.join('\n'));
  const { build } = await import('rolldown');
  await build({
    input: toFile(`${SOURCES}/main.tsx`),
    platform: 'browser',
    tsconfig: false,
    transform: { jsx: { runtime: 'automatic', importSource: 'preact' } },
    output: { file: toFile(script), format: 'esm', minify: true },
  });
}
