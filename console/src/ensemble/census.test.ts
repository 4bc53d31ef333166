import { describe, expect, it } from 'vitest';
import { diagnose } from './diagnosis.ts';
import { toServerStatus } from './four-letter-words.ts';
import { locate, membersIn } from './listed-members.ts';

const REFUSED = 'mntr is not executed because it is not in the whitelist.';
const host = (id: number) => `192.0.2.${id}`;
const leader = (mntr: string) => ({ srvr: 'Mode: leader', mntr });
const counting = (followers: number, observers = 0) =>
  leader(`zk_quorum_size\t3\nzk_synced_followers\t${followers}\nzk_synced_observers\t${observers}`);
const follower = (more = '') => ({ srvr: 'Mode: follower', mntr: `zk_quorum_size\t3\n${more}` });
const terse = (mode: string) => ({ srvr: `Mode: ${mode}`, mntr: REFUSED });
const SILENT = undefined;
const OUT = { srvr: 'This ZooKeeper instance is not currently serving requests' };

/** @param answers of servers 1, 2 and so on, which the console asks. Three members vote, and their lines have no client port */
async function verdictOn(
  answers: readonly (Parameters<typeof toServerStatus>[1] | undefined)[],
  { hasObserver = false, hasList = true, known = [] as number[] } = {},
) {
  const types = ['participant', 'participant', 'participant', ...(hasObserver ? ['observer'] : [])];
  const config = hasList
    ? types.map((type, at) => `server.${at + 1}=${host(at + 1)}:2888:3888:${type}`).join('\n')
    : '';
  const named = answers.map((_, at) => ({ host: host(at + 1), port: 2281 }));
  const servers = answers.map((answer, at) => {
    const address = `${host(at + 1)}:2281`;
    const silent = { address, role: 'unreachable', failure: 'refused', refusedWords: [], figures: {} };
    return answer === undefined ? silent : toServerStatus(address, answer);
  });
  const members = await locate(membersIn(config, { isSecure: true }), named);
  const { problems, blindSpot } = diagnose(servers, { members, known: new Set(known.map((id) => `${host(id)}:2281`)) });
  return { alarms: problems.filter(({ level }) => level !== 'hint').map(({ text }) => text), blindSpot };
}

const CALM = { alarms: [], blindSpot: undefined };
const blind = (text: string) => ({ alarms: [], blindSpot: expect.stringContaining(text) });
const alarms = (...texts: string[]) => ({ alarms: texts.map((text) => expect.stringContaining(text)) });

describe('a member that is missing', () => {
  it('is named by its address and its line', async () => {
    expect(await verdictOn([counting(1), follower(), SILENT])).toEqual({
      alarms: [
        '192.0.2.3:2281 is unreachable: refused.',
        '192.0.2.1:2281 has only 1 of 2 followers in sync. Server 3 (192.0.2.3) is down or does not follow.',
      ],
    });
  });

  it('is named although the console has no address for it', async () => {
    expect(await verdictOn([counting(1), follower()])).toEqual(alarms('Server 3 (192.0.2.3) is down'));
  });

  it('is one of those that the console has not seen', async () => {
    const among = 'One of these is down or does not follow: server 2 (192.0.2.2), server 3 (192.0.2.3).';
    expect(await verdictOn([counting(1)])).toEqual(alarms(among));
    expect(await verdictOn([counting(1), SILENT, SILENT])).toEqual(alarms(among));
    expect(await verdictOn([counting(1), SILENT])).toEqual(alarms('192.0.2.2:2281 is unreachable', among));
  });

  it('is found without mntr, without the list, and with the mntr of Apache ZooKeeper 3.5', async () => {
    expect(await verdictOn([terse('leader'), terse('follower'), SILENT])).toEqual(alarms('.3:2281 is unreachable'));
    expect(await verdictOn([counting(1)], { hasList: false })).toEqual(alarms('only 1 of 2 followers'));
    expect(await verdictOn([leader('zk_synced_followers\t1'), terse('follower')])).toEqual(alarms('Server 3'));
  });

  it('is one that runs without a leader', async () => {
    expect(await verdictOn([counting(1), follower(), OUT])).toEqual(alarms('serves no clients', 'Server 3'));
    expect((await verdictOn([follower(), OUT])).alarms).toEqual(alarms('serves no clients').alarms);
  });

  it('is one that has stopped answering, whatever else the console sees', async () => {
    for (const first of [follower(), counting(2)])
      expect((await verdictOn([first, SILENT], { known: [2] })).alarms).toEqual(alarms('is unreachable').alarms);
  });

  it('is an observer that no voter counts', async () => {
    const verdict = await verdictOn([counting(2), follower(), follower()], { hasObserver: true });
    expect(verdict).toEqual(alarms('0 of 1 observers in sync. Server 4 (192.0.2.4) is down'));
  });
});

describe('a healthy ensemble raises no alarm', () => {
  it('if the leader counts those that the console cannot ask', async () => {
    for (const others of [[], [SILENT, SILENT], [follower(), SILENT], [follower(), { srvr: '\x15\x03\x03' }]])
      for (const hasList of [true, false]) expect(await verdictOn([counting(2), ...others], { hasList })).toEqual(CALM);
  });

  it('if the leader or a follower counts the observer', async () => {
    const options = { hasObserver: true };
    expect(await verdictOn([counting(2, 1), follower(), follower(), SILENT], options)).toEqual(CALM);
    expect(await verdictOn([counting(2), follower('zk_synced_observers\t1'), follower()], options)).toEqual(CALM);
  });

  it('if all answer without mntr, also beside a server that has been removed', async () => {
    const all = [terse('leader'), terse('follower'), terse('follower')];
    expect(await verdictOn(all)).toEqual(CALM);
    expect(await verdictOn([...all, SILENT], { known: [4] })).toEqual(CALM);
  });

  it('if its leader has leaderServes=no', async () => {
    expect(await verdictOn([OUT, follower(), follower()])).toEqual(CALM);
    expect(await verdictOn([OUT, terse('follower'), terse('follower')])).toEqual(CALM);
  });

  it('if it is one standalone server', async () => {
    expect(await verdictOn([terse('standalone')], { hasList: false })).toEqual(CALM);
  });

  it('and the console admits what it cannot tell', async () => {
    expect(await verdictOn([follower()])).toEqual(blind('the addresses of all servers'));
    expect(await verdictOn([follower(), SILENT, SILENT])).toEqual(blind('cannot ask 192.0.2.2:2281, 192.0.2.3:2281'));
    expect(await verdictOn([terse('leader'), SILENT, SILENT])).toEqual(blind('Add mntr'));
    expect(await verdictOn([{ srvr: REFUSED, mntr: REFUSED }])).toEqual(blind('allow srvr and mntr'));
    expect(await verdictOn([counting(2)], { hasObserver: true })).toEqual(blind('cannot tell'));
  });
});

it('reads the client port that suits the link', () => {
  const config = 'server.1=[::1]:1:2:participant;0.0.0.0:2181;2281\nserver.2=zk2:1:2:observer;;2281\nversion=1';
  expect(membersIn(config, { isSecure: false })).toEqual([
    { id: '1', host: '::1', isObserver: false, address: { host: '::1', port: 2181 } },
    { id: '2', host: 'zk2', isObserver: true, address: undefined },
  ]);
  expect(membersIn(config, { isSecure: true }).map(({ address }) => address?.port)).toEqual([2281, 2281]);
});

it.each([
  ['192.0.2.1', ['192.0.2.1', '192.0.2.1'], [false, false]],
  ['127.0.0.1', ['127.0.0.1', '127.0.0.2'], [false, false]],
  ['127.0.0.1', ['192.0.2.1', '127.0.1.1'], [false, true]],
])(
  'takes %s for a member without a client port only if no other shares its machine: %j',
  async (host, hosts, found) => {
    const members = membersIn(hosts.map((each, at) => `server.${at + 1}=${each}:1:2`).join('\n'), { isSecure: false });
    const located = await locate(members, [{ host, port: 2181 }]);
    expect(located.map(({ address }) => address !== undefined)).toEqual(found);
  },
);
