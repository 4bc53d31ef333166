/** Joins the compiler's output, because Node loads a few large files much faster than hundreds of small ones. */
import { existsSync, readFileSync } from 'node:fs';
import { build } from 'rolldown';
import { toFile } from './files.js';

/** Passes each file on unchanged, with the compiler's source map. So the joined maps lead to the TypeScript sources. */
const withSourceMaps = {
  name: 'with-source-maps',
  load(file) {
    if (!existsSync(`${file}.map`)) return null;
    const map = JSON.parse(readFileSync(`${file}.map`, 'utf8'));
    return { code: readFileSync(file, 'utf8'), map, moduleSideEffects: true };
  },
};

/** Takes rolldown's options. */
export const join = ({ output, plugins = [], ...options }) =>
  build({
    cwd: toFile(''),
    platform: 'node',
    tsconfig: false,
    plugins: [...plugins, withSourceMaps],
    // On a busy machine, it would advise those who install the package to tune the build.
    checks: { bundlerTimings: false },
    // The source maps say where each line comes from.
    experimental: { attachDebugInfo: 'none' },
    ...options,
    output: { keepNames: true, comments: { jsdoc: false }, sourcemap: true, sourcemapExcludeSources: true, ...output },
  });
