import { expect, it, vi } from 'vitest';
import type { Transport } from 'zookeeper-client-ts';
import { Monitor } from './monitor.ts';

vi.mock('node:timers/promises', () => ({ setTimeout: () => Promise.resolve() }));

const at = (port: number) => ({ host: '127.0.0.1', port });

/** Each port answers `srvr` with its text. */
const answering = (answers: readonly string[]): Transport => ({
  connect({ port }, handler) {
    queueMicrotask(() => handler.onOpen());
    const write = (word: Uint8Array) => {
      handler.onBytes(Buffer.from(Buffer.from(word).toString() === 'srvr' ? (answers[port] ?? '') : '\n'));
      handler.onClose(undefined);
    };
    return { write, close: () => undefined };
  },
});

/** One round. Port 0 is named. */
async function statusOf(answers: string[], members = answers.map((_, port) => at(port))) {
  const closing = new AbortController();
  const monitor = new Monitor([at(0)], answering(answers), closing.signal);
  await monitor.setMembers(
    members.map((address) => ({ id: `${address.port}`, ...address, isObserver: false, address })),
  );
  await monitor.run(() => closing.abort());
  return monitor.status;
}

it('asks the members too, and puts errors and troubled servers first', async () => {
  const { problems, servers } = await statusOf([
    'Mode: leader\nZxid: 0x1000003ea',
    'Mode: follower\nZxid: 0x100000001\nLatency min/avg/max: 0/100.6/900',
    '',
  ]);
  expect(problems.map(({ text }) => text)).toEqual([
    '127.0.0.1:2 is unreachable: it closed the connection without an answer.',
    '127.0.0.1:1 is 1001 transactions behind the leader.',
    '127.0.0.1:1 takes 101 ms for an average request.',
  ]);
  expect(servers.at(-1)?.role).toBe('leader');
});

it('sees no lag right after an election', async () => {
  const { servers } = await statusOf(['Mode: leader\nZxid: 0x200000000', 'Mode: follower\nZxid: 0x100000777']);
  expect(servers.map(({ figures }) => figures.lag)).toEqual([0, 0]);
});

it.each([
  ['leaves one leader under two names off the first page', 0, 0],
  ['lists two leaders on the first page', 1, 1],
])('%s, and asks both names', async (_, port, problems) => {
  const closing = new AbortController();
  const transport = answering(['Mode: standalone', 'Mode: standalone']);
  const monitor = new Monitor([{ host: 'localhost', port }, at(0)], transport, closing.signal);
  await monitor.setMembers([]);
  await monitor.run(() => closing.abort());
  expect([monitor.status.servers.length, monitor.lastingProblems.length]).toEqual([2, problems]);
});

it('ignores the members behind a tunnel', async () => {
  expect((await statusOf(['Mode: follower'], [at(1), at(2)])).servers).toHaveLength(1);
});

it('reports a port that is no ZooKeeper server', async () => {
  expect((await statusOf(['HTTP/1.1 400 Bad Request'])).problems).toMatchObject([
    { level: 'error', text: expect.stringContaining('client port') },
  ]);
});

it('takes a peak of load to the first page only when it lasts', async () => {
  const [calm, busy] = ['Mode: standalone', 'Mode: standalone\nOutstanding: 500'];
  const rounds = [busy, busy, calm, busy, busy, busy, busy, busy, busy, calm];
  const [answers, closing] = [rounds.splice(0, 1), new AbortController()];
  const monitor = new Monitor([at(0)], answering(answers), closing.signal);
  const counts: number[] = [];
  await monitor.run(() => {
    counts.push(monitor.lastingProblems.length);
    if (rounds.length === 0) closing.abort();
    answers[0] = rounds.shift() ?? '';
  });
  expect(counts).toEqual([0, 0, 0, 0, 0, 0, 0, 0, 1, 0]);
});
