/** Each entry point that a `package.json` publishes, with its source file. */
import { readFileSync } from 'node:fs';

export const readSource = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

/** The folder of each package, and that of its sources. */
const PACKAGES = [
  ['.', 'entry'],
  ...['client', 'recipes', 'server', 'protocol'].map((name) => [name, `${name}/src`]),
] as const;

export const entryPoints = PACKAGES.flatMap(([folder, sources]) => {
  const manifest: { name: string; exports: Record<string, { import?: string }> } = JSON.parse(
    readSource(`${folder}/package.json`),
  );
  return Object.entries(manifest.exports).flatMap(([path, { import: built }]) =>
    built === undefined
      ? []
      : { name: manifest.name + path.slice(1), source: built.replace('./dist', sources).replace(/\.js$/, '.ts') },
  );
});
