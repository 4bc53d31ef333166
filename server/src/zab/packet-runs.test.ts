/** Messages for many transactions: the packets that they become, and how received packets are joined again. */
import { describe, expect, it, vi } from 'vitest';
import { JuteReader, JuteWriter, MarshallingError, QuorumPacketType, quorumPacket } from 'zookeeper-protocol-ts';
import { InvariantError } from '../invariant.ts';
import { QuorumPacketReader } from '../quorum/quorum-packets.ts';
import { packetsOf, toPacket, writeMessage } from './messages.ts';
import { runOf } from './packet-runs.ts';
import { batch, proposal, zxid } from './zab.fixture.ts';

const { PROPOSAL, INFORM, ACK, COMMIT, COMMITANDACTIVATE, INFORMANDACTIVATE, REQUEST } = QuorumPacketType;
const txn = (type, counter, epoch = 1) => ({
  type,
  zxid: zxid(epoch, counter),
  data: proposal(epoch, counter).bytes,
  authinfo: null,
});
const bare = (type, counter) => ({ ...txn(type, counter), data: null });
const hex = (text) => Buffer.from(text.replaceAll(' ', ''), 'hex');

/** The writer is small and used, so it moves its bytes in the middle of a run. */
function encode(write, values) {
  const writer = new JuteWriter(100);
  writer.writeInt(7);
  writer.take();
  writer.writeInt(7);
  for (const value of values) write(writer, value);
  return writer.take().subarray(4);
}
const wireOf = (...packets) => encode(quorumPacket.write, packets);

function receive(...chunks) {
  const reader = new QuorumPacketReader();
  const messages = [];
  for (const chunk of chunks) {
    reader.push(chunk);
    for (let next = reader.nextMessage('leader'); next; next = reader.nextMessage('leader')) messages.push(next);
  }
  return messages;
}

const [ANN, BOB] = [[{ scheme: 'digest', id: 'ann' }], [{ scheme: 'digest', id: 'bob' }]];
const CLIENTS = [
  [1n, ANN],
  [1n, ANN],
  [1n, ANN],
  [1n, BOB],
  [2n, BOB],
  [2n, []],
  [2n, [...ANN, ...BOB]],
];
const REQUESTS = CLIENTS.map(([sessionId, identities], cxid) => {
  const body = new JuteReader(Buffer.alloc(cxid + 1, 0xee).fill(0, 0, 1));
  body.readByte();
  return { sessionId, cxid, type: 5, body, identities };
});
const REQUEST_PACKETS = CLIENTS.map(([id, authinfo], cxid) => {
  return {
    type: REQUEST,
    zxid: -1n,
    data: hex(`000000000000000${id} 0000000${cxid} 00000005 ${'ee'.repeat(cxid)}`),
    authinfo,
  };
});
const TWO = batch(1, 9, 10);

it.each([
  [{ kind: 'proposal', batch: TWO }, [txn(PROPOSAL, 9), txn(PROPOSAL, 10)]],
  [{ kind: 'inform', batch: TWO }, [txn(INFORM, 9), txn(INFORM, 10)]],
  [{ kind: 'ack', ...runOf(TWO) }, [bare(ACK, 9), bare(ACK, 10)]],
  [{ kind: 'commit', ...runOf(TWO) }, [bare(COMMIT, 9), bare(COMMIT, 10)]],
  [
    { kind: 'commit', ...runOf(TWO), designated: 3 },
    [bare(COMMIT, 9), { ...bare(COMMITANDACTIVATE, 10), data: hex('0000000000000003') }],
  ],
  [
    { kind: 'inform', batch: TWO, designated: 3 },
    [txn(INFORM, 9), { ...bare(INFORMANDACTIVATE, 10), data: hex('0000000000000003 312f3130') }],
  ],
  [{ kind: 'request', requests: REQUESTS }, REQUEST_PACKETS],
])('sends a packet for each transaction or request: $kind', (message, packets) => {
  expect(encode(writeMessage, [message])).toEqual(wireOf(...packets));
  expect(packetsOf(message)).toBe(packets.length);
  expect(() => toPacket(message)).toThrow(InvariantError);
});

describe('received packets', () => {
  it('form a batch until a gap, another epoch, another type or another layout', () => {
    const wire = wireOf(
      txn(PROPOSAL, 1),
      txn(PROPOSAL, 2),
      txn(PROPOSAL, 4),
      txn(PROPOSAL, 5, 2),
      txn(INFORM, 6, 2),
      txn(INFORM, 7, 2),
      { ...txn(INFORM, 8, 2), authinfo: ANN },
    );
    expect(receive(wire).map((each) => [each.kind, ...each.batch])).toEqual([
      ['proposal', ...batch(1, 1, 2)],
      ['proposal', ...batch(1, 4)],
      ['proposal', ...batch(2, 5)],
      ['inform', ...batch(2, 6, 7)],
      ['inform', ...batch(2, 8)],
    ]);
  });

  it('mean the same wherever the network cuts them', () => {
    const plain = (request) => ({ ...request, body: request.body.peekRemaining() });
    const wire = wireOf(txn(PROPOSAL, 9), txn(PROPOSAL, 10), ...REQUEST_PACKETS);
    expect(receive(wire)).toHaveLength(2);
    for (let cut = 0; cut < wire.length; cut++) {
      const messages = receive(wire.subarray(0, cut), wire.subarray(cut));
      expect(messages.flatMap((each) => each.requests?.map(plain) ?? [...each.batch])).toEqual([
        ...TWO,
        ...REQUESTS.map(plain),
      ]);
    }
  });

  it('can be proposed again after they came as INFORM', () => {
    const [message] = receive(wireOf(txn(INFORM, 9), txn(INFORM, 10)));
    expect(encode(writeMessage, [{ ...message, kind: 'proposal' }])).toEqual(TWO.bytes);
  });

  it.each([
    ['a proposal without data', [txn(PROPOSAL, 1), bare(PROPOSAL, 2)]],
    ['a request without a whole header', [REQUEST_PACKETS[0], { ...REQUEST_PACKETS[0], data: Buffer.alloc(15) }]],
  ])('are refused within a run: %s', (_, packets) => {
    expect(() => receive(wireOf(...packets))).toThrow(MarshallingError);
  });
});

it('sends one ack by default', () => {
  expect(encode(writeMessage, [{ kind: 'ack', zxid: zxid(1, 9) }])).toEqual(wireOf(bare(ACK, 9)));
});

it("encodes and decodes a client's identities once for its consecutive requests", () => {
  const writer = new JuteWriter();
  const writeVector = vi.spyOn(writer, 'writeVector');
  writeMessage(writer, { kind: 'request', requests: REQUESTS.slice(0, 3) });
  expect(writeVector).toHaveBeenCalledOnce();
  const [{ requests }] = receive(writer.take());
  expect(requests[2].identities).toBe(requests[0].identities);
});
