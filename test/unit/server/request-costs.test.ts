/** What keeps short requests cheap. `bench/largest-arguments.ts` measures the times. */
import { expect, test } from 'vitest';
import { ErrorCode, OPEN_ACL, operations } from 'zookeeper-protocol-ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

const at = (path: string, data = '') => ({ path, data: Buffer.from(data), acl: OPEN_ACL, flags: 0, version: -1 });

test('another client gets its turn within a batch of getEphemerals', () => {
  const machine = new MemoryMachine();
  const [busy, other] = [machine.join(), machine.join()];
  busy.ask(operations.getEphemerals, { prefixPath: '/' }, { times: 100 });
  other.ask(operations.exists, { path: '/', watch: false });
  while (other.replies.length === 0) expect(machine.step()).toBe(true);
  expect(busy.replies).toHaveLength(1);
  machine.run();
  expect(busy.replies).toHaveLength(100);
});

test('the cached checksum of large data goes with the data', () => {
  const digests = ['a', 'b'].map((first) => {
    const machine = new MemoryMachine();
    const client = machine.join();
    client.ask(operations.create, at('/a', first.repeat(5000)));
    machine.run();
    const before = machine.server.database.tree.digest;
    client.ask(operations.setData, at('/a', 'c'.repeat(5000)));
    machine.run();
    return { before, after: machine.server.database.tree.digest };
  });
  expect(digests[0]?.before).not.toBe(digests[1]?.before);
  expect(digests[0]?.after).toBe(digests[1]?.after);
});

test.each([
  [256, ErrorCode.OK],
  [257, ErrorCode.MARSHALLING_ERROR],
])('a write below limits of %i bytes gets the code %i', (bytes, code) => {
  const machine = new MemoryMachine({ enforceQuota: true });
  const client = machine.join();
  client.ask(operations.create, at('/zookeeper/quota/a'));
  client.ask(operations.create, at('/zookeeper/quota/a/zookeeper_limits', 'count=9'.padEnd(bytes, ',')));
  machine.run();
  client.ask(operations.create, at('/a'));
  machine.run();
  expect(client.replies.at(-1)?.err).toBe(code);
});

test.each([
  { name: 'at once', writes: 0, config: {} },
  { name: 'behind a write', writes: 1, config: {} },
  { name: 'through the throttle', writes: 1, config: { requestThrottleMaxRequests: 20 } },
])('large replies, asked for $name, leave 1 MiB a turn and stay in order', ({ writes, config }) => {
  const machine = new MemoryMachine(config);
  const client = machine.join();
  // 32 bytes each: 11 replies exceed 1 MiB.
  const acl = Array.from({ length: 3000 }, (_, i) => ({
    perms: 1,
    id: { scheme: 'digest', id: `${i}:x`.padEnd(14, 'x') },
  }));
  client.ask(operations.create, { ...at('/a'), acl: [...acl, ...OPEN_ACL] });
  machine.run();
  client.ask(operations.setData, at('/a'), { times: writes });
  client.ask(operations.getACL, at('/a'), { times: 40 });
  const { readlatency: reads } = machine.server.metrics.summaries;
  for (let before = reads.count; machine.step(); before = reads.count) expect(reads.count - before).toBeLessThan(12);
  client.ask(operations.setData, at('/a'));
  machine.run();
  expect(client.arrivals).toEqual(Array.from({ length: 42 + writes }, (_, i) => `${i + 1} 0`));
});
