import { describe, expect, it } from 'vitest';
import { ErrorCode, JuteReader, OpCode, type TxnBody, toSessionId, toXid, toZxid } from 'zookeeper-protocol-ts';
import type { Request } from '../request/request.ts';
import { TxnRecord } from '../txn-record.ts';
import type { QuorumMessage } from '../zab/messages.ts';
import { Forwarding } from './forwarding.ts';

const SESSION = toSessionId(7n);

const requestOf = (xid: number): Request => ({
  ...{ origin: undefined, sessionId: SESSION, xid: toXid(xid), type: OpCode.delete, arrivedAt: 0 },
  body: new JuteReader(Buffer.from([xid])),
});

const recordOf = (xid: number, body: TxnBody): TxnRecord => {
  const zxid = toZxid(BigInt(xid + 1));
  return TxnRecord.of({
    header: { sessionId: SESSION, cxid: toXid(xid), zxid, time: 0, type: body.type },
    body,
    digest: undefined,
  });
};

const forwardingTo = (sent: QuorumMessage[]) =>
  new Forwarding<Request>({ toLeader: (message) => void sent.push(message) });

describe('forwarding', () => {
  it('finds the request that a transaction was asked for by', () => {
    const sent: QuorumMessage[] = [];
    const forwarding = forwardingTo(sent);
    const [first, second] = [requestOf(1), requestOf(2)];
    forwarding.submit(first);
    forwarding.submit(second);
    forwarding.flush();
    forwarding.flush();
    expect(sent).toMatchObject([{ kind: 'request', requests: [{ cxid: 1 }, { cxid: 2 }] }]);
    const refusal: TxnBody = { type: OpCode.error, err: ErrorCode.NO_NODE };
    expect(forwarding.onApplied(recordOf(1, refusal))).toBe(first);
    expect(forwarding.onApplied(recordOf(2, refusal))).toBe(second);
  });

  it('takes what the session asked for elsewhere for nobody here', () => {
    const forwarding = forwardingTo([]);
    forwarding.submit(requestOf(2));
    const elsewhere = recordOf(1, { type: OpCode.delete, path: '/a' });
    expect(forwarding.onApplied(elsewhere)).toBeUndefined();
  });

  it('goes on in order when the session ends before what it had asked for comes back refused', () => {
    const forwarding = forwardingTo([]);
    const late = requestOf(1);
    forwarding.submit(late);
    // The leader has expired the session: nobody's request.
    const end = forwarding.onApplied(recordOf(0, { type: OpCode.closeSession, paths: [] }));
    expect(end).toBeUndefined();
    const refusal = recordOf(1, { type: OpCode.error, err: ErrorCode.SESSION_EXPIRED });
    expect(forwarding.onApplied(refusal)).toBe(late);
  });
});
