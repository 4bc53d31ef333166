/** The goodbye of a process that dies of an error, on Apache's server. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import {
  type ApacheZooKeeper,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { CLOG, startLeader, THROW } from '../../support/client/exiting-leader.fixture.ts';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)('a leader that dies of an error is gone with its process', () => {
  let server: ApacheZooKeeper;
  beforeAll(async () => {
    server = await startApacheZooKeeper({ config: { maxSessionTimeout: 60_000 } });
  });
  afterAll(() => server?.stop());

  const READS = `
    await client.setData('/leader', Buffer.alloc(500_000));
    for (let count = 0; count < 20; count++) void client.getData('/leader');
    await new Promise(setImmediate);`;

  it.each([
    ['is idle', '', false],
    ['has replies that nobody has read', READS, false],
    ['is clogged', CLOG, false],
    ['is silent', '', true],
  ])('if its connection %s', async (_, before, isSilent) => {
    await using proxy = await TcpProxy.start(Number(server.connectString.split(':')[1]));
    const { connectString } = isSilent ? proxy : server;
    const leader = await startLeader({ connectString, end: before + THROW });
    await using client = await connect(server.connectString);
    expect(await client.getChildren('/leader')).toHaveLength(1);
    proxy.silence(undefined, { onlyPresent: true });
    expect((await leader.end()).code).toBe(1);
    // The server may have deleted the empty container.
    expect((await client.checkExists('/leader'))?.numChildren ?? 0).toBe(0);
  });
});
