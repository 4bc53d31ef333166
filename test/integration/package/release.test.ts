/** The release script, in a small repository of its own. The checks and `keep.js` only record their calls there. */
import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { read } from '../../../package/files.js';
import { manifestOf } from '../../../package/manifests.js';
import { filesWithVersion } from '../../../package/version.js';

const { version } = manifestOf('.');
const COPIED = ['.gitignore', ...['release', 'version', 'manifests', 'files'].map((name) => `package/${name}.js`)];

function newRepository() {
  const cwd = mkdtempSync(join(tmpdir(), 'release-'));
  onTestFinished(() => rmSync(cwd, { recursive: true }));
  for (const [path, text] of [
    ...filesWithVersion(version),
    ...COPIED.map((path) => [path, read(path)]),
    ['CHANGELOG.md', '# Changelog\n\n## 90.0.0\n'],
    ['package/prepare.js', ''],
    ['.ci/run', 'echo gate; [ "$FAILS" != run ]'],
    ['.ci/full', 'echo full run; [ "$FAILS" != full ]'],
    ['test/released/keep.js', "(await import('node:fs')).writeFileSync('kept', process.argv[2]);"],
  ]) {
    mkdirSync(dirname(join(cwd, path)), { recursive: true });
    writeFileSync(join(cwd, path), text);
  }
  const env = { ...process.env, GIT_CONFIG_GLOBAL: '/dev/null' };
  const sh = (line) => spawnSync('bash', ['-ec', line], { cwd, env, encoding: 'utf8' });
  sh('git init; git config user.name test; git config user.email test@example.org; git add .; git commit -m start');
  return { cwd, sh };
}

it('every copy of the version is that of package.json, and the changelog has its section', () => {
  const differing = (each) => filesWithVersion(each).flatMap(([path, text]) => (text === read(path) ? [] : path));
  expect(differing(version)).toEqual([]);
  expect(differing('90.0.0')).toHaveLength(filesWithVersion(version).length);
  expect(read('CHANGELOG.md')).toContain(`\n## ${version}\n`);
});

it('a release sets the version, runs both checks, packs, tags and keeps the tag', { tags: ['long'] }, () => {
  const { cwd, sh } = newRepository();
  expect(sh('node package/release.js 90.0.0')).toMatchObject({
    status: 0,
    stdout: expect.stringMatching(/^gate\nfull run\n/),
  });
  expect(readdirSync(join(cwd, 'tarballs'))).toEqual(['curator-ts-90.0.0.tgz']);
  expect(JSON.parse(sh('git show v90.0.0:package.json').stdout).version).toBe('90.0.0');
  expect(sh('git status --porcelain; git show HEAD:kept').stdout).toBe('v90.0.0');
  expect(sh('node package/release.js 90.0.0').stderr).toContain('The tag v90.0.0 exists');
});

it.each([
  ['a malformed version', '', 'v90', 'three numbers'],
  ['an earlier version', '', '0.1.0', 'or a later version'],
  ['a version that the changelog lacks', '', '90.0.1', 'CHANGELOG.md'],
  ['uncommitted changes', 'touch new;', '90.0.0', 'Commit or remove'],
  ['a failed gate', 'FAILS=run', '90.0.0', '.ci/run` failed'],
  ['a failed full run', 'FAILS=full', '90.0.0', '.ci/full` failed'],
])('a release stops without a tag at %s', (_, before, wanted, message) => {
  const { sh } = newRepository();
  const { status, stderr } = sh(`${before} node package/release.js ${wanted}`);
  expect([status, stderr, sh('git tag').stdout]).toEqual([1, expect.stringContaining(message), '']);
});
