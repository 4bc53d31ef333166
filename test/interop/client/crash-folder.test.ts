import { mkdtemp } from 'node:fs/promises';
import { describe, it } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { checkKillsAndFreezes, FAULTS } from '../../support/crash/faults.fixture.ts';
import { EnsembleOfProcesses } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)("with a crashFolder on three of Apache's servers", () => {
  const inProject = installExamples();

  it(`${FAULTS} kills and freezes give no two holders, no falling token, no lost job, and no early end of a frozen holder`, async () => {
    await using ensemble = await EnsembleOfProcesses.start({ runners: [java, java, java] });
    await checkKillsAndFreezes(await mkdtemp(inProject('faults-')), ensemble.connectString);
  });
});
