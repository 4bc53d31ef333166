/** `zkserver recover` of both versions, each on a copy of the release's data. Today's server finds the same in both. */
import { globSync, mkdirSync, mkdtempSync, readdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ZooKeeper } from 'curator-ts';
import { ZooKeeperServer } from 'curator-ts/server';
import { describe, expect, inject, it } from 'vitest';
import { startProgram } from '../../support/process/program.fixture.ts';
import { readZnodes, SUPER, SUPER_DIGEST } from '../data/contents.js';
import { current, programOf, released, versions } from '../installed.ts';
import { here, RELEASES, unpack } from '../project.js';
import { run } from './run-command.ts';

const DATA = here('fixtures', RELEASES.at(-1), 'data.tgz');
/** Above all that a recovery derives from the clock. */
const FLOOR = 2n ** 62n;

function prepare(version, ...settings) {
  const cwd = mkdtempSync(join(inject('project'), 'recover-'));
  const dataDir = join(cwd, 'standalone');
  unpack(DATA, cwd, 'standalone');
  const lines = [`dataDir=${dataDir}`, 'clientPort=2181', 'extendedTypesEnabled=true', ...settings];
  writeFileSync(join(cwd, 'zoo.cfg'), lines.join('\n'));
  async function recover(words, env = {}) {
    const command = [programOf(version, 'zkserver'), 'recover', ...words, 'zoo.cfg'];
    const program = startProgram(process.execPath, command, { cwd, env });
    return { exitCode: await program.exited, output: program.stdout + program.stderr };
  }
  return { dataDir, recover };
}

/** The znodes, without the zxids that depend on the time of the recovery, and the next fencing token. */
async function open(dataDir) {
  const options = { clientPort: 0, clientPortAddress: '127.0.0.1', extendedTypesEnabled: true };
  await using server = await ZooKeeperServer.start({ ...options, dataDir, superDigest: SUPER_DIGEST });
  await using client = new ZooKeeper({ connectString: server.connectString });
  await client.addAuth('digest', SUPER);
  const znodes = Object.entries(await readZnodes(client)).map(([path, { pzxid: _, ...rest }]) => ({ path, ...rest }));
  return { znodes, token: (await client.create('/new')).stat.czxid };
}

describe('zkserver recover', () => {
  it.each([
    { words: [], lives: 4 },
    { words: ['--from', 'standalone/version-2/snapshot.2c.gz'], lives: 1 },
    { words: ['--accept-loss'], lost: 'version-2/log.85', lives: 3 },
    { words: ['--token-floor', `${FLOOR}`], lost: 'version-2', lives: 0, floor: FLOOR },
  ])('leaves the same data with $words', async ({ words, lost, lives, floor = 10n ** 18n }) => {
    const [was, is] = await Promise.all(
      versions.map(async (version) => {
        const { dataDir, recover } = prepare(version);
        if (lost !== undefined) rmSync(join(dataDir, lost), { recursive: true });
        const { exitCode, output } = await recover(words);
        expect(exitCode, output).toBe(0);
        const { znodes, token } = await open(dataDir);
        expect(token).toBeGreaterThan(floor);
        return znodes;
      }),
    );
    expect(was.filter(({ path }) => /^\/life \d$/.test(path))).toHaveLength(lives);
    expect(is).toEqual(was);
  });

  it('takes the list of --members', async () => {
    const members = [1, 2, 3].map((id) => `server.${id}=127.0.0.1:288${id}:388${id}:participant`);
    for (const version of versions) {
      const { dataDir, recover } = prepare(version, 'reconfigEnabled=true', 'initLimit=5', 'syncLimit=5', ...members);
      writeFileSync(join(dataDir, 'myid'), '1\n');
      const { exitCode, output } = await recover(['--members', members.slice(0, 2).join(' ')]);
      expect(exitCode, output).toBe(0);
      expect(/the members are: .*/.exec(output)[0].match(/server\.\d/g)).toEqual(['server.1', 'server.2']);
    }
  });

  it('stops at logs that its settings leave out, unless ZOO_IGNORED_SIGNS names their folder', async () => {
    for (const version of versions) {
      const { dataDir, recover } = prepare(version);
      const sign = join(dataDir, 'datalog');
      mkdirSync(join(sign, 'version-2'), { recursive: true });
      for (const name of readdirSync(join(dataDir, 'version-2')).filter((name) => !name.startsWith('snapshot.')))
        renameSync(join(dataDir, 'version-2', name), join(sign, 'version-2', name));
      expect(await recover(['--accept-loss'])).toEqual({ exitCode: 1, output: expect.stringContaining(sign) });
      const { exitCode, output } = await recover(['--accept-loss'], { ZOO_IGNORED_SIGNS: sign });
      expect(exitCode, output).toBe(0);
    }
  });
});

describe('the backup of a shared folder', () => {
  it('is restored by the other version, with the same data', async () => {
    const restore = async (saving, restoring) => {
      const cwd = mkdtempSync(join(inject('project'), 'backup-'));
      const [to, dataDir] = [join(cwd, 'backups'), join(cwd, 'restored')];
      unpack(DATA, cwd, 'embedded');
      const saved = await run(saving, 'zkserver', ['backup', '--to', to, `file:${join(cwd, 'embedded')}`]);
      expect(saved).toMatchObject({ exitCode: 0, errors: '' });
      const words = ['recover', '--from', join(to, globSync('backup-*', { cwd: to })[0]), '--data-dir', dataDir];
      expect(await run(restoring, 'zkserver', words)).toMatchObject({ exitCode: 0 });
      return (await open(dataDir)).znodes;
    };
    const [ofReleased, ofToday] = await Promise.all([restore(released, current), restore(current, released)]);
    expect(ofReleased.filter(({ path }) => /^\/life \d$/.test(path))).toHaveLength(2);
    expect(ofToday).toEqual(ofReleased);
  });
});
