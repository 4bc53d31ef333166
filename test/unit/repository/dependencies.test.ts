/** The versions that the package asks for. With an exact one, users would get a fix only with our next release. */
import { describe, expect, it } from 'vitest';
import { filesBelow, read } from '../../../package/files.js';
import { manifestOf, PARTS } from '../../../package/manifests.js';

const { dependencies, optionalDependencies, peerDependencies, workspaces } = manifestOf('.');

const sources = PARTS.flatMap((part) => filesBelow(`${part}/src`).map((file) => `${part}/src/${file}`))
  .filter((file) => /(?<!\.test|\.fixture)\.ts$/.test(file))
  .map(read);

it('every workspace is private, so that only curator-ts is published', () => {
  expect(workspaces.filter((folder) => !manifestOf(folder).private)).toEqual([]);
});

describe.each(Object.entries({ ...dependencies, ...optionalDependencies, ...peerDependencies }))(
  '%s',
  (name, range) => {
    it('has a range, and no exact version', () => {
      expect(range).toMatch(/^(\*|[~^]\d+\.\d+\.\d+)$/);
    });

    it('gets only patches if we import an inner file, which a minor version may move', () => {
      expect(range.startsWith('~')).toBe(sources.some((text) => text.includes(` from '${name}/`)));
    });

    it('is explained in the manual', () => {
      expect(read('docs/internals/dependencies.md')).toContain(`\`${name}\``);
    });
  },
);

it('the lock file has no package of Nest or of the site, which an install from git would fetch', () => {
  const paths = Object.keys(JSON.parse(read('package-lock.json')).packages);
  expect(paths).toContain('node_modules/rolldown');
  expect(paths.filter((path) => /@nestjs\/|typedoc|vitepress|mermaid/.test(path))).toEqual([]);
});
