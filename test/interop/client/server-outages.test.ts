import { describe } from 'vitest';
import {
  OUTLASTS_RESTART_MS,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { describeServerOutages } from '../../support/client/server-outages.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)('Apache ZooKeeper', () => {
  describeServerOutages('as its clients see it,', () =>
    startApacheZooKeeper({ config: { maxSessionTimeout: OUTLASTS_RESTART_MS } }),
  );
});
