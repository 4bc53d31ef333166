/** Gives `curator-ts` its types. Paths in this file lack the ending `.d.ts`. */
import { dirname, join, relative } from 'node:path/posix';
import { compile } from './compile.js';
import { read, write } from './files.js';
import { entryPointsOf, PARTS } from './manifests.js';

const BY_NAME = new Map(
  PARTS.flatMap((folder) => entryPointsOf(folder).map(({ name, stem }) => [name, `${folder}/src/${stem}`])),
);

/** It is for those who change the file, and no editor shows it. Only that of an entry point is for users. */
const FILE_COMMENT = /^\/\*\*(?:(?!\*\/).)*\*\/\n(?=import |\/\*\*)/s;

/**
 * Copies the declarations that these entry points reach. Imports between the packages become relative. The compiler writes
 * them a second time for this, without the `@internal` members, which our packages need of each other.
 */
export function copyDeclarations(stems) {
  compile('package/tsconfig.types.json');
  const files = new Set(stems.map((stem) => `package/src/${stem}`));
  for (const file of files) {
    const toImported = (target) =>
      target.startsWith('.') ? join(dirname(file), target.replace(/\.ts$/, '')) : BY_NAME.get(target);
    const text = read(`package/dist/types/${file}.d.ts`)
      .replace(file.startsWith('package/') ? '' : FILE_COMMENT, '')
      .replace(/^import '.*;\n?/gm, '')
      .replace(/\b(from |import\()(['"])([^'"]+)\2/g, (match, before, quote, target) => {
        const imported = toImported(target);
        if (imported === undefined) return match;
        files.add(imported);
        const path = relative(dirname(toPublished(file)), toPublished(imported));
        return `${before}${quote}${path.startsWith('.') ? path : `./${path}`}.js${quote}`;
      });
    write(`${toPublished(file)}.d.ts`, text);
  }
  for (const stem of stems) write(`dist/${stem}.d.ts`, `export * from './commonjs/${stem}.js';\n`);
  // package.json leads older compilers here: they say that this file is not a module.
  write('dist/needs-typescript-5.0-or-later.d.ts', '');
}

/** `client/src/rx` becomes `dist/commonjs/client/rx`, and `package/src/rx` becomes `dist/commonjs/rx`. */
const toPublished = (path) => join('dist/commonjs', path.replace('/src/', '/').replace(/^package\//, ''));
