import { beforeEach, describe, expect, it, vi } from 'vitest';
import { JuteWriter, type ServerId, toServerId } from 'zookeeper-protocol-ts';
import { FakeNetwork, FakeRunLog, type FakeStream } from '../connection/fake-network.fixture.ts';
import { Ensemble, type Member } from '../ensemble.ts';
import { ElectionConnections } from './election-connections.ts';

const [ONE, TWO, THREE] = [toServerId(1), toServerId(2), toServerId(3)];
const KIB = 1024;

const memberOf = (id: number): Member => ({
  ...{ id: toServerId(id), type: 'participant' },
  ...{ quorumAddress: { host: `zk${id}`, port: 2000 + id }, electionAddress: { host: `zk${id}`, port: 3000 + id } },
});
const PORT = 3002;

/** What a server of 3.5 and later says first. */
function introduction(id: bigint, address = `zk${id}:${3000n + id}`, version = -65536n): Buffer {
  const writer = new JuteWriter();
  writer.writeLong(version);
  writer.writeLong(id);
  writer.writeString(address);
  return Buffer.from(writer.take());
}

/** What a server of 3.4 says first. */
function bareId(id: bigint): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(id);
  return bytes;
}

function framed(text: string): Buffer {
  const head = Buffer.alloc(4);
  head.writeInt32BE(text.length);
  return Buffer.concat([head, Buffer.from(text)]);
}

let network: FakeNetwork;
let runLog: FakeRunLog;
let heard: [from: ServerId, text: string][];
let unreachable: ServerId[];
let connections: ElectionConnections;
let now: number;
let deadlines: number;

const SILENCE_MS = 1000;
/** What is the same for all of these servers. */
const surroundings = () => ({
  ...{ network, runLog, now: () => now, silenceMsMax: SILENCE_MS },
  onDeadline: () => {
    deadlines++;
  },
});

/** Server 2 of three. */
beforeEach(() => {
  network = new FakeNetwork();
  runLog = new FakeRunLog();
  heard = [];
  unreachable = [];
  now = 5000;
  deadlines = 0;
  connections = new ElectionConnections({
    ...{ ...surroundings(), self: TWO, ensemble: new Ensemble({ members: [1, 2, 3].map(memberOf) }) },
    onMessage: (from, bytes) => heard.push([from, Buffer.from(bytes).toString()]),
    onUnreachable: (server) => unreachable.push(server),
  });
  listen(connections, PORT);
});

/** Who connects to the port comes to them. */
function listen(to: ElectionConnections, port: number): void {
  const handler = { onListening: () => undefined, onFailure: () => undefined };
  network.listen({ host: 'zk', port }, { ...handler, onStream: (stream) => to.onStream(stream) });
  network.bind();
}

const tell = (to: ServerId, text: string): void => connections.send(to, Buffer.from(text));

/** Somebody has come, and has said who it is. */
function come(id: bigint): FakeStream {
  const stream = network.connect(PORT);
  stream.receive(introduction(id));
  return stream;
}

describe('a server that has something to tell on the election port', () => {
  it('dials one with a smaller id, introduces itself, and tells it', () => {
    tell(ONE, 'vote');
    expect(network.dials.map(({ address }) => address)).toEqual([{ host: 'zk1', port: 3001 }]);
    const stream = network.open();
    expect(stream.written).toEqual(Buffer.concat([introduction(2n), framed('vote')]));
    tell(ONE, 'another');
    expect(stream.written.subarray(-11)).toEqual(framed('another'));
  });

  it('dials one with a larger id only to be called back, and tells it then', () => {
    tell(THREE, 'vote');
    const asking = network.open();
    expect(asking.written).toEqual(introduction(2n));
    expect(asking.end).toBe('closed');
    const callingBack = come(3n);
    expect(callingBack.written).toEqual(framed('vote'));
  });

  it('keeps its last word only for whom it can not reach yet, and dials once', () => {
    for (const text of ['first', 'second', 'third']) tell(ONE, text);
    expect(network.dials).toHaveLength(1);
    expect(network.open().written).toEqual(Buffer.concat([introduction(2n), framed('third')]));
  });

  it('dials again after a failure, when there is something to tell', () => {
    tell(ONE, 'vote');
    network.fail();
    expect(network.dials).toEqual([]);
    expect(unreachable).toEqual([ONE]);
    tell(ONE, 'vote');
    expect(network.dials).toHaveLength(1);
  });

  it.each([ONE, THREE])('replaces a connection with server %i, and then a dial, after 2 s of silence', (to) => {
    tell(to, 'vote');
    network.open();
    if (to === THREE) come(3n);
    const dials = [0, 1000, 999, 1, 1000, 1000].map((ms) => {
      now += ms;
      tell(to, 'vote');
      return network.dials.length;
    });
    expect(dials).toEqual([0, 0, 0, 1, 1, 2]);
  });

  it('keeps a connection whose last word had no answer an election ago', () => {
    const stream = come(3n);
    tell(THREE, 'last vote');
    now += 60_000;
    tell(THREE, 'first vote');
    expect([network.dials, stream.end]).toEqual([[], undefined]);
  });

  it('tells its last word again to whoever comes anew', () => {
    tell(THREE, 'vote');
    network.open();
    come(3n).finish();
    expect(come(3n).written).toEqual(framed('vote'));
  });

  describe('with two addresses', () => {
    const inLan = { host: '::1', port: 3002 };
    const outside = { quorumAddress: { host: 'b', port: 2002 }, electionAddress: { host: 'b', port: 3012 } };
    const members = [memberOf(1), { ...memberOf(2), electionAddress: inLan, otherAddresses: [outside] }];
    const greetingOf = (multiAddressEnabled: boolean): Buffer => {
      const handlers = { onMessage: () => undefined, onUnreachable: () => undefined };
      const options = { ...surroundings(), ...handlers, self: TWO, ensemble: new Ensemble({ members }) };
      new ElectionConnections({ ...options, multiAddressEnabled }).send(ONE, Buffer.from(''));
      return network.open().written;
    };

    it('dials again when a vote has had no answer for 1000 ms; a server with one address waits longer', () => {
      const handlers = { onMessage: () => undefined, onUnreachable: () => undefined };
      const both = [
        connections,
        new ElectionConnections({ ...surroundings(), ...handlers, self: TWO, ensemble: new Ensemble({ members }) }),
      ];
      for (const each of both) {
        each.send(ONE, Buffer.from('vote'));
        network.open();
      }
      const dial = vi.spyOn(network, 'dial');
      const dials = [0, 999, 1].map((ms) => {
        now += ms;
        for (const each of both) each.send(ONE, Buffer.from('vote'));
        return dial.mock.calls.length;
      });
      expect(dials).toEqual([0, 0, 1]);
    });

    it('introduces itself with the first one, IPv6 in brackets', () => {
      expect(greetingOf(false).subarray(0, 30)).toEqual(introduction(2n, '[::1]:3002'));
    });

    it('introduces itself with all of them in the second version, where that is enabled', () => {
      expect(greetingOf(true).subarray(0, 37)).toEqual(introduction(2n, '[::1]:3002|b:3012', -65535n));
    });

    it('is dialled on the second when the first fails, and is unreachable when both do', () => {
      const handlers = { onMessage: () => undefined, onUnreachable: (id: ServerId) => unreachable.push(id) };
      const options = { ...surroundings(), ...handlers, self: THREE, ensemble: new Ensemble({ members }) };
      new ElectionConnections(options).send(TWO, Buffer.from('vote'));
      network.fail();
      expect(unreachable).toEqual([]);
      expect(network.dials.map(({ address }) => address)).toEqual([outside.electionAddress]);
      network.fail();
      expect(unreachable).toEqual([TWO]);
      expect(runLog.lines).toEqual(["warning: server 2 can't be reached at [::1]:3002, b:3012: nobody answers"]);
    });
  });
});

describe('a server that is dialled on the election port', () => {
  it('hears one with a larger id, wherever the network cuts what it says', () => {
    const stream = network.connect(PORT);
    for (const byte of Buffer.concat([introduction(3n), framed('one'), framed('two')])) {
      stream.receive(Uint8Array.of(byte));
    }
    expect(heard).toEqual([
      [THREE, 'one'],
      [THREE, 'two'],
    ]);
  });

  it('ends the connection of one that does not say who it is, however slowly it says something else', () => {
    const [silent, slow] = [network.connect(PORT), network.connect(PORT)];
    expect(deadlines).toBe(2);
    slow.receive(introduction(3n).subarray(0, 15));
    now += SILENCE_MS;
    expect(connections.nextDeadline()).toBe(now);
    connections.wake(now - 1);
    expect([silent.end, slow.end]).toEqual([undefined, undefined]);
    connections.wake(now);
    expect([silent.end, slow.end]).toEqual(['closed', 'closed']);
    expect(runLog.lines.filter((line) => line.includes('did not identify itself on the election port'))).toHaveLength(
      2,
    );
    expect(connections.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
  });

  it('waits no longer for who has said who it is, has gone, or can not be understood', () => {
    const known = come(3n);
    network.connect(PORT).finish();
    network.connect(PORT).receive(introduction(3n, 'zk3:3003', -65537n));
    expect(connections.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
    connections.wake(now + SILENCE_MS);
    expect(known.end).toBeUndefined();
  });

  it('ends the connection of who has not said who it is when this server stops', () => {
    const silent = network.connect(PORT);
    connections.close();
    expect(silent.end).toBe('closed');
  });

  it('hears what comes in one piece with the introduction', () => {
    network.connect(PORT).receive(Buffer.concat([introduction(3n), framed('one'), framed('two')]));
    expect(heard.map(([, text]) => text)).toEqual(['one', 'two']);
  });

  it('hears a server of 3.4, which sends its id alone', () => {
    network.connect(PORT).receive(Buffer.concat([bareId(3n), framed('vote')]));
    expect(heard).toEqual([[THREE, 'vote']]);
  });

  it('hangs up on one with a smaller id, and dials it instead', () => {
    const stream = network.connect(PORT);
    stream.receive(Buffer.concat([introduction(1n), framed('vote')]));
    expect(stream.end).toBe('closed');
    expect(heard).toEqual([]);
    const ours = network.open();
    expect(ours.remote).toEqual({ host: 'zk1', port: 3001 });
    ours.receive(framed('vote'));
    expect(heard).toEqual([[ONE, 'vote']]);
  });

  it('gives its own connection up when one with a smaller id asks for another: that one has lost it', () => {
    tell(ONE, 'vote');
    const lost = network.open();
    come(1n);
    expect(lost.end).toBe('closed');
    expect(network.open().written).toEqual(Buffer.concat([introduction(2n), framed('vote')]));
  });

  it('does not dial twice when both dial at the same time', () => {
    tell(ONE, 'vote');
    come(1n);
    expect(network.dials).toHaveLength(1);
  });

  it('calls back one that is not in its list where it came from, and at no other host that it names', () => {
    const ensemble = new Ensemble({ members: [memberOf(1), memberOf(5)] });
    const options = { ...surroundings(), ensemble, onMessage: () => undefined, onUnreachable: () => undefined };
    const five = new ElectionConnections({ ...options, self: toServerId(5) });
    listen(five, 3005);
    network.connect(3005).receive(introduction(4n, '[fe80::1]:3004'));
    expect(network.dials.map(({ address }) => address)).toEqual([{ host: '10.0.0.9', port: 3004 }]);
    network.connect(3005).receive(introduction(3n, 'no address'));
    expect(network.dials).toHaveLength(1);
  });

  it('has one connection with each: a new one replaces the old one, whose end means nothing then', () => {
    const [old, next] = [come(3n), come(3n)];
    expect(old.end).toBe('closed');
    old.receive(framed('late'));
    old.finish();
    expect(heard).toEqual([]);
    expect(unreachable).toEqual([]);
    tell(THREE, 'vote');
    expect(next.written).toEqual(framed('vote'));
    expect(network.dials).toEqual([]);
  });

  it('tells two observers without ids apart, and forgets them when they go', () => {
    const anonymous = 2n ** 63n - 1n;
    const [first, second] = [come(anonymous), come(anonymous)];
    first.receive(framed('one'));
    second.receive(framed('two'));
    const [[a], [b]] = heard as [[ServerId, string], [ServerId, string]];
    expect(a).not.toBe(b);
    tell(a, 'vote');
    expect(first.written).toEqual(framed('vote'));
    expect(second.written).toHaveLength(0);
    first.finish();
    tell(a, 'vote');
    expect(network.dials).toEqual([]);
  });

  it('forgets what it has told somebody who is not in its list when that one goes', () => {
    const stranger = come(9n);
    tell(toServerId(9), 'vote');
    expect(stranger.written).toEqual(framed('vote'));
    stranger.finish();
    expect(come(9n).written).toHaveLength(0);
  });

  it('refuses one that calls itself by its own number', () => {
    const stream = come(2n);
    expect(stream.end).toBe('closed');
    expect(network.dials).toEqual([]);
    expect(runLog.lines).toEqual([expect.stringContaining('calls itself server 2, as this one does')]);
  });

  it.each([
    ['an unknown version of the protocol', introduction(3n, 'zk3:3003', -65534n), 'version -65534'],
    ['an invalid address length', introduction(3n, ''), 'invalid address length'],
    ['an address that is too long', introduction(3n, 'z'.repeat(2049)), 'invalid address length'],
    ['something else altogether', Buffer.from('\xff\xff\xff\xffGET / HTTP/1.1', 'latin1'), 'version'],
  ])('hangs up on %s', (_, bytes, problem) => {
    const stream = network.connect(PORT);
    stream.receive(bytes);
    stream.receive(framed('vote'));
    expect(stream.end).toBe('closed');
    expect(heard).toEqual([]);
    expect(runLog.lines).toEqual([expect.stringMatching(`10\\.0\\.0\\.9.* ended: unreadable: .*${problem}`)]);
  });

  it('takes messages of 512 KiB, and hangs up on a longer one before it has arrived', () => {
    const stream = come(3n);
    stream.receive(framed('x'.repeat(512 * KIB)));
    expect(heard).toHaveLength(1);
    const length = Buffer.alloc(4);
    length.writeInt32BE(512 * KIB + 1);
    stream.receive(length);
    expect(stream.end).toBe('closed');
    expect(runLog.lines).toHaveLength(1);
  });

  it('hangs up on a message of a negative length, and is as good as new for the next one', () => {
    const stream = come(3n);
    stream.receive('ffffffff');
    expect(stream.end).toBe('closed');
    come(3n).receive(framed('vote'));
    expect(heard).toEqual([[THREE, 'vote']]);
  });

  it('says that somebody can not be reached when its connection ends by itself, and only then', () => {
    come(3n).finish(new Error('reset'));
    expect(unreachable).toEqual([THREE]);
    come(3n).receive('ffffffff');
    expect(unreachable).toEqual([THREE]);
  });

  it('says nothing of one who has not introduced itself', () => {
    network.connect(PORT).finish();
    expect(unreachable).toEqual([]);
  });
});

describe('connections that are closed', () => {
  it('end', () => {
    tell(ONE, 'vote');
    const [made, taken] = [network.open(), come(3n)];
    connections.close();
    expect([made.end, taken.end]).toEqual(['closed', 'closed']);
  });

  it('take nothing that was under way', () => {
    tell(ONE, 'vote');
    const taken = come(3n);
    connections.close();
    taken.receive(framed('late'));
    const late = network.open();
    expect(late.end).toBe('closed');
    expect(late.written).toHaveLength(0);
    tell(ONE, 'more');
    expect(network.dials).toEqual([]);
    expect(heard).toEqual([]);
    expect(unreachable).toEqual([]);
  });

  it('do not complain about a dial that fails afterwards', () => {
    tell(ONE, 'vote');
    connections.close();
    network.fail();
    expect(unreachable).toEqual([]);
  });
});

describe('the run log', () => {
  const linesSince = (): string[] => runLog.lines.splice(0);

  it('names a member that can not be reached, where and why, once for each reason, and its return', () => {
    for (let time = 0; time < 3; time++) {
      tell(ONE, 'vote');
      network.fail();
    }
    expect(linesSince()).toEqual(["warning: server 1 can't be reached at zk1:3001: nobody answers"]);
    tell(ONE, 'vote');
    network.open();
    expect(linesSince()).toEqual(['server 1 can be reached again']);
  });

  it('names a member whose connection has ended, unless it comes back within a second', () => {
    for (const pause of [999, 1000]) {
      come(3n).finish(new Error('reset'));
      expect(unreachable.pop()).toBe(THREE);
      expect(connections.nextDeadline()).toBe(now + 1000);
      now += pause;
      connections.wake(now);
    }
    expect(linesSince()).toEqual(["warning: server 3 can't be reached at zk3:3003: its connection has ended: reset"]);
    come(3n);
    expect(linesSince()).toEqual(['server 3 can be reached again']);
  });

  it('names a member that is reached, and does not connect to this server in turn', () => {
    for (const passed of [0, 1000, 3000]) {
      now = 5000 + passed;
      tell(THREE, 'vote');
      network.open();
    }
    expect(linesSince()).toEqual([
      "warning: server 3 can't be reached at zk3:3003: it takes connections, but can't connect to this server in turn",
    ]);
    come(3n);
    expect(linesSince()).toEqual(['server 3 can be reached again']);
  });

  it('says nothing of strangers, of whom there may be many', () => {
    come(9n).finish();
    come(1n);
    expect(linesSince()).toEqual([]);
  });
});

it('keeps one connection of many that call themselves the same unknown server', () => {
  const streams = Array.from({ length: 5 }, () => come(9n));
  expect(streams.map(({ end }) => end)).toEqual(['closed', 'closed', 'closed', 'closed', undefined]);
});

it('hears a server with a negative number, which dials nobody with a larger one', () => {
  const ensemble = new Ensemble({ members: [memberOf(-2), memberOf(2)] });
  const handlers = { onMessage: () => undefined, onUnreachable: () => undefined };
  listen(new ElectionConnections({ ...surroundings(), ...handlers, self: TWO, ensemble }), 3042);
  network.connect(3042).receive(introduction(-2n));
  expect(network.dials.map(({ address }) => address)).toEqual([{ host: 'zk-2', port: 2998 }]);
});

describe('servers that are not in the list', () => {
  it('keep at most 256 connections, and never displace a member', () => {
    const member = come(3n);
    const others = Array.from({ length: 300 }, (_, i) => come(BigInt(10 + i)));
    expect(others.map(({ end }) => end)).toEqual([...Array(44).fill('closed'), ...Array(256).fill(undefined)]);
    expect(member.end).toBeUndefined();
  });

  it('are disconnected when they do not read', () => {
    const stream = come(9n);
    stream.isStuck = true;
    for (let i = 0; i < 4; i++) tell(toServerId(9), 'x'.repeat(300 * KIB));
    expect(stream.end).toBe('closed');
  });
});
