/** The defaults that `docs/reference/client.md` states for a client without options. */
import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { connect, GzipCompressionProvider } from 'zookeeper-client-ts';
import { OPEN_ACL } from 'zookeeper-protocol-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { TestingClock, TestingServer } from 'zookeeper-server-ts/testing';
import { FakeServer } from '../../../client/src/operations/fake-server.fixture.ts';

describe('without a server', () => {
  async function failureOf({ clock }: FakeServer, call: Promise<unknown>) {
    const start = clock.now();
    const failure = call.then(
      () => expect.unreachable(),
      ({ code }) => ({ code, afterMs: clock.now() - start }),
    );
    await clock.advance(120_000);
    return failure;
  }

  it('connect rejects after 15 s', async () => {
    const server = new FakeServer();
    server.stop();
    const connecting = connect(server.connectString, { ports: server.ports });
    expect(await failureOf(server, connecting)).toEqual({ code: 'CONNECTION_LOSS', afterMs: 15_000 });
  });

  it('a call fails after about a minute', async () => {
    const server = new FakeServer();
    const connecting = connect(server.connectString, { ports: server.ports });
    await server.clock.settle();
    await using client = await connecting;
    server.stop();
    await server.clock.settle();
    const { code, afterMs } = await failureOf(server, client.getData('/'));
    expect(code).toBe('CONNECTION_LOSS');
    expect(afterMs).toBeGreaterThanOrEqual(60_000);
    expect(afterMs).toBeLessThan(75_000);
  });
});

it('a client asks for a session of 40 s', async () => {
  await using server = await TestingServer.start({ maxSessionTimeoutMs: 600_000 });
  await using client = await connect(server.connectString);
  expect(client.zookeeper.sessionTimeoutMs).toBe(40_000);
});

it('a znode is open to every client', async () => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  await client.create('/settings');
  expect((await client.getACL('/settings')).acl).toEqual(OPEN_ACL);
});

it('the wait for a lock has no limit, and timeoutMs does not limit the work under it', async () => {
  const clock = new TestingClock();
  await using server = await TestingServer.start({ clock, tickTimeMs: 2000 });
  await using client = await connect(server.connectString, { clock });
  await using rival = await connect(server.connectString, { clock });
  const work = async (held: { isHeld(): boolean }) => {
    const waiting = new InterProcessMutex(rival, '/lock').acquire();
    await clock.advance(300_000);
    expect(held.isHeld()).toBe(true);
    return { waiting };
  };
  const { waiting } = await new InterProcessMutex(client, '/lock').using(work, { timeoutMs: 60_000 });
  expect((await waiting).isHeld()).toBe(true);
});

it('decompression stops at 64 MiB', async () => {
  const mebibyte = gzipSync(Buffer.alloc(2 ** 20));
  const largest = Buffer.concat(Array.from({ length: 64 }, () => mebibyte));
  const gzip = new GzipCompressionProvider();
  expect((await gzip.decompress('/a', largest)).length).toBe(2 ** 26);
  await expect(gzip.decompress('/a', Buffer.concat([largest, gzipSync('x')]))).rejects.toThrow(RangeError);
});
