/** A recovery has dropped members from the list, and they return with their data. Whatever guards the ports, they must learn of it. */
import { describe, expect, it } from 'vitest';
import { toEpoch, toServerId } from 'zookeeper-protocol-ts';
import type { GssContext } from 'zookeeper-protocol-ts/internal';
import { type PeerCertificate, parseZooCfg, Server, type ServerConfig, type Stream } from 'zookeeper-server-ts';
import { monitorValues } from '../../../server/src/admin/monitor.ts';
import { writeNotification, writeRollCall } from '../../../server/src/election/notification.ts';
import { NOBODY } from '../../../server/src/election/vote.ts';
import { framed } from '../../../server/src/quorum/election-connections.ts';
import { CALLER_MIN, writeGreeting } from '../../../server/src/quorum/election-greeting.ts';
import type { ServerProgram } from '../../../simulator/src/machine/start-server.ts';
import { importKept } from '../../released/kept-package.ts';
import { EMPTY, INITIALIZED, Installation, type Volume } from './volumes.fixture.ts';

const TODAY: ServerProgram = { Server, parseZooCfg };
/** As `zkserver setup` writes them. The core never opens these files. */
const SETUP = ['db.autocreate=false', 'quorumListenOnAllIPs=true'];
const TLS = ['sslQuorum=true', 'ssl.quorum.keyStore.location=/k.pem', 'ssl.quorum.trustStore.location=/t.pem'];

type Sasl = (host: string) => ServerConfig['quorumSasl'];

const password: Sasl = () => ({
  accounts: { mechanism: 'DIGEST-MD5', users: { zk: 'secret' } },
  credentials: { mechanism: 'DIGEST-MD5', username: 'zk', password: 'secret' },
  required: true,
});

/** A ticket is the name of its principal. */
const kerberos: Sasl = (host) => {
  const plain = { wrap: (bytes: Uint8Array) => bytes, unwrap: (bytes: Uint8Array) => bytes };
  const initiate = (): GssContext => ({
    ...plain,
    step: () => ({ token: Buffer.from(`zkquorum/${host}@R`), complete: true }),
  });
  const accept = (): GssContext => ({
    ...plain,
    step: (ticket) => ({ token: undefined, complete: true, peerName: Buffer.from(ticket).toString() }),
  });
  const options = { mechanism: 'GSSAPI', provider: { initiate, accept } } as const;
  return { accounts: options, credentials: options, required: true };
};

function certify({ world }: Installation, machine: string, changes: Partial<PeerCertificate> = {}): void {
  const certificate = { subject: `CN=${machine}`, issuer: 'CN=ca', hosts: [machine], validFrom: '', validTo: '' };
  world.network.setTls(machine, { certificate: { ...certificate, problem: undefined, ...changes } });
}

interface Story {
  readonly settings: readonly string[];
  readonly sasl?: Sasl;
  /** The host in a machine's line and certificate. Default: its name. */
  readonly hostOf?: (machine: string) => string;
  /** The number of members before the recovery. Default: 3. */
  readonly voters?: number;
  /** The list after it. Default: only s1, which has the data. */
  readonly kept?: readonly string[];
  readonly isFollower?: boolean;
}

const STORIES: Readonly<Record<string, Story>> = {
  'open ports': { settings: [] },
  'certificates with DNS names': { settings: TLS },
  'certificates with addresses, behind NAT': { settings: TLS, hostOf: (machine) => `192.0.2.${machine.slice(1)}` },
  'certificates and portUnification': { settings: [...TLS, 'portUnification=true'] },
  'certificates and a stored list': { settings: [...TLS, 'reconfigEnabled=true'] },
  'certificates, and one of five is kept': { settings: TLS, voters: 5 },
  'certificates, and two of five are kept': { settings: TLS, voters: 5, kept: ['s1', 's2'] },
  'certificates, and three of five are kept': { settings: TLS, voters: 5, kept: ['s1', 's2', 's3'] },
  'certificates, and the recovered member follows': { settings: TLS, kept: ['s1', 'x2', 'x3'], isFollower: true },
  'a password': { settings: [], sasl: password },
  'certificates and a password': { settings: TLS, sasl: password },
  Kerberos: { settings: [], sasl: kerberos },
  'certificates and Kerberos': { settings: TLS, sasl: kerberos },
};

describe.each([
  ['this version', async () => TODAY],
  ['the latest release', () => importKept<ServerProgram>('./server')],
])('members that return with %s stay out', { tags: ['long'] }, (_, load) => {
  it.each(Object.entries(STORIES))('%s', async (_, story) => {
    const returning = await load();
    const { settings, sasl, hostOf = (machine: string) => machine, voters = 3, kept = ['s1'] } = story;
    const site = new Installation({ voters, settings: [...SETUP, ...settings], usesPromises: true });
    const former = site.listed;
    const start = (machine: string, list: readonly string[], version = TODAY, volume?: Volume): void => {
      const parse: typeof parseZooCfg = (...input) => {
        const parsed = version.parseZooCfg(...input);
        return { ...parsed, config: { ...parsed.config, quorumSasl: sasl?.(hostOf(machine)) } };
      };
      site.start(machine, volume, { listed: list.map(hostOf), program: { ...version, parseZooCfg: parse } });
    };
    for (const machine of [...former, ...kept]) {
      certify(site, machine, { hosts: [hostOf(machine)] });
      if (hostOf(machine) !== machine) site.world.network.setName(hostOf(machine), machine);
    }
    for (const machine of former) start(machine, former, returning, INITIALIZED);
    await site.untilServing(former);
    await site.write('s1');
    await site.ticks(2);
    for (const machine of former.slice(1)) site.stop(machine);

    await site.recover('s1', kept.map(hostOf));
    for (const machine of kept) start(machine, kept, TODAY, machine === 's1' ? undefined : EMPTY);
    await site.untilServing(kept);
    if (story.isFollower) {
      await site.ticks(2);
      site.stop('s1');
      await site.world.runUntil(() => site.leaders.length > 0);
      start('s1', kept);
      await site.untilServing(kept);
    }
    expect(site.leaders.includes('s1')).toBe(!story.isFollower);

    const dropped = former.filter((machine) => !kept.includes(machine));
    site.log.length = 0;
    for (const machine of dropped) start(machine, former, returning);
    await site.ticks(30);
    for (const machine of dropped) expect(site.whyOut(machine)).toContain('another ensemble runs at');
    expect(site.serving.toSorted()).toEqual(kept);
    expect(site.log.filter((line) => /this server is (leader|follower)/.test(line))).toEqual([]);
  });
});

describe('a peer whose certificate names no member', () => {
  const greeting = (id: number) => writeGreeting(toServerId(id), [{ host: 'other', port: 3888 }], { all: false });
  const ensemble = { value: 'f'.repeat(16), state: 'confirmed', epoch: toEpoch(900), replaces: [] } as const;
  const claims = { server: toServerId(3), run: 'a'.repeat(16), standing: 'serving', needsSnapshot: false } as const;
  const ROLL_CALL = framed(writeRollCall({ ...claims, ensemble }));
  const VOTE = framed(
    writeNotification({
      ...{ ...NOBODY, leader: toServerId(3), peerEpoch: toEpoch(900), state: 'LOOKING', round: 900, version: 2 },
      configuration: 'server.3=other:2888:3888:participant\nversion=90000000000',
    }),
  );

  /** Sends the messages to s2. @returns the bytes that it has got within a tick, and whether it is still connected */
  async function call(port: number, messages: readonly Uint8Array[], changes: Partial<PeerCertificate> = {}) {
    const site = new Installation({ settings: [...SETUP, ...TLS, 'reconfigEnabled=true'] });
    for (const machine of site.listed) certify(site, machine);
    certify(site, 'other', changes);
    await site.install();
    site.log.length = 0;
    const seen = { answers: 0, isOpen: true, calledBack: 0 };
    let received = Buffer.alloc(0);
    const other = site.world.spawn('other');
    const ignore = () => undefined;
    const tls = { context: 'quorum', onHandshake: () => ignore } as const;
    const onStream = () => void seen.calledBack++;
    other.clock.soon(() => {
      other.network.listen({ host: 'other', port: 3888 }, { tls, onListening: ignore, onFailure: ignore, onStream });
      const onOpened = (stream: Stream) => {
        for (const message of messages) stream.write(message);
        const onBytes = (bytes: Uint8Array) => {
          received = Buffer.concat([received, bytes]);
        };
        return { onBytes, onDrain: ignore, onClose: () => Object.assign(seen, { isOpen: false }) };
      };
      other.network.dial({ host: 's2', port }, { tls: 'quorum', onFailure: ignore, onOpened });
    });
    await site.ticks(1);
    seen.answers = received.toString().match(/standing=/g)?.length ?? 0;
    return { site, seen, received };
  }

  it.each<[string, number, Uint8Array[], number]>([
    ['a roll call', 3888, [greeting(CALLER_MIN), ROLL_CALL], 1],
    ['more after a roll call', 3888, [greeting(CALLER_MIN), ROLL_CALL, ROLL_CALL, VOTE], 1],
    ["a vote with a caller's number", 3888, [greeting(CALLER_MIN), VOTE], 0],
    ["a vote with a member's number", 3888, [greeting(3), VOTE], 0],
    ["a roll call with a member's number", 3888, [greeting(3), ROLL_CALL], 0],
    ['a request to call back', 3888, [greeting(0)], 0],
    ['a roll call on the quorum port', 2888, [greeting(CALLER_MIN), ROLL_CALL], 0],
    ['nothing on the quorum port', 2888, [], 0],
  ])('is logged, and changes nothing with %s', async (_, port, messages, answers) => {
    const { site, seen, received } = await call(port, messages);
    expect([seen, received.length > 0]).toEqual([{ answers, isOpen: false, calledBack: 0 }, answers > 0]);
    await site.ticks(10);
    expect(site.log).toEqual([
      expect.stringMatching(/^s2: server connection refused: .* is for other; expected s2 or s1 or s3/),
    ]);
    expect(new Map(monitorValues(site.server('s2').view())).get('auth_failed_count')).toBe(1);
    expect(site.serving).toEqual(site.listed);
  });

  it('gets no answer if it is not trusted', async () => {
    const problem = 'DEPTH_ZERO_SELF_SIGNED_CERT';
    const { seen, received } = await call(3888, [greeting(CALLER_MIN), ROLL_CALL], { problem });
    expect([seen.isOpen, received.length]).toEqual([false, 0]);
  });

  it('is dropped after syncLimit ticks of silence', async () => {
    const { site, seen } = await call(3888, [greeting(CALLER_MIN)]);
    expect(seen.isOpen).toBe(true);
    await site.ticks(5);
    expect(seen.isOpen).toBe(false);
  });
});
