import { describe } from 'vitest';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { describeNetworkOutages } from '../../support/client/network-outages.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)('with Apache ZooKeeper,', () => {
  describeNetworkOutages('a client', () => startApacheZooKeeper());
});
