import { describe, expect, it } from 'vitest';
import {
  CREATOR_ALL_ACL,
  ErrorCode,
  JuteReader,
  JuteWriter,
  OPEN_ACL,
  OpCode,
  type Operation,
  operations,
  type SessionId,
  type Txn,
  toSessionId,
  toXid,
  toZxid,
  txn,
} from 'zookeeper-protocol-ts';
import { completeConfig } from '../config/config.ts';
import { RateLimitedLog } from '../connection/rate-limited-log.ts';
import { InvariantError } from '../invariant.ts';
import type { Input } from '../peer/contract.ts';
import type { Origin, Request } from '../request/request.ts';
import { TxnRecord } from '../txn-record.ts';
import type { LinkId } from '../zab/contract.ts';
import type { Proposal } from '../zab/proposal.ts';
import { SessionsStage } from './client-sessions.fixture.ts';
import { ForwardedOrigin } from './forwarded-origin.ts';
import { Proposals } from './proposals.ts';

const [B, C] = [2, 3] as unknown as [LinkId, LinkId]; // made here as the streams make them
const from = (link: LinkId): ForwardedOrigin => new ForwardedOrigin(link, [], { skipAcl: true });
const LOCAL: Origin = { identities: [], isSuperuser: true };

/**
 * A leader whose last zxid is 1/0, and a session on it.
 * @param options `proposalsMax`: its reign ends with that one
 */
function leading({
  frameBytesMax = 1000,
  txnBytesMax = 2000,
  proposalsMax = Number.POSITIVE_INFINITY,
  localSessionsEnabled = false,
} = {}) {
  const stage = new SessionsStage();
  const { sessionId } = stage.join();
  const inputs: Input[] = [];
  let last = 0x1_0000_0000n;
  const proposals = new Proposals<Request>({
    config: completeConfig({ dataDir: '/data', clientPort: 2181, frameBytesMax, localSessionsEnabled }),
    ...{ clock: stage.clock, runLog: stage.runLog, database: stage.database, sessions: stage.sessions },
    ...{ refusals: new RateLimitedLog(stage.runLog), txnBytesMax },
    agreement: {
      get role() {
        return last - 0x1_0000_0000n < proposalsMax ? 'leader' : undefined;
      },
      get nextZxid() {
        return toZxid(last + 1n);
      },
      get zxidsLeft() {
        return proposalsMax - Number(last - 0x1_0000_0000n);
      },
      step: (input) => {
        inputs.push(input);
        if (input.kind === 'propose') last = input.batch.last;
      },
    },
  });
  /** The proposals since the last time. */
  const take = (): Proposal[] => {
    proposals.flush();
    return inputs.splice(0).flatMap((input) => (input.kind === 'propose' ? [...input.batch] : []));
  };
  return { stage, sessionId, proposals, inputs, take };
}

interface Asked {
  readonly sessionId: SessionId;
  readonly origin?: Origin | undefined;
  readonly xid?: number;
}

function requestOf<Body>(operation: Operation<Body, unknown>, body: Body, asked: Asked): Request {
  const writer = new JuteWriter();
  operation.request.write(writer, body);
  return {
    origin: 'origin' in asked ? asked.origin : LOCAL,
    ...{ sessionId: asked.sessionId, xid: toXid(asked.xid ?? 1), type: operation.opCode, arrivedAt: 0 },
    body: new JuteReader(writer.take()),
  };
}

const creating = (path: string, asked: Asked): Request =>
  requestOf(operations.create, { path, data: null, acl: OPEN_ACL, flags: 0 }, asked);

const closing = (sessionId: SessionId): Request => ({
  ...{ origin: undefined, sessionId, xid: toXid(0), type: OpCode.closeSession, arrivedAt: 0 },
  body: new JuteReader(new Uint8Array()),
});

const read = ({ bytes }: Proposal): Txn => txn.read(new JuteReader(bytes));

describe("a leader's write", () => {
  it('becomes the transaction with the next zxid, in the words that are logged and sent', () => {
    const { stage, sessionId, proposals, take } = leading();
    stage.clock.at = 5;
    proposals.submit(creating('/a', { sessionId, xid: 9 }));
    const [proposal] = take();
    expect(proposal?.zxid).toBe(0x1_0000_0001n);
    const { header, body } = read(proposal as Proposal);
    expect(header).toMatchObject({ sessionId, cxid: 9, zxid: proposal?.zxid, time: 1_700_000_000_005 });
    expect(body).toMatchObject({ type: OpCode.create, path: '/a' });
  });

  it('is found again when it is delivered, with who asked for it', () => {
    const { sessionId, proposals, take } = leading();
    const [first, second] = [creating('/a', { sessionId }), creating('/b', { sessionId })];
    proposals.submit(first);
    proposals.submit(second);
    const [a, b] = take() as [Proposal, Proposal];
    expect(proposals.onApplied(TxnRecord.of(read(a)))).toBe(first);
    expect(proposals.onApplied(TxnRecord.of(read(b)))).toBe(second);
  });

  it('is delivered in its order, once, or the server stops', () => {
    const { sessionId, proposals, take } = leading();
    proposals.submit(creating('/a', { sessionId }));
    proposals.submit(creating('/b', { sessionId }));
    const [a, b] = take() as [Proposal, Proposal];
    expect(() => proposals.onApplied(TxnRecord.of(read(b)))).toThrow(InvariantError);
    const again = leading();
    again.proposals.submit(creating('/a', again));
    again.proposals.onApplied(TxnRecord.of(read(a)));
    expect(() => again.proposals.onApplied(TxnRecord.of(read(a)))).toThrow(InvariantError);
  });

  it('is checked against the tree as it will be, until what was ahead of it is applied', () => {
    const { stage, sessionId, proposals, take } = leading();
    const next = (path: string): { body: Txn['body']; deliver: () => void } => {
      proposals.submit(creating(path, { sessionId }));
      const [proposal] = take() as [Proposal];
      return {
        body: read(proposal).body,
        deliver: () => {
          stage.database.apply(read(proposal));
          proposals.onApplied(TxnRecord.of(read(proposal)));
        },
      };
    };
    const first = next('/a');
    const twice = next('/a');
    expect(twice.body).toMatchObject({ type: OpCode.error, err: ErrorCode.NODE_EXISTS });
    expect(next('/a/b').body).toMatchObject({ type: OpCode.create });
    first.deliver();
    twice.deliver();
    expect(next('/a').body).toMatchObject({ err: ErrorCode.NODE_EXISTS });
    expect(stage.database.tree.digest).not.toBe(0n);
  });

  it('that is refused takes a zxid all the same, and is logged', () => {
    const { sessionId, proposals, take } = leading();
    proposals.submit(creating('/no/parent', { sessionId }));
    proposals.submit(creating('/a', { sessionId }));
    const [refused, next] = take() as [Proposal, Proposal];
    expect(read(refused).body).toEqual({ type: OpCode.error, err: ErrorCode.NO_NODE });
    expect(next.zxid).toBe(refused.zxid + 1n);
  });

  it('of a session that is about to end is refused from the moment in which its end is proposed', () => {
    const { stage, sessionId, proposals, take } = leading();
    proposals.submit(creating('/before', { sessionId }));
    proposals.submit(closing(sessionId));
    proposals.submit(creating('/behind', { sessionId }));
    const [before, end, behind] = take().map(read) as [Txn, Txn, Txn];
    expect(before.body.type).toBe(OpCode.create);
    expect(end.body.type).toBe(OpCode.closeSession);
    expect(behind.body).toEqual({ type: OpCode.error, err: ErrorCode.SESSION_EXPIRED });
    expect(stage.sessions.isOpen(sessionId)).toBe(false);
  });
});

describe('a write that would be too large for the other servers', () => {
  const identities = Array.from({ length: 20 }, (_, i) => ({ scheme: 'digest', id: `user${i}:hash` }));
  const origin: Origin = { identities, isSuperuser: false };
  const creation = (path: string) => ({ path, data: null, acl: CREATOR_ALL_ACL, flags: 0 });

  it.each([
    [
      'a multi',
      requestOf(
        operations.multi,
        ['/a', '/b', '/c', '/d'].map((path) => ({ type: OpCode.create, request: creation(path) })),
        { sessionId: toSessionId(0n), origin },
      ),
    ],
    [
      'a create',
      requestOf(operations.create, creation(`/${'a'.repeat(1700)}`), { sessionId: toSessionId(0n), origin }),
    ],
  ])('is refused before it is proposed: %s', (_, request) => {
    const { stage, sessionId, proposals, take } = leading();
    proposals.submit({ ...request, sessionId });
    proposals.submit(creating('/a', { sessionId }));
    const [refused, next] = take() as [Proposal, Proposal];
    expect(read(refused)).toMatchObject({
      header: { sessionId, cxid: 1 },
      body: { type: OpCode.error, err: ErrorCode.BAD_ARGUMENTS },
    });
    expect(read(next).body, 'nothing is left of it').toMatchObject({ type: OpCode.create, path: '/a' });
    expect(stage.runLog.lines.at(-1)).toContain('more than 2000 bytes');
  });
});

describe('the end of a session with more ephemerals than one transaction can have', () => {
  const PATHS = Array.from({ length: 60 }, (_, i) => `/${'e'.repeat(80)}${i}`);

  /** Creates the ephemerals, half of them not applied yet, and closes the session. */
  function closed(options?: Parameters<typeof leading>[0]) {
    const { stage, sessionId, proposals, take } = leading(options);
    stage.database.sessions.set(sessionId, 4000);
    const apply = (proposal: Proposal): void => {
      stage.database.apply(read(proposal));
      proposals.onApplied(TxnRecord.of(read(proposal)));
    };
    for (const path of PATHS)
      proposals.submit(requestOf(operations.create, { path, data: null, acl: OPEN_ACL, flags: 1 }, { sessionId }));
    const creates = take();
    for (const proposal of creates.slice(0, 30)) apply(proposal);
    const end = closing(sessionId);
    proposals.submit(end);
    return { stage, sessionId, proposals, apply, creates: creates.slice(30), ends: take(), end };
  }

  it('deletes them in several transactions first, each of which every server takes', () => {
    const { stage, sessionId, proposals, apply, creates, ends, end } = closed();
    expect(ends.length).toBeGreaterThan(5);
    for (const { bytes } of ends) expect(bytes.length).toBeLessThan(1100);
    const types = ends.map((proposal) => read(proposal).body.type);
    expect(types.slice(0, -1).every((type) => type === OpCode.multi)).toBe(true);
    expect(types.at(-1)).toBe(OpCode.closeSession);
    for (const proposal of [...creates, ...ends.slice(0, -1)]) apply(proposal);
    expect([...stage.database.endingSessions]).toEqual([sessionId]);
    const last = ends.at(-1) as Proposal;
    expect(stage.database.tree.ephemeralCount).toBeGreaterThan(0);
    const delivered = proposals.onApplied(TxnRecord.of(read(last)));
    expect(delivered).toBe(end);
    stage.database.apply(read(last));
    expect(stage.database.tree.ephemeralCount).toBe(0);
    expect(stage.database.endingSessions.size).toBe(0);
    expect(stage.database.sessions.has(sessionId)).toBe(false);
  });

  it('is left to the next leader when this one can propose no more', () => {
    const { ends, stage, sessionId } = closed({ proposalsMax: 62 });
    expect(ends.map((proposal) => read(proposal).body.type)).toEqual([OpCode.multi, OpCode.multi]);
    expect(stage.sessions.isOpen(sessionId)).toBe(false);
  });
});

describe('a write through a learner', () => {
  it('counts as long as the client is on that learner', () => {
    const { stage, sessionId, proposals, take } = leading();
    stage.sessions.setHome(sessionId, B);
    proposals.submit(creating('/a', { sessionId, origin: from(B) }));
    stage.sessions.setHome(sessionId, C);
    proposals.submit(creating('/late', { sessionId, origin: from(B) }));
    proposals.submit(creating('/b', { sessionId, origin: from(C) }));
    const [a, late, b] = take().map((proposal) => read(proposal).body);
    expect(a).toMatchObject({ path: '/a' });
    expect(late).toEqual({ type: OpCode.error, err: ErrorCode.SESSION_MOVED });
    expect(b).toMatchObject({ path: '/b' });
  });

  it('has moved if the client was away while it waited, because an earlier one may have been refused', () => {
    const { stage, sessionId, proposals, take } = leading();
    stage.sessions.setHome(sessionId, B);
    const origin = Object.assign(from(B), { stay: stage.sessions.stayOf(sessionId, B) });
    stage.sessions.setHome(sessionId, B);
    proposals.submit(creating('/a', { sessionId, origin }));
    stage.sessions.setHome(sessionId, C);
    stage.sessions.setHome(sessionId, B);
    proposals.submit(creating('/b', { sessionId, origin }));
    expect(take().map((proposal) => read(proposal).body)).toMatchObject([
      { path: '/a' },
      { err: ErrorCode.SESSION_MOVED },
    ]);
  });

  it('has moved as well when the client has come to the leader itself, or has left it', () => {
    const { stage, sessionId, proposals, take } = leading();
    proposals.submit(creating('/a', { sessionId, origin: from(B) }));
    stage.sessions.setHome(sessionId, B);
    proposals.submit(creating('/b', { sessionId }));
    for (const proposal of take()) expect(read(proposal).body).toMatchObject({ err: ErrorCode.SESSION_MOVED });
  });

  it('leaves nothing behind when it has moved: the next one finds the tree without it', () => {
    const { stage, sessionId, proposals, take } = leading();
    stage.sessions.setHome(sessionId, C);
    proposals.submit(creating('/a', { sessionId, origin: from(B) }));
    proposals.submit(creating('/a', { sessionId, origin: from(C) }));
    expect(read(take()[1] as Proposal).body).toMatchObject({ type: OpCode.create, path: '/a' });
  });
});

it("what a server asks of itself is nobody's, wherever the session is at home", () => {
  const { stage, sessionId, proposals, take } = leading();
  stage.sessions.setHome(sessionId, B);
  const end = closing(sessionId);
  proposals.submit(end);
  const [proposal] = take() as [Proposal];
  expect(read(proposal).body.type).toBe(OpCode.closeSession);
  expect(proposals.onApplied(TxnRecord.of(read(proposal)))).toBe(end);
  expect(stage.sessions.hasMoved(sessionId, B)).toBe(false);
});

it('a sync is answered to whom it was asked by, in whatever order, once', () => {
  const { sessionId, proposals, inputs } = leading();
  const [first, second] = [creating('/a', { sessionId }), creating('/b', { sessionId })];
  proposals.sync(first);
  proposals.sync(second);
  const [a, b] = inputs.map((input) => (input.kind === 'sync' ? input.id : -1)) as [number, number];
  expect(proposals.onSyncCompleted(b)).toBe(second);
  expect(proposals.onSyncCompleted(a)).toBe(first);
  expect(() => proposals.onSyncCompleted(a)).toThrow(InvariantError);
});

it("with local sessions, a leader trusts a learner's unknown session, except for ephemerals and ended sessions", () => {
  const { stage, sessionId: own, proposals, take } = leading({ localSessionsEnabled: true });
  const [local, ended] = [toSessionId(2n << 56n), toSessionId(3n << 56n)];
  stage.sessions.onClosed(ended);
  for (const [sessionId, flags] of [
    [local, 1],
    [ended, 0],
    [toSessionId(own + 1n), 0],
    [local, 0],
  ] as const) {
    proposals.submit(
      requestOf(operations.create, { path: '/a', data: null, acl: OPEN_ACL, flags }, { sessionId, origin: from(B) }),
    );
  }
  expect(take().map(({ bytes }) => txn.read(new JuteReader(bytes)).body)).toMatchObject([
    { err: ErrorCode.EPHEMERAL_ON_LOCAL_SESSION },
    { err: ErrorCode.SESSION_EXPIRED },
    { err: ErrorCode.SESSION_EXPIRED },
    { path: '/a' },
  ]);
});

describe('a batch', () => {
  const sizesOf = (inputs: Input[]) =>
    inputs.map((input) => (input.kind === 'propose' ? input.batch.count : input.kind));

  it('takes refused writes too, and ends before a sync and around a reconfiguration', () => {
    const { sessionId, proposals, inputs } = leading();
    for (const path of ['/a', '/a', '/b']) proposals.submit(creating(path, { sessionId }));
    expect(inputs).toEqual([]);
    proposals.sync(creating('/', { sessionId }));
    for (const path of ['/c', '/d']) proposals.submit(creating(path, { sessionId }));
    proposals.submit({ ...creating('/', { sessionId }), type: OpCode.reconfig });
    expect(sizesOf(inputs)).toEqual([3, 'sync', 2, 1]);
  });

  it('ends at 128 KiB', () => {
    const { sessionId, proposals, inputs } = leading({ txnBytesMax: 100_000 });
    for (const name of 'abcde') proposals.submit(creating(`/${name.repeat(32 * 1024)}`, { sessionId }));
    expect(sizesOf(inputs)).toEqual([4]);
  });
});
