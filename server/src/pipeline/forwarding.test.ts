import { describe, expect, it } from 'vitest';
import { ErrorCode, JuteReader, OpCode, type TxnBody, toSessionId, toXid, toZxid } from 'zookeeper-protocol-ts';
import type { Request } from '../request/request.ts';
import { SESSION_ENDS } from '../session/session-end.ts';
import { TxnRecord } from '../txn-record.ts';
import type { QuorumMessage } from '../zab/messages.ts';
import { Cxids } from './cxids.ts';
import { Forwarding } from './forwarding.ts';

const SESSION = toSessionId(7n);

const requestOf = (xid: number): Request => ({
  ...{ origin: undefined, sessionId: SESSION, xid: toXid(xid), type: OpCode.delete, arrivedAt: 0 },
  body: new JuteReader(Buffer.from([xid])),
});

const recordOf = (xid: number, body: TxnBody): TxnRecord => {
  const zxid = toZxid(1n);
  return TxnRecord.of({
    header: { sessionId: SESSION, cxid: toXid(xid), zxid, time: 0, type: body.type },
    body,
    digest: undefined,
  });
};

/** Returns a forwarding, and the cxids that it has sent so far. */
function setUp(cxids = new Cxids(1, 0)) {
  const sent: QuorumMessage[] = [];
  const forwarding = new Forwarding<Request>({ toLeader: (message) => void sent.push(message) }, cxids);
  const forward = (...requests: Request[]): number[] => {
    for (const request of requests) forwarding.submit(request);
    forwarding.flush();
    return sent
      .splice(0)
      .flatMap((message) => (message.kind === 'request' ? message.requests.map(({ cxid }) => cxid) : []));
  };
  return { forwarding, forward };
}

const DELETED: TxnBody = { type: OpCode.delete, path: '/a' };

describe('forwarding', () => {
  it('finds the request of each transaction, and counts its bytes until then', () => {
    const { forwarding, forward } = setUp();
    const requests = [requestOf(1), requestOf(2)];
    const cxids = forward(...requests);
    expect(forward()).toEqual([]);
    expect(forwarding.pendingBytes).toBeGreaterThan(0);
    expect(cxids.map((cxid) => forwarding.onApplied(recordOf(cxid, DELETED)))).toEqual(requests);
    expect(forwarding.pendingBytes).toBe(0);
  });

  // Guards against ZOOKEEPER-1863: a transaction is matched by its session only.
  it('takes no answer from a write with the same xid on the leader, another learner, or an earlier role', () => {
    const own = new Cxids(1, 0);
    const others = [1, ...setUp(new Cxids(2, 0)).forward(requestOf(1)), ...setUp(own).forward(requestOf(1))];
    const { forwarding, forward } = setUp(own);
    forward(requestOf(1));
    for (const cxid of others) expect(forwarding.onApplied(recordOf(cxid, DELETED))).toBeUndefined();
  });

  it('goes on in order when the session ends before what it had asked for comes back refused', () => {
    const { forwarding, forward } = setUp();
    const late = requestOf(0);
    const [cxid = 0] = forward(late);
    // The leader has expired the session: nobody's request.
    const end = forwarding.onApplied(recordOf(0, { type: OpCode.closeSession, paths: [] }));
    expect(end).toBeUndefined();
    const refusal = recordOf(cxid, { type: OpCode.error, err: ErrorCode.SESSION_EXPIRED });
    expect(forwarding.onApplied(refusal)).toBe(late);
  });

  it.each([0, 1, 255, 256, 2 ** 40 + 3])('numbers the writes of server %i apart from all xids', (serverId) => {
    // The counter wraps after the first.
    const cxids = setUp(new Cxids(serverId, 1 - 2 ** -40)).forward(requestOf(1), requestOf(1), requestOf(1));
    expect(new Set(cxids).size).toBe(3);
    for (const cxid of cxids) expect(cxid < 0 && cxid !== SESSION_ENDS).toBe(true);
  });
});
