import { expect, it } from 'vitest';
import { makeZxid, toEpoch, toServerId, toSessionId } from 'zookeeper-protocol-ts';
import { type LinkId, send } from '../zab/contract.ts';
import { History } from '../zab/history.ts';
import { type AnnouncedVersion, type QuorumMessage, toMessage, toPacket } from '../zab/messages.ts';
import { ObserverMaster } from './observer-master.ts';

const [LEADER, OBSERVER] = [1 as LinkId, 2 as LinkId];
const epoch = toEpoch(2);
const lastZxid = makeZxid(toEpoch(1), 5);
const info = { kind: 'learnerInfo', learner: toServerId(4), isVoter: false, acceptedEpoch: epoch } as const;
const ackEpoch = { kind: 'ackEpoch', lastZxid, currentEpoch: epoch } as const;
const HANDSHAKE = [info, ackEpoch, { kind: 'ack', zxid: makeZxid(epoch, 0) }] as const;
const revalidate = { kind: 'revalidate', sessionId: toSessionId(7n), timeoutMs: 1000 } as const;
const relay = (message: QuorumMessage | undefined): QuorumMessage => ({ kind: 'relay', channel: OBSERVER, message });

/** @returns the master, and its outputs for the last message */
function after(messages: readonly QuorumMessage[], leaderVersion?: AnnouncedVersion) {
  const master = new ObserverMaster({
    ...{ link: LEADER, epoch, leaderVersion, configuration: () => '' },
    history: new History(lastZxid, { recentMax: 10 }),
    timing: { tickTimeMs: 100, initLimit: 10, syncLimit: 5 },
  });
  const outputs = messages.map((message) => master.step({ kind: 'message', link: OBSERVER, message }, 0)).at(-1);
  return { master, outputs };
}

it.each<[string, QuorumMessage[]]>([
  ['only observers', [{ ...info, isVoter: true }]],
  ['only observers', [revalidate]],
  ['newer epoch 3', [{ ...info, acceptedEpoch: toEpoch(3) }]],
  ['unexpected revalidate', [info, ackEpoch, revalidate]],
  ['unexpected learnerInfo', [...HANDSHAKE, info]],
  ['unexpected relay', [...HANDSHAKE, relay(info)]],
])('closes the connection, and passes nothing to the leader: %s (%#)', (reason, messages) => {
  const { master, outputs } = after(messages);
  expect(outputs).toEqual([{ kind: 'close', link: OBSERVER, reason: expect.stringContaining(reason) }]);
  expect([...master.observers]).toEqual([]);
});

it("never passes an observer's ack on as its own", () => {
  const ack = { kind: 'ack', zxid: makeZxid(epoch, 1) } as const;
  expect(after([...HANDSHAKE, ack]).outputs).toEqual([]);
  expect(after([...HANDSHAKE, ack], '1').outputs).toEqual([send(LEADER, relay(ack))]);
});

it('truncates what an observer has logged in an earlier epoch, and nobody has committed', () => {
  const { outputs } = after([info, { ...ackEpoch, lastZxid: makeZxid(toEpoch(1), 6) }]);
  expect(outputs?.[0]).toEqual(send(OBSERVER, { kind: 'trunc', zxid: lastZxid }));
});

it("does not take the answer for a departed observer as the follower's own", () => {
  const { master } = after([...HANDSHAKE, revalidate]);
  master.uplink.onOwnMessage(revalidate);
  master.step({ kind: 'linkClosed', link: OBSERVER }, 0);
  const answer = { kind: 'revalidated', sessionId: revalidate.sessionId, isValid: true } as const;
  expect([1, 2].map(() => master.uplink.fromLeader(answer))).toEqual([[send(OBSERVER, answer)], undefined]);
});

it("cannot be made to close the leader's link through a channel", () => {
  expect(
    after(HANDSHAKE, '1').master.uplink.fromLeader({ kind: 'relay', channel: LEADER, message: undefined }),
  ).toEqual([]);
});

it('RELAY packets carry a message or the end of a channel, but no other RELAY packet', () => {
  for (const message of [relay(revalidate), relay(undefined)])
    expect(toMessage(toPacket(message), 'learner')).toEqual(message);
  expect(() => toMessage(toPacket(relay(relay(revalidate))), 'learner')).toThrow('within a RELAY');
});
