import { afterAll, beforeAll, describe } from 'vitest';
import {
  type ApacheZooKeeper,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { testLostReplies } from '../../support/client/lost-replies.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)("after a lost request or reply of Apache's server", () => {
  let server: ApacheZooKeeper;
  beforeAll(async () => {
    server = await startApacheZooKeeper();
  });
  afterAll(() => server.stop());

  testLostReplies(() => server.port);
});
