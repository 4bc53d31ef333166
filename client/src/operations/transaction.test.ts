/** What a transaction hands to the session: every option of the fluent form and of `client.op`. */
import { describe, expect, it, vi } from 'vitest';
import { CreateMode, OPEN_ACL, READ_ACL } from 'zookeeper-protocol-ts';
import { RetryNTimes } from '../connection/retry-policies.ts';
import { CuratorFramework } from '../framework/framework.ts';
import { FakeServer } from './fake-server.fixture.ts';

/** A client whose data are compressed by writing them backwards, and what its session was asked to do together. */
async function started() {
  const server = new FakeServer();
  const reverse = (_path: string, data: Uint8Array) => Uint8Array.from(data).reverse();
  const client = CuratorFramework.builder()
    .connectString(server.connectString)
    .namespace('ns')
    .defaultData('me')
    .compressionProvider({ compress: reverse, decompress: reverse })
    .retryPolicy(new RetryNTimes(0, 0))
    .ports(server.ports)
    .build()
    .start();
  await server.clock.settle();
  const multi = vi.spyOn(client.zookeeper, 'multi').mockResolvedValue([]);
  const sent = async (committed: Promise<unknown>) => {
    await server.clock.settle();
    await committed;
    return multi.mock.calls
      .at(-1)?.[0]
      .map((operation) =>
        'data' in operation ? { ...operation, data: Buffer.from(operation.data ?? []).toString() } : operation,
      );
  };
  return { client, sent };
}

describe('a transaction', () => {
  it('does what each operation is told, in either style', async () => {
    const { client, sent } = await started();
    const { op } = client;
    const ttl = { mode: CreateMode.PERSISTENT_WITH_TTL, acl: READ_ACL, ttlMs: 5000 };
    const expected = [
      { kind: 'create', path: '/ns/a', mode: CreateMode.PERSISTENT, acl: OPEN_ACL, data: 'me', ttlMs: undefined },
      { kind: 'create', path: '/ns/b', ...ttl, data: 'cba' },
      { kind: 'setData', path: '/ns/c', data: 'abc', version: undefined },
      { kind: 'setData', path: '/ns/d', data: 'cba', version: 3 },
      { kind: 'delete', path: '/ns/e', version: 4 },
      { kind: 'check', path: '/ns/f', version: 5 },
    ];
    const fluent = client
      .transaction()
      .create()
      .forPath('/a')
      .and()
      .create()
      .withMode('PERSISTENT_WITH_TTL')
      .withACL(READ_ACL)
      .withTtl(5000)
      .compressed()
      .forPath('/b', 'abc')
      .setData()
      .forPath('/c', 'abc')
      .setData()
      .withVersion(3)
      .compressed()
      .forPath('/d', 'abc')
      .delete()
      .withVersion(4)
      .forPath('/e')
      .check()
      .withVersion(5)
      .forPath('/f');
    expect(await sent(fluent.commit())).toEqual(expected);
    const operations = [
      op.create('/a'),
      op.create('/b', { ...ttl, data: 'abc', compressed: true }),
      op.setData('/c', 'abc'),
      op.setData('/d', 'abc', { version: 3, compressed: true }),
      op.delete('/e', { version: 4 }),
      op.check('/f', { version: 5 }),
    ];
    expect(await sent(client.transaction(operations))).toEqual(expected);
  });

  it('is committed once, and takes nothing more', async () => {
    const { client, sent } = await started();
    const transaction = client.transaction().delete().forPath('/a');
    expect(await sent(transaction.commit())).toEqual([{ kind: 'delete', path: '/ns/a', version: undefined }]);
    await expect(transaction.commit()).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    expect(() => transaction.delete().forPath('/b')).toThrow('it was committed before');
  });
});
