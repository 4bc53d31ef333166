/** The ensemble's id across versions: a recovery makes a new one, which members of the other version take or shun. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { connectThrough } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { run } from '../commands/run-command.ts';
import { readEnsembleId } from '../data/contents.js';
import { versions } from '../installed.ts';
import { released } from './released-server.ts';

const idOf = ({ folder }) => readEnsembleId(join(folder, 'data'));

describe('a recovered ensemble', () => {
  it.each([
    ['released', versions[0], [ours, ours, released]],
    ['current', versions[1], [released, released, ours]],
  ])(
    'the %s version recovers it for the other, and stays out until its folder is empty',
    async (_, version, runners) => {
      await using ensemble = await EnsembleOfProcesses.start({ runners });
      const [survivor, emptied, former] = ensemble.members;
      await using before = await connectThrough(survivor.connectString);
      await before.create('/kept');
      await before.close();
      await expect.poll(() => idOf(former)).toContain(',confirmed,');
      await ensemble.stopAll();

      expect(await run(version, 'zkserver', ['recover', join(survivor.folder, 'zoo.cfg')])).toMatchObject({
        exitCode: 0,
      });
      expect(idOf(survivor)).toContain(',recovered,');
      const [id] = idOf(survivor).split(',');
      const joinEmpty = async (member) => {
        await member.stop();
        rmSync(join(member.folder, 'data/version-2'), { recursive: true });
        await ensemble.restart(member);
        await ensemble.untilServing([member]);
        await expect.poll(() => idOf(member)).toContain(`${id},confirmed,`);
      };
      await ensemble.restart(survivor);
      await joinEmpty(emptied);

      await ensemble.restart(former);
      await expect.poll(() => former.output()).toContain('stays out');
      expect(await former.mode()).toBe('none');
      await joinEmpty(former);
      await using after = await connectThrough(former.connectString);
      expect(await after.checkExists('/kept')).toBeDefined();
    },
  );
});
