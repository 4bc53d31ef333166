/** What a client does at each of its limits, against a server that answers only by the test's hand. */
import { describe, expect, it } from 'vitest';
import { ErrorCode, OpCode, operations, SpecialXid } from 'zookeeper-protocol-ts';
import { RetryNTimes } from '../connection/retry-policies.ts';
import { CuratorFramework } from '../framework/framework.ts';
import { Deliveries } from '../session/deliveries.ts';
import { FakeMachine, notified, replied, repliedWith } from '../session/fake-machine.fixture.ts';
import { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { ITEM_BYTES, SENT_BYTES_MAX, UNDELIVERED_BYTES_MAX, waitingBytesMax } from './memory-limits.ts';

const DATA = Buffer.alloc(1_000_000);
const WAITING_COUNT = Math.ceil(waitingBytesMax() / DATA.length);
/** Each call counts for a little more than its data. */
const LAST_ACCEPTED = Math.floor(WAITING_COUNT * 0.99);

function start({ connected = true } = {}) {
  const machine = new FakeMachine();
  const zk = new ZooKeeper({ connectString: 'zk1:2181', ports: machine.ports });
  if (connected) machine.link.accept();
  return { machine, zk };
}

/** The code of each call, once it has failed. */
function codesOf(calls: readonly Promise<unknown>[]): unknown[] {
  const codes: unknown[] = calls.map(() => undefined);
  for (const [i, call] of calls.entries()) call.catch(({ code }) => (codes[i] = code));
  return codes;
}

describe('a client that pipelines large writes', () => {
  it('hands the socket no more than the limit, and the rest in order as replies arrive', async () => {
    const { machine, zk } = start();
    const codes = codesOf(Array.from({ length: 40 }, (_, i) => zk.setData(`/${i}`, DATA)));
    await machine.settle();
    const sent = Math.ceil(SENT_BYTES_MAX / DATA.length);
    expect(machine.link.writes).toHaveLength(1 + sent / 2);
    machine.link.receive(...Array.from({ length: 10 }, (_, i) => replied(i + 1, { err: ErrorCode.NO_NODE })));
    await machine.settle();
    expect(machine.link.requests.map(({ body }) => body.readString())).toEqual(codes.map((_, i) => `/${i}`));
    machine.link.fail();
    await machine.settle();
    expect(codes).toEqual(codes.map((_, i) => (i < 10 ? 'NO_NODE' : 'CONNECTION_LOSS')));
  });

  it('keeps pinging, and closes its session only after the calls that wait', async () => {
    const { machine, zk } = start();
    codesOf(Array.from({ length: 36 }, () => zk.setData('/a', DATA)));
    await machine.settle();
    machine.advance(10_000);
    void zk.close();
    machine.link.receive(...[1, 2, 3].map((xid) => replied(xid, { err: ErrorCode.NO_NODE })));
    const types = machine.link.requests.map(({ type }) => type);
    expect(types.slice(-4)).toEqual([OpCode.ping, OpCode.setData, OpCode.setData, OpCode.closeSession]);
  });

  it('is refused at once when too much waits, but can still delete', async () => {
    const { machine, zk } = start({ connected: false });
    const writes = codesOf(Array.from({ length: WAITING_COUNT }, () => zk.setData('/a', DATA)));
    const others = codesOf([
      zk.create('/a', { data: DATA }),
      zk.multi([{ kind: 'setData', path: '/a', data: DATA }]),
      zk.delete('/lock'),
    ]);
    await machine.settle();
    expect([writes[LAST_ACCEPTED], writes.at(-1), ...others]).toEqual([
      undefined,
      'THROTTLED_OP',
      'THROTTLED_OP',
      'THROTTLED_OP',
      undefined,
    ]);
    machine.link.fail();
    const later = codesOf([zk.setData('/a', DATA)]);
    await machine.settle();
    expect(later).toEqual([undefined]);
  });

  it('is refused at once when too much waits for a connection, until those calls have ended', async () => {
    const machine = new FakeMachine();
    const client = CuratorFramework.builder()
      .connectString('zk1:2181')
      .retryPolicy(new RetryNTimes(1, 10))
      .ports(machine.ports)
      .build();
    client.start();
    const abort = new AbortController();
    const { signal } = abort;
    const writes = codesOf(Array.from({ length: WAITING_COUNT }, () => client.setData('/a', DATA, { signal })));
    const others = codesOf([client.create('/a', { data: DATA }), client.delete('/lock')]);
    await machine.settle();
    expect([writes[LAST_ACCEPTED], writes.at(-1), ...others]).toEqual([
      undefined,
      'CONNECTION_LOSS',
      'CONNECTION_LOSS',
      undefined,
    ]);
    abort.abort();
    await machine.settle();
    const later = codesOf([client.setData('/a', DATA)]);
    await machine.settle();
    expect(later).toEqual([undefined]);
  });
});

describe('replies and events that wait for their turn', () => {
  it('count with the bytes that they came in', () => {
    const machine = new FakeMachine();
    const deliveries = new Deliveries(machine.ports.clock);
    deliveries.add('answer', () => undefined);
    deliveries.onReceived(UNDELIVERED_BYTES_MAX);
    expect(deliveries.isOverloaded).toBe(true);
    machine.drain();
    expect(deliveries.isOverloaded).toBe(false);
  });

  it('stop the reading while they are too many, and all arrive', async () => {
    const { machine, zk } = start();
    let events = 0;
    const watching = zk.addWatch('/a', () => void events++);
    await machine.settle();
    // The server is no Keeper.
    machine.link.receive(replied(1, { err: ErrorCode.NO_NODE }));
    machine.link.receive(repliedWith(2, operations.addWatch.response, { err: 0 }));
    await watching;
    const count = UNDELIVERED_BYTES_MAX / ITEM_BYTES + 1;
    const event = notified('/a');
    machine.link.receiveOnly(Buffer.alloc(count * event.length, event));
    expect(machine.link.isPaused).toBe(true);
    machine.drain();
    expect([machine.link.isPaused, events]).toEqual([false, count]);
  });
});

describe('the identities of a session', () => {
  it('are sent once on a new connection, however often they were added', async () => {
    const { machine, zk } = start();
    const added = Promise.all(['a:1', 'b:2', 'a:1'].map((auth) => zk.addAuth('digest', auth)));
    machine.link.receive(...[1, 2, 3].map(() => replied(SpecialXid.auth)));
    await added;
    machine.link.fail();
    machine.advance(3000);
    machine.link.accept();
    expect(machine.link.requests.map(({ type }) => type)).toEqual([OpCode.auth, OpCode.auth]);
  });

  it('are refused beyond the limit', async () => {
    const { machine, zk } = start({ connected: false });
    const codes = codesOf(Array.from({ length: 17 }, (_, i) => zk.addAuth(`scheme${i}`, DATA)));
    await machine.settle();
    expect(codes.slice(-2)).toEqual([undefined, 'INVALID_ARGUMENT']);
  });
});
