/** How soon and how often a client dials, across its sessions. */
import { describe, expect, it } from 'vitest';
import { toSessionId } from 'zookeeper-protocol-ts';
import { type FakeLink, FakeMachine } from '../session/fake-machine.fixture.ts';
import { connect } from './framework.ts';

const ignore = () => undefined;
const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore };
const names = { zk: ['10.0.0.1', '10.0.0.2', '10.0.0.3'] };
const SERVERS = ['10.0.0.1:2181', '10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181', 'zk:2181'];

async function connected(connectString: string) {
  const machine = new FakeMachine({ names });
  machine.random = 0.5;
  const connecting = connect(connectString, { ports: machine.ports, logger: SILENT, ensembleTracker: false });
  await machine.settle();
  machine.link.accept();
  await machine.settle();
  const client = await connecting;
  const pass = async (ms: number): Promise<void> => {
    machine.advance(ms);
    await machine.settle();
  };
  return { machine, client, pass };
}

const expire = (link: FakeLink) => link.accept({ timeoutMs: 0 });

describe.each(SERVERS)('a client of %s', (connectString) => {
  it.each<[string, (machine: FakeMachine) => void]>([
    ['the server hangs up', ({ link }) => link.fail()],
    ['the connection breaks', ({ link }) => link.fail(new Error('read ECONNRESET'))],
    ['the server sends nonsense', ({ link }) => link.receive(Buffer.from([0, 0, 0, 1, 0]))],
    ['the server is silent for too long', (machine) => machine.advance(20_000)],
  ])('dials at once when %s', async (_, lose) => {
    const { machine, pass } = await connected(connectString);
    lose(machine);
    await pass(0);
    expect(machine.links.map(({ closed }) => closed)).toEqual([true, false]);
  });

  it('dials at once for a new session, and soon again if that fails', async () => {
    const { machine, client, pass } = await connected(connectString);
    machine.link.fail();
    await pass(0);
    expire(machine.link);
    await pass(0);
    expect([client.state, machine.links.length]).toEqual(['LOST', 3]);
    machine.link.open();
    machine.link.fail();
    await pass(0);
    expect(machine.links).toHaveLength(3);
    await pass(66);
    expect(machine.links).toHaveLength(4);
  });

  const hangUp = (link: FakeLink, sessionId?: bigint): void => {
    link.accept(sessionId === undefined ? {} : { sessionId: toSessionId(sessionId) });
    link.fail();
  };

  it.each<[string, (link: FakeLink, dial: number) => void]>([
    ['accepts the session and hangs up', (link) => hangUp(link)],
    [
      'hangs up, and then says that the session has expired',
      (link, dial) => (dial % 2 ? expire(link) : hangUp(link, BigInt(dial))),
    ],
    ['says of every session that it has expired, also of a new one', expire],
  ])('does not hammer a server that always %s', async (_, serve) => {
    const { machine, pass } = await connected(connectString);
    machine.link.fail();
    let dials = 0;
    const runMinute = async (): Promise<number> => {
      const before = dials;
      for (const end = machine.now + 60_000; machine.now < end && dials - before < 1000;) {
        await pass(0);
        if (machine.link.closed || machine.link.ended) await pass(100);
        else serve(machine.link, ++dials);
      }
      return dials - before;
    };
    // The full pause is 600 ms here, or more. Each may be followed by two dials: one finds the session expired.
    expect(await runMinute()).toBeLessThanOrEqual(2 * (100 + 26));
    const later = await runMinute();
    expect(later).toBeLessThanOrEqual(2 * 101);
    expect(later).toBeGreaterThan(30);
  });
});
