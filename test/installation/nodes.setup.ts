/**
 * The versions of Node that the tests run programs with. They come from conda-forge by micromamba; or from `CURATOR_NODES`, a folder with a
 * folder for each version, such as `~/.nvm/versions/node`. Without either there is only the Node that runs the tests.
 */
import { existsSync } from 'node:fs';
import { mkdir, readdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { run } from '../support/process/user.fixture.ts';

/** `engines` admits 20.0, but conda-forge doesn't have it. */
export const OLDEST_NODE = 20.1;
const VERSIONS = [16, 18, 20, 22, 24, 26, OLDEST_NODE];

/** For each version, such as 24 or 20.1, the folder that has the newest such `node` and `npm`. */
export type Nodes = Readonly<Record<string, string>>;

/** @param folder where micromamba may install */
export async function findNodes(folder: string): Promise<Nodes> {
  const home = process.env.CURATOR_NODES ?? (await installNodes(folder));
  const found = (await readdir(home)).map((name) => join(home, name, 'bin'));
  const versions: [version: string, path: string][] = [];
  for (const path of [dirname(process.execPath), ...found.filter((path) => existsSync(join(path, 'node')))]) {
    versions.push([await run(join(path, 'node'), ['--version'], { cwd: home }), path]);
  }
  const nodes: Record<string, string> = {};
  for (const [version, path] of versions.sort(([a], [b]) => a.localeCompare(b, 'en', { numeric: true }))) {
    const [major, minor] = version.slice(1).split('.');
    nodes[`${major}`] = path;
    nodes[`${major}.${minor}`] = path;
  }
  return nodes;
}

async function installNodes(folder: string): Promise<string> {
  await mkdir(folder, { recursive: true });
  for (const version of VERSIONS) {
    const words = ['create', '--yes', '--quiet', '--channel', 'conda-forge', '--prefix', join(folder, String(version))];
    try {
      await run('micromamba', [...words, `nodejs=${version}`], { cwd: folder });
    } catch (error) {
      console.warn(
        `Node ${VERSIONS.join(', ')} can't be installed by micromamba, so the tests take what is here. ${error}`,
      );
      break;
    }
  }
  return folder;
}
