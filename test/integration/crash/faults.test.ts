// @module-tag long
import { mkdtemp } from 'node:fs/promises';
import { it } from 'vitest';
import { checkKillsAndFreezes, FAULTS } from '../../support/crash/faults.fixture.ts';
import { lacksLinux } from '../../support/crash/needs.fixture.ts';
import { EnsembleOfProcesses, ours } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';

const inProject = installExamples();

it.skipIf(lacksLinux())(
  `${FAULTS} kills and freezes give no two holders, no falling token, no lost job, and no early end of a frozen holder`,
  async () => {
    await using ensemble = await EnsembleOfProcesses.start({ runners: [ours, ours, ours] });
    await checkKillsAndFreezes(await mkdtemp(inProject('faults-')), ensemble.connectString);
  },
);
