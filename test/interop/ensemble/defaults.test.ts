/**
 * Three servers on one machine, Apache ZooKeeper's and mixed with ours: with nothing set but their ports, and with the second form in which
 * servers introduce themselves (`multiAddress.enabled`).
 */
import { describe, it } from 'vitest';
import { whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { java } from '../../support/apache/ensemble-runners.fixture.ts';
import { expectOneTree, Writers } from '../../support/ensemble/ensemble-checks.fixture.ts';
import {
  EnsembleOfProcesses,
  type EnsembleOptions,
  ours,
  settingsWith,
} from '../../support/ensemble/ensemble-processes.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`interop/ensemble-defaults is skipped: ${missing}`);

const MULTI_ADDRESS = { settings: settingsWith('multiAddress.enabled=true') };

describe.skipIf(missing !== undefined)('an ensemble on one machine works', () => {
  it.each<[string, EnsembleOptions]>([
    ['of Java, with all but its ports default', { runners: [java, java, java], isAllElseDefault: true }],
    ['of two of Java and one of ours, the same', { runners: [java, java, ours], isAllElseDefault: true }],
    ['of one of Java and two of ours, the same', { runners: [ours, java, ours], isAllElseDefault: true }],
    ['of two of Java and one of ours, with multiAddress.enabled', { runners: [java, ours, java], ...MULTI_ADDRESS }],
    ['of one of Java and two of ours, with multiAddress.enabled', { runners: [ours, java, ours], ...MULTI_ADDRESS }],
  ])('%s', async (_, options) => {
    await using ensemble = await EnsembleOfProcesses.start(options);
    await using writers = await Writers.start(ensemble.connectString, '/written');
    await writers.go(10);
    await expectOneTree(ensemble, await writers.stop());
  });
});
