/** The usual uses of `crashFolder`. The other files here follow the rules of decision 25. */
import { readdirSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { CuratorFramework, connect } from 'zookeeper-client-ts';
import { LeaderLatch } from 'zookeeper-recipes-ts';
import { TestingClock } from 'zookeeper-server-ts/testing';
import { lacksLinux } from '../../support/crash/needs.fixture.ts';
import { startMachine } from './machine.fixture.ts';

describe.skipIf(lacksLinux())('with a crashFolder', () => {
  it('a neighbour closes the session of a killed leader, says so, and leads', async () => {
    const { hold, visit, server, signs } = await startMachine();
    const leader = await hold('a', { after: "await new curator.LeaderLatch(client, '/leader').start().leadership();" });
    const [dead = 0n] = server.sessions;
    const { client, warnings } = await visit();
    await using latch = new LeaderLatch(client, '/leader').start();

    await leader.kill();
    await latch.leadership({ timeoutMs: 60_000 });
    expect(warnings).toEqual([`closing the session 0x${dead.toString(16)}, because its process has died`]);
    await expect.poll(() => signs().length).toBe(1);
  });

  it("the first call of a restarted process comes after its predecessor's end, also with the builder", async () => {
    const { hold, folder, server } = await startMachine();
    await (await hold('a')).kill();
    const logger = { debug() {}, info() {}, warn() {}, error() {} };
    const builder = CuratorFramework.builder({ logger }).connectString(server.connectString).crashFolder(folder);
    await using client = builder.build().start();
    expect(await client.create('/holders/a', { mode: 'EPHEMERAL' })).toBe('/holders/a');
  });

  it('a shutdown leaves no sign, prints nothing, and needs no signal to end the process', async () => {
    const { hold, start, signs, holders } = await startMachine();
    const stopped = await hold('a', { after: 'curator.closeOnSignals(client, { timeoutMs: 8_000 });' });
    const script = start('b', { program: 'await (await curator.connect(hosts, options)).close();' });
    expect([await script.exited, await stopped.stop('SIGTERM')]).toEqual([0, 'SIGTERM']);
    expect([signs(), await holders(), stopped.stderr + script.stderr]).toEqual([[], [], '']);
  });

  it('closed clients leave no descriptor behind', async () => {
    const { visit } = await startMachine();
    const descriptors = () => readdirSync('/proc/self/fd').length;
    // Node keeps a spare descriptor from its first socket on.
    await (await visit()).client.close();
    const before = descriptors();
    const visitors = await Promise.all(Array.from({ length: 10 }, () => visit()));
    await Promise.all(visitors.map(({ client }) => client.close()));
    await expect.poll(descriptors).toBeLessThanOrEqual(before);
  });

  describe('a test needs no change:', () => {
    it("a fault hits the program's first call", async () => {
      const { server, folder } = await startMachine();
      await using client = await connect(server.connectString, { crashFolder: folder, ensembleTracker: false });
      server.next().refuse('NO_AUTH');
      await expect(client.create('/a')).rejects.toMatchObject({ code: 'NO_AUTH' });
    });

    it('many clients connect while a TestingClock skips time', { tags: ['measures'] }, async () => {
      const clock = new TestingClock();
      const { server, folder, visit } = await startMachine({ clock });
      for (let count = 0; count < 60; count++) await visit({ clock });
      const connecting = connect(server.connectString, { clock, crashFolder: folder, connectionTimeoutMs: 1000 });
      await using client = (await Promise.all([connecting, clock.advance(3_600_000)]))[0];
      expect([client.state, server.sessions.length]).toEqual(['CONNECTED', 61]);
    });
  });
});

it.each(['', 7, true, null])('connect refuses the crashFolder %j', async (crashFolder) => {
  await expect(connect('127.0.0.1:1', { crashFolder })).rejects.toMatchObject({
    code: 'INVALID_ARGUMENT',
    message: expect.stringMatching(/crashFolder.*it needs a path, such as '\/run\/shop'/),
  });
});
