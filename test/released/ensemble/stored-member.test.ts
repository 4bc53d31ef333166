/** The folders of a member, as each release has written them. */
import { cpSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { readEnsembleId, SESSION_MS, SUPER_DIGEST } from '../data/contents.js';
import { connect, endSessions, filesOf, unpackData, znodesOf } from '../data/stored-folders.ts';
import { released } from './released-server.ts';

it.for(inject('formats'))(
  'an ensemble goes on with a member of $name, and brings its data to a new one and a released one',
  async (format) => {
    const { folder, contents } = unpackData(format.folder);
    const { sessions, znodes, ensembleId } = contents.member;
    await using ensemble = await EnsembleOfProcesses.prepare({
      runners: [ours, ours, ours, released],
      settings: settingsWith(
        // No member may give up on another because the machine is busy.
        'initLimit=300',
        'syncLimit=300',
        'dataDir=data',
        'dataLogDir=log',
        `maxSessionTimeout=${SESSION_MS}`,
        `DigestAuthenticationProvider.superDigest=${SUPER_DIGEST}`,
      ),
    });
    const [whole, purged] = ensemble.members.map((member) => member.folder);
    for (const target of [whole, purged]) {
      const keepsId = (source) => !source.endsWith('myid');
      cpSync(join(folder, 'member'), target, { recursive: true, filter: keepsId });
    }
    const files = [filesOf(join(purged, 'data/version-2'), 'snapshot'), filesOf(join(purged, 'log/version-2'), 'log')];
    for (const file of files.flatMap((each) => each.slice(0, -1))) rmSync(file);
    await ensemble.startAll();
    // Each server writes it when it starts.
    const { '/zookeeper/config': _, ...expected } = znodes;
    for (const { connectString } of ensemble.members) {
      const { '/zookeeper/config': _, ...found } = await znodesOf(connectString);
      expect(found).toEqual(expected);
    }
    if (ensembleId !== undefined) {
      for (const member of ensemble.members)
        await expect.poll(() => readEnsembleId(join(member.folder, 'data'))).toBe(ensembleId);
    }
    await using client = await connect(ensemble.connectString);
    const { stat } = await client.create('/new');
    const epoch = readFileSync(join(folder, 'member/data/version-2/acceptedEpoch'), 'utf8');
    expect(stat.czxid >> 32n).toBeGreaterThan(BigInt(epoch));
    await endSessions(ensemble.member(3).connectString, { sessions, znodes });
  },
);
