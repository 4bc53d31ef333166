import { describe, expect, it, vi } from 'vitest';
import { toServerId } from 'zookeeper-protocol-ts';
import { FakeRunLog, FakeStream } from '../connection/fake-network.fixture.ts';
import { writeRollCall } from '../election/notification.ts';
import { systemHash } from '../node/system-hash.ts';
import { SystemRandom } from '../node/system-random.ts';
import { framed, NOWHERE } from './election-connections.ts';
import { CALLER_MIN, writeGreeting } from './election-greeting.ts';
import { QuorumAuthentication } from './quorum-authentication.ts';
import { UnlistedCallers } from './unlisted-callers.ts';

const GREETING = writeGreeting(toServerId(CALLER_MIN), [NOWHERE], { all: false });
const CALLER = { server: toServerId(2), run: 'a'.repeat(16), standing: 'new', needsSnapshot: false } as const;
const ROLL_CALL = Buffer.concat([GREETING, framed(writeRollCall({ ...CALLER, ensemble: undefined }))]);
const ANSWER = Buffer.from('who is there');

function open({ requiresSasl = false } = {}) {
  const clock = { now: () => 0, onDeadline: vi.fn() };
  const authentication = new QuorumAuthentication({
    ...{ ...clock, hash: systemHash, random: new SystemRandom(), runLog: new FakeRunLog(), exchangeMsMax: 500 },
    config: { accounts: { mechanism: 'DIGEST-MD5', users: { zk: 'secret' } }, required: true },
    ensemble: { members: [] },
  });
  const callers = new UnlistedCallers({
    ...{ ...clock, silenceMsMax: 500, answer: () => ANSWER },
    authentication: requiresSasl ? authentication : undefined,
  });
  const connect = (): FakeStream => {
    const stream = new FakeStream(NOWHERE);
    stream.handler = callers.onStream(stream);
    return stream;
  };
  return { callers, connect };
}

it('answers a roll call that arrives byte by byte, and then forgets the connection', () => {
  const { callers, connect } = open();
  const stream = connect();
  for (const byte of ROLL_CALL) stream.receive(Uint8Array.of(byte));
  expect([stream.written, stream.end]).toEqual([ANSWER, 'closed']);
  stream.finish();
  expect(callers.nextDeadline()).toBe(Number.POSITIVE_INFINITY);
});

it.each(['00004001', 'ffffffff', '0000000100'])('closes a connection whose message begins with %s', (hex) => {
  const stream = open().connect();
  stream.receive(GREETING);
  stream.receive(hex);
  expect([stream.written.length, stream.end]).toEqual([0, 'closed']);
});

it('answers nobody who skips a required SASL exchange', () => {
  const stream = open({ requiresSasl: true }).connect();
  stream.receive(ROLL_CALL);
  expect([stream.written.length, stream.end]).toEqual([0, 'closed']);
});

describe.each([false, true])('where SASL is required: %s', (requiresSasl) => {
  it('drops the oldest of more than 64 connections, and the others in time', () => {
    const { callers, connect } = open({ requiresSasl });
    const streams = Array.from({ length: 66 }, connect);
    expect(streams.map(({ end }) => end)).toEqual(['destroyed', 'destroyed', ...Array(64).fill(undefined)]);
    expect(callers.nextDeadline()).toBe(500);
    callers.wake(500);
    expect(streams.filter(({ end }) => end !== 'destroyed')).toEqual([]);
  });

  it('ends its connections when the server stops, and takes no more', () => {
    const { callers, connect } = open({ requiresSasl });
    const stream = connect();
    callers.close();
    expect([stream.end, connect().handler]).toEqual(['destroyed', undefined]);
  });
});
