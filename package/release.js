/**
 * `npm run release -- VERSION` sets the version, requires the gate and the full run, packs, tags, and keeps the release
 * for the tests across versions. It pushes and publishes nothing. After a failed check, mend the cause and run it again.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { read, toFile, write } from './files.js';
import { manifestOf } from './manifests.js';
import { filesWithVersion } from './version.js';

const cwd = toFile('');
const git = (...words) => execFileSync('git', words, { cwd, encoding: 'utf8' }).trim();
const hasChanges = () => git('status', '--porcelain') !== '';

function stop(problem) {
  console.error(problem);
  process.exit(1);
}

function run(command, ...words) {
  if (spawnSync(command, words, { cwd, stdio: 'inherit' }).status === 0) return;
  stop(`The release stops, because \`${[command, ...words].join(' ')}\` failed.`);
}

function commit(subject) {
  if (!hasChanges()) return;
  run('git', 'add', '--all');
  run('git', 'commit', '--quiet', '--message', `release: ${subject}`);
}

const version = process.argv.slice(2).join(' ');
const tag = `v${version}`;
const current = manifestOf('.').version;
if (!/^\d+\.\d+\.\d+$/.test(version)) stop(`Name one version of three numbers, as in: npm run release -- ${current}`);
if (version.localeCompare(current, 'en', { numeric: true }) < 0) stop(`Choose ${current} or a later version.`);
if (git('tag', '--list', tag) !== '') stop(`The tag ${tag} exists. Choose a later version.`);
if (!read('CHANGELOG.md').includes(`\n## ${version}\n`)) stop(`Add the section "## ${version}" to CHANGELOG.md.`);
if (hasChanges()) stop('Commit or remove your changes first.');

for (const [path, text] of filesWithVersion(version)) write(path, text);
commit(`set the version to ${version}`);
run('bash', '.ci/run');
run('bash', '.ci/full');
if (hasChanges()) stop('Files have changed during the checks. Commit or remove the changes, and start again.');

mkdirSync(toFile('tarballs'), { recursive: true });
run('npm', 'pack', '--silent', '--pack-destination', 'tarballs');
run('git', 'tag', '--annotate', '--message', `curator-ts ${version}`, tag);
run(process.execPath, 'test/released/keep.js', tag);
commit(`keep ${version} for the tests across versions`);
console.log(
  `${tag} is tagged, and its package is tarballs/curator-ts-${version}.tgz. Nothing was pushed or published.`,
);
console.log('Give its new programs their drivers next: see "A new release" in test/released/README.md.');
