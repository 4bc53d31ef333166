import { expect, test, vi } from 'vitest';
import { toServerId } from 'zookeeper-protocol-ts';
import type { GssContext } from 'zookeeper-protocol-ts/internal';
import type { QuorumSaslConfig } from '../config/sasl-config.ts';
import { FakeStream } from '../connection/fake-network.fixture.ts';
import { Ensemble } from '../ensemble.ts';
import { systemHash } from '../node/system-hash.ts';
import { SystemRandom } from '../node/system-random.ts';
import { CALLER_MIN, writeGreeting } from './election-greeting.ts';
import { QuorumAuthentication } from './quorum-authentication.ts';

const address = { host: 'zk1', port: 1 };
const ensemble = new Ensemble({
  members: [{ id: toServerId(1), type: 'participant', quorumAddress: address, electionAddress: address }],
});
const GREETING = writeGreeting(toServerId(2), [address], { all: false });
const FIRST_PACKET = '5f2435013501edcc0000000000000000';
const digest = (password = 'secret'): QuorumSaslConfig => ({
  accounts: { mechanism: 'DIGEST-MD5', users: { zk: 'secret' } },
  credentials: { mechanism: 'DIGEST-MD5', username: 'zk', password },
  required: true,
});

/** A stream on the election port, after its greeting. */
function accepted(config: QuorumSaslConfig, greeting = GREETING) {
  const runLog = { info: vi.fn(), warn: vi.fn(), error: vi.fn() };
  const authentication = new QuorumAuthentication({
    config,
    ensemble,
    runLog,
    hash: systemHash,
    random: new SystemRandom(),
    now: () => 0,
    exchangeMsMax: 1000,
    onDeadline: vi.fn(),
  });
  const next = { onBytes: vi.fn(), onDrain: vi.fn(), onClose: vi.fn() };
  const [stream, open, openUnlisted] = [new FakeStream(address), vi.fn(() => next), vi.fn(() => next)];
  stream.handler = authentication.accept(stream, 'election', open, openUnlisted);
  for (const byte of greeting) stream.receive(Uint8Array.of(byte));
  return { authentication, stream, open, openUnlisted, next, warnings: runLog.warn.mock.calls };
}

/** Runs both sides, and delivers their bytes one by one. */
async function exchanged(config: QuorumSaslConfig, greeting = GREETING) {
  const acceptor = accepted(config, greeting);
  const [dialled, dialler] = [new FakeStream(address), { onOpened: vi.fn(), onFailure: vi.fn() }];
  dialled.handler = acceptor.authentication.initiate(dialled, 'zk1', dialler);
  while (dialled.end === undefined) {
    await new Promise(setImmediate);
    for (const byte of dialled.take()) acceptor.stream.receive(Uint8Array.of(byte));
    for (const byte of acceptor.stream.take()) dialled.receive(Uint8Array.of(byte));
  }
  return { ...acceptor, ...dialler };
}

test('passes the greeting on after a successful exchange', async () => {
  const { next, onOpened, authentication, warnings } = await exchanged(digest());
  expect(next.onBytes.mock.calls).toEqual([[Buffer.from(GREETING)]]);
  expect(onOpened).toHaveBeenCalledOnce();
  expect([authentication.nextDeadline(), warnings]).toEqual([Number.POSITIVE_INFINITY, []]);
});

test.each([true, false])('reports a wrong password on both sides; required: %s', async (required) => {
  const { open, onFailure, warnings } = await exchanged({ ...digest('wrong'), required });
  expect(open).toHaveBeenCalledTimes(required ? 0 : 1);
  expect(String(onFailure.mock.calls)).toContain('rejected the credentials');
  expect(warnings).toEqual([[expect.stringContaining('wrong password of user "zk"')]]);
});

test.each([
  ['', 'does not authenticate'],
  ['00000028', 'does not authenticate'],
  [FIRST_PACKET, 'did not end within syncLimit'],
  [`${FIRST_PACKET}00000028`, 'abandoned the exchange'],
  ['5f2435013501edcc000000007fffffff', 'a token of 2147483647 bytes'],
])('refuses a peer that sends "%s" and nothing more', (hex, reason) => {
  const { authentication, stream, open, warnings } = accepted(digest());
  stream.receive(hex);
  authentication.wake(1000);
  expect(stream.end).toBe('closed');
  stream.finish();
  expect(open).not.toHaveBeenCalled();
  expect(warnings).toEqual([[expect.stringContaining(reason)]]);
});

test('passes on the greeting of a peer that only asks to be called back, where SASL is optional', () => {
  const { stream, next } = accepted({ ...digest(), required: false });
  stream.finish();
  expect(next.onBytes.mock.calls).toEqual([[Buffer.from(GREETING)]]);
  expect(next.onClose).toHaveBeenCalledOnce();
});

function kerberosAs(peerName: string): QuorumSaslConfig {
  const context = (token?: Uint8Array): GssContext => ({
    step: () => ({ token, complete: true, peerName }),
    wrap: (bytes) => bytes,
    unwrap: (bytes) => bytes,
  });
  const kerberos = {
    mechanism: 'GSSAPI',
    provider: { initiate: () => context(Uint8Array.of(1)), accept: () => context() },
  } as const;
  return { accounts: kerberos, credentials: kerberos, required: true };
}

test.each([
  ['zkquorum/zk1@R', 1],
  ['zkquorum/other@R', 0],
  ['eve@R', 0],
  ['zk1', 0],
])("admits only Kerberos principals with a member's host: %s", async (peerName, count) => {
  const { open, openUnlisted, onOpened } = await exchanged(kerberosAs(peerName));
  expect(openUnlisted).not.toHaveBeenCalled();
  expect(open).toHaveBeenCalledTimes(count);
  expect(onOpened).toHaveBeenCalledTimes(count);
});

test.each([
  ['zkquorum/other@R', 1],
  ['eve@R', 0],
])("passes on the roll call of another host, but not a user's, and logs both: %s", async (peerName, count) => {
  const greeting = writeGreeting(toServerId(CALLER_MIN), [address], { all: false });
  const { open, openUnlisted, warnings } = await exchanged(kerberosAs(peerName), greeting);
  expect(open).not.toHaveBeenCalled();
  expect(openUnlisted).toHaveBeenCalledTimes(count);
  expect(warnings).toEqual([[expect.stringContaining('with a host of the server lines')]]);
});
