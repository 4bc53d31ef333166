/** Bundles the console's page into four static files. */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { build } from 'rolldown';
import { toFile } from './files.js';

const SOURCES = 'console/page';
const STYLES = ['base', 'frame', 'recipes', 'contents', 'tree'];

/** The module `page:kinds`. It finds the files in `kind/`, so a new kind of recipe needs no entry in a second table. */
const kinds = {
  name: 'kinds',
  resolveId: (id) => (id === 'page:kinds' ? `\0${id}` : null),
  load(id) {
    if (id !== '\0page:kinds') return null;
    const files = readdirSync(toFile(`${SOURCES}/kind`)).filter((file) => file.endsWith('.tsx'));
    const imports = files.map(
      (file, at) => `import { look as look${at} } from ${JSON.stringify(toFile(`${SOURCES}/kind/${file}`))};`,
    );
    const entries = files.map((file, at) => `${JSON.stringify(basename(file, '.tsx'))}: look${at}`);
    return `${imports.join('\n')}\nconst looks = { ${entries} };\nexport const lookOf = (kind) => looks[kind];`;
  },
};

export async function buildConsolePage(folder) {
  mkdirSync(toFile(folder), { recursive: true });
  for (const file of ['index.html', 'icon.svg'])
    copyFileSync(toFile(`${SOURCES}/${file}`), toFile(`${folder}/${file}`));
  copyFileSync(toFile('node_modules/preact/LICENSE'), toFile(`${folder}/LICENSE-preact`));
  const styles = STYLES.map((name) => readFileSync(toFile(`${SOURCES}/style/${name}.css`), 'utf8'));
  writeFileSync(toFile(`${folder}/style.css`), styles.join('\n'));
  await build({
    input: toFile(`${SOURCES}/main.tsx`),
    plugins: [kinds],
    platform: 'browser',
    tsconfig: false,
    transform: { jsx: { runtime: 'automatic', importSource: 'preact' } },
    output: { file: toFile(`${folder}/main.js`), format: 'esm', minify: true },
  });
}
