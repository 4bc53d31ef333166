/**
 * A rolldown plugin that lets users' bundlers drop croner from programs without a schedule. Croner does not declare
 * itself free of side effects, so a bundler keeps a part of it wherever it is imported. Our ES modules therefore import
 * it through a `.mjs` file: `sideEffects` in our package.json lists all files but that one.
 */
import { dirname, relative } from 'node:path/posix';

const FILE = 'shared/croner.mjs';

export const droppableCroner = {
  name: 'droppable-croner',
  renderChunk(code, { fileName, imports }, { format }) {
    if (format !== 'es' || !imports.includes('croner')) return null;
    const path = relative(dirname(fileName), FILE);
    return code.replace('from "croner"', `from "${path.startsWith('.') ? path : `./${path}`}"`);
  },
  generateBundle({ format }) {
    if (format !== 'es') return;
    this.emitFile({ type: 'asset', fileName: FILE, source: "export { CronDate, CronPattern } from 'croner';\n" });
  },
};
