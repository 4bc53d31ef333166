import { describe, expect, test } from 'vitest';
import { ErrorCode, OpCode, operations } from 'zookeeper-protocol-ts';
import { FakeMachine, notified, replied, repliedWith } from './fake-machine.fixture.ts';
import { type Product, ServerFeatures } from './features/server-features.ts';
import { Session } from './session.ts';
import { DEAF, type SessionOptions } from './session-options.ts';

/** A session of 30 s, which is connected at the time 0. */
function connected(options: Partial<SessionOptions> = {}) {
  const machine = new FakeMachine();
  machine.now = 0;
  const hosts = [{ host: 'zk1', port: 2181 }];
  const session = new Session({ hosts, timeoutMs: 30_000, ports: machine.ports, handler: DEAF, ...options });
  const { link } = machine;
  link.accept();
  /** Calls `each` every 100 ms, until the connection is closed. @returns the time then */
  const run = (ms: number, each: () => void, on = link) => {
    for (const end = machine.now + ms; machine.now < end && !on.closed; machine.advance(100)) each();
    return machine.now;
  };
  return { machine, session, link, run };
}

describe('watch events', () => {
  const event = notified('/busy');

  test('do not keep a connection without answers', () => {
    const { session, link, run } = connected();
    expect(run(60_000, () => link.receive(event, event))).toBe(20_000);
    expect(session.failures.get('zk1:2181')?.message).toBe('only watch events heard from the server for 20000 ms');
  });

  test('do not keep a closing session waiting', () => {
    const { session, link, run } = connected();
    session.close(() => undefined);
    expect(run(60_000, () => link.receive(event))).toBe(2000);
  });

  test('may delay an answer by another sixth of the timeout if they queue up', () => {
    const { link, run } = connected();
    const [head, tail] = [event.subarray(0, 20), event.subarray(20)];
    link.receive(head);
    expect(run(60_000, () => link.receive(tail, head))).toBe(25_000);
  });

  test('excuse nothing if the rest of one never comes', () => {
    const { link, run } = connected();
    link.receive(event.subarray(0, 20));
    expect(run(60_000, () => undefined)).toBe(20_000);
  });
});

describe('a session that proves its lease', () => {
  const REFUSALS = new Map<number, number>([
    [OpCode.exists, ErrorCode.NO_AUTH],
    [OpCode.multi, ErrorCode.THROTTLED_OP],
  ]);

  function proving(product: Product = { name: 'ZooKeeper' }) {
    const started = connected({
      leaseTerms: { policy: 'lease', isProven: true },
      features: Object.assign(new ServerFeatures(), { product }),
    });
    const { machine, session } = started;
    session.ephemerals.add('/lock');
    // The holder is on its second connection. No server tells it a version.
    started.link.fail();
    machine.advance(0);
    const { link } = machine;
    link.accept();
    const run = (ms: number, each: () => void) => started.run(ms, each, link);
    /** Answers what has been sent. Each `exists` is refused, which makes no promise and leaves the znode. */
    const answer = ({ check = ErrorCode.OK as number, isThrottled = false } = {}) => {
      for (const { xid, type } of link.requests.slice(link.answered)) {
        link.answered++;
        const result = check === ErrorCode.OK ? { type: OpCode.check } : { type: OpCode.error, err: check };
        if (type === OpCode.multi && !isThrottled) link.receive(repliedWith(xid, operations.multi.response, [result]));
        else link.receive(replied(xid, { err: REFUSALS.get(type) ?? ErrorCode.OK }));
      }
    };
    answer();
    const confirmedAt = () => session.graceEnd - 20_000;
    return { machine, session, link, run, answer, confirmedAt };
  }

  test.each([ErrorCode.OK, ErrorCode.NO_AUTH])('is ready when its first check has the result %i', (check) => {
    const { session, answer, confirmedAt } = proving();
    expect(session.isReady).toBe(false);
    answer({ check });
    expect([session.isReady, confirmedAt()]).toEqual([true, 0]);
  });

  test.each([ErrorCode.SESSION_MOVED, ErrorCode.SESSION_EXPIRED])('drops its connection at the result %i', (check) => {
    const { link, answer, confirmedAt } = proving();
    answer({ check });
    expect([link.closed, confirmedAt()]).toEqual([true, Number.NEGATIVE_INFINITY]);
  });

  test('counts from a ping that is a margin older than the first of two checks', () => {
    const { run, answer, confirmedAt } = proving();
    const seconds = Array.from({ length: 16 }, () => run(1000, answer) && confirmedAt() / 1000);
    // The checks leave when the proof is 7.5 s old. The margin is 3 s, and a ping leaves each second.
    expect(seconds).toEqual([0, 0, 0, 0, 0, 0, 0, 4, 4, 4, 4, 8.5, 8.5, 8.5, 8.5, 8.5]);
  });

  test('keeps its grace although the event loop is blocked for an eighth of the timeout again and again', () => {
    const { machine, link, answer } = proving();
    for (let block = 0; block < 20; block++) {
      machine.freeze(3750);
      answer();
    }
    expect(link.closed).toBe(false);
  });

  test.each([
    [[], []],
    [['/zookeeper'], ['/zookeeper']],
    [
      ['/zookeeper', '/lock'],
      ['/zookeeper', '/lock'],
    ],
  ])('stops checking znodes that it may not read: %j', (hidden, refused) => {
    const { link, run, answer } = proving();
    const checked = () =>
      link.requests
        .filter(({ type }) => type === OpCode.multi)
        .map(({ body }) => operations.multi.request.read(body)[0].request.path);
    run(60_000, () => answer({ check: hidden.includes(checked().at(-1)) ? ErrorCode.NO_AUTH : ErrorCode.OK }));
    expect([checked().length, checked().filter((path) => hidden.includes(path))]).toEqual([
      expect.toSatisfy((count: number) => count > 20),
      refused,
    ]);
  });

  test('sends one heartbeat at a time', () => {
    const { link, run } = proving();
    run(5000, () => undefined);
    expect(link.requests.map(({ type }) => type)).toEqual([OpCode.exists, OpCode.multi]);
  });

  test('drops a connection that answers but proves nothing, and keeps its lease', () => {
    const { session, run, answer } = proving();
    answer();
    expect(run(60_000, () => answer({ isThrottled: true }))).toBe(20_000);
    expect(session.leaseEnd).toBeGreaterThanOrEqual(49_000);
  });

  test('only pings ClickHouse Keeper', () => {
    const { session, link, run, answer } = proving({ name: 'Keeper', flags: Buffer.alloc(0) });
    run(30_000, answer);
    expect(link.requests.map(({ type }) => type)).toEqual([OpCode.exists, OpCode.ping, OpCode.ping, OpCode.ping]);
    expect([session.isReady, session.proofEnd]).toEqual([true, Number.POSITIVE_INFINITY]);
  });
});
