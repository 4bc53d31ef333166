/** The versions that the published packages ask for. With an exact one, users would get a fix only with our next release. */
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';

type Versions = Readonly<Record<string, string>>;

interface Manifest {
  readonly name: string;
  readonly private?: boolean;
  readonly workspaces?: readonly string[];
  readonly dependencies?: Versions;
  readonly optionalDependencies?: Versions;
  readonly peerDependencies?: Versions;
}

const root = new URL('../../../', import.meta.url);
const read = (path: string): string => readFileSync(new URL(path, root), 'utf8');
const manifestOf = (folder: string): Manifest => JSON.parse(read(`${folder}/package.json`));

const folders = ['.', ...(manifestOf('.').workspaces ?? [])].filter((folder) => !manifestOf(folder).private);
const manifests = folders.map(manifestOf);
/** Our own packages are released together, and use each other's internals. So they name one version. */
const asked = manifests
  .flatMap((each) => Object.entries({ ...each.dependencies, ...each.optionalDependencies, ...each.peerDependencies }))
  .filter(([name]) => !manifests.some((each) => each.name === name));

const sources = folders
  .slice(1)
  .flatMap((folder) =>
    readdirSync(new URL(`${folder}/src`, root), { recursive: true }).map((file) => `${folder}/src/${file}`),
  )
  .filter((file) => /(?<!\.test|\.fixture)\.ts$/.test(file))
  .map(read);

describe.each([...new Map(asked)])('%s', (name, range) => {
  it('has one range in all packages, and no exact version', () => {
    expect(range).toMatch(/^(\*|[~^]\d+\.\d+\.\d+)$/);
    expect(asked.filter(([other, itsRange]) => other === name && itsRange !== range)).toEqual([]);
  });

  it('gets only patches if we import an inner file, which a minor version may move', () => {
    expect(range.startsWith('~')).toBe(sources.some((text) => text.includes(` from '${name}/`)));
  });

  it('is explained in the manual', () => {
    expect(read('docs/internals/dependencies.md')).toContain(`\`${name}\``);
  });
});

it('the lock file has no package of Nest or of the site, which an install from git would fetch', () => {
  const paths = Object.keys(JSON.parse(read('package-lock.json')).packages);
  expect(paths).toContain('node_modules/rolldown');
  expect(paths.filter((path) => /@nestjs\/|typedoc|vitepress|mermaid/.test(path))).toEqual([]);
});
