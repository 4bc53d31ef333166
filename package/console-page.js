/** Bundles the console's page into four static files. */
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { basename } from 'node:path';
import { build } from 'rolldown';
import { toFile } from './files.js';

const SOURCES = 'console/page';
const FOLDER = 'console/dist/page';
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

export async function buildConsolePage() {
  rmSync(toFile(FOLDER), { recursive: true, force: true });
  mkdirSync(toFile(FOLDER), { recursive: true });
  for (const file of ['index.html', 'icon.svg'])
    copyFileSync(toFile(`${SOURCES}/${file}`), toFile(`${FOLDER}/${file}`));
  const styles = STYLES.map((name) => readFileSync(toFile(`${SOURCES}/style/${name}.css`), 'utf8'));
  writeFileSync(toFile(`${FOLDER}/style.css`), styles.join('\n'));
  await build({
    input: toFile(`${SOURCES}/main.tsx`),
    plugins: [kinds],
    platform: 'browser',
    tsconfig: false,
    transform: { jsx: { runtime: 'automatic', importSource: 'preact' } },
    output: { file: toFile(`${FOLDER}/main.js`), format: 'esm', minify: true },
  });
}

/** Puts the built files into the module that would read them. A user's bundler copies no files that lie beside the code. */
export const withPageFiles = {
  name: 'with-page-files',
  load(id) {
    if (id !== toFile('console/dist/http/page-files.js')) return null;
    const files = readdirSync(toFile(FOLDER)).map((name) => [name, readFileSync(toFile(`${FOLDER}/${name}`), 'utf8')]);
    const code = `const files = new Map(${JSON.stringify(files)});\nexport const readPageFile = async (name) => files.get(name);`;
    return { code, map: { mappings: '' } };
  },
};
