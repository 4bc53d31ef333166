/** Each entry point that a `package.json` publishes, with its source file. */
import { readdirSync, readFileSync } from 'node:fs';

export const readSource = (path: string): string => readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

/** The folder of each package, and that of its sources. */
const PACKAGES = [
  ['.', 'package/src'],
  ...['client', 'recipes', 'server', 'protocol'].map((name) => [name, `${name}/src`]),
] as const;

export const entryPoints = PACKAGES.flatMap(([folder, sources]) => {
  const manifest: { name: string; exports: Record<string, { import?: string }> } = JSON.parse(
    readSource(`${folder}/package.json`),
  );
  return Object.entries(manifest.exports).flatMap(([path, { import: built }]) =>
    built === undefined
      ? []
      : expand(manifest.name + path.slice(1), built.replace('./dist', sources).replace(/\.js$/, '.ts')),
  );
});

/** A pattern publishes every file below its folder. */
function expand(name: string, source: string): { name: string; source: string }[] {
  if (!name.includes('*')) return [{ name, source }];
  return readdirSync(new URL(`../../../${source.split('*')[0]}`, import.meta.url), {
    recursive: true,
    encoding: 'utf8',
  })
    .filter((file) => file.endsWith('.ts'))
    .map((file) => file.replaceAll('\\', '/').replace(/\.ts$/, ''))
    .sort()
    .map((match) => ({ name: name.replace('*', match), source: source.replace('*', match) }));
}
