/** What a client without a logger prints beside a real server. `simulate/default-output.test.ts` walks the recipes. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { CuratorFramework, connect } from 'zookeeper-client-ts';
import { InterProcessMutex, lockManager } from 'zookeeper-recipes-ts';
import { TestingClock, TestingServer } from 'zookeeper-server-ts/testing';

function noteLines(): string[] {
  const lines: string[] = [];
  const write = vi.spyOn(process.stderr, 'write').mockImplementation((line) => lines.push(String(line).trim()) > 0);
  onTestFinished(() => write.mockRestore());
  return lines;
}

it('a client names an address that refuses it after two seconds, and only once', async () => {
  const lines = noteLines();
  const clock = new TestingClock();
  await using server = await TestingServer.start();
  await server.stop();
  const builder = CuratorFramework.builder({ clock, sessionTimeoutMs: 16_000 }).connectString(server.connectString);
  await using client = builder.build();
  await client.start().waitForState('SUSPENDED');
  await clock.advance(2_100);
  const line = `no session could be opened yet (${server.connectString}: connect ECONNREFUSED`;
  expect(lines).toEqual([expect.stringContaining(line)]);
  await clock.advance(20_000);
  expect([client.state, lines.length]).toEqual(['LOST', 1]);
});

it('a client prints nothing if another of its addresses accepts it', async () => {
  const lines = noteLines();
  const clock = new TestingClock();
  await using server = await TestingServer.start({ clock });
  await using stopped = await TestingServer.start();
  await stopped.stop();
  const hosts = `${stopped.connectString},${server.connectString}`;
  const clients = await Promise.all(Array.from({ length: 8 }, () => connect(hosts, { clock })));
  await clock.advance(5_000);
  await Promise.all(clients.map((client) => client.close()));
  expect(lines).toEqual([]);
});

it('a client says that the servers have ended its session, and what it held', async () => {
  const lines = noteLines();
  await using server = await TestingServer.start();
  const client = await connect(server.connectString);
  await new InterProcessMutex(client, '/import').acquire();
  const lost = client.waitForState('LOST');
  await server.expireSession(client.sessionId);
  await lost;
  await client.close();
  // On a busy machine, the lock may have its own line before that.
  expect(lines.join('\n')).toMatch(/lost .*the lock \/import: /);
  expect(lines.at(-1)).toMatch(/^zookeeper:framework lost the session.*: session 0x\w+ has ended on the servers$/);
});

it('a client with a short session has named the address when it is LOST', async () => {
  const lines = noteLines();
  await using server = await TestingServer.start();
  await server.stop();
  await using client = CuratorFramework.builder({ sessionTimeoutMs: 200 }).connectString(server.connectString).build();
  await client.start().waitForState('LOST');
  expect(lines).toEqual([expect.stringMatching(/no session could be opened.*ECONNREFUSED/)]);
});

it.each([
  [
    'releases',
    (client, block) => lockManager(client, '/locks').request('import', block),
    /lost .*the lock \/locks\/import: /,
  ],
  [
    'only closes',
    (client, block) => new InterProcessMutex(client, '/import').acquire().then(block),
    /lost the session and the lock \/import: /,
  ],
])(
  'a holder that blocks the event loop for longer than its session, and then %s, prints its loss',
  async (_, hold, line) => {
    const lines = noteLines();
    await using server = await TestingServer.start();
    const client = await connect(server.connectString, { sessionTimeoutMs: 1_000 });
    const { sessionTimeoutMs } = client.zookeeper;
    await hold(client, () => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, sessionTimeoutMs));
    await client.close();
    expect(lines).toEqual([expect.stringMatching(line)]);
  },
);
