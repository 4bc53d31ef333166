/** The way of a request through the shipped server, on a machine where nothing happens until the test lets it. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { describe, expect, it } from 'vitest';
import {
  ErrorCode,
  EventType,
  OPEN_ACL,
  OpCode,
  operations,
  type SetWatchesRequest,
  SpecialXid,
  toZxid,
} from 'zookeeper-protocol-ts';
import { type MemoryClient, MemoryMachine } from '../../support/server/memory-machine.ts';

const { OK, NO_NODE, NODE_EXISTS, MARSHALLING_ERROR, UNIMPLEMENTED, AUTH_FAILED, THROTTLED_OP } = ErrorCode;

const create = (client: MemoryClient, path: string, data = ''): void =>
  client.ask(operations.create, { path, data: Buffer.from(data), acl: OPEN_ACL, flags: 0 });
const exists = (client: MemoryClient, path: string, watch = false): void =>
  client.ask(operations.exists, { path, watch });

describe('the requests of one session', () => {
  it('are answered in their order: reads wait behind a write, and only behind those of their own session', () => {
    const machine = new MemoryMachine();
    const [writer, other] = [machine.join(), machine.join()];
    machine.holdDisk();
    exists(writer, '/a');
    create(writer, '/a');
    exists(writer, '/a');
    exists(other, '/a');
    machine.run();
    expect([writer.arrivals, other.arrivals]).toEqual([[`1 ${NO_NODE}`], [`1 ${NO_NODE}`]]);
    machine.releaseDisk();
    machine.run();
    expect(writer.arrivals).toEqual([`1 ${NO_NODE}`, `2 ${OK}`, `3 ${OK}`]);
  });

  it('tell of a change before any answer that could show it', () => {
    const machine = new MemoryMachine();
    const [writer, watcher] = [machine.join(), machine.join()];
    for (const client of [writer, watcher]) exists(client, '/a', true);
    machine.run();
    create(writer, '/a');
    exists(watcher, '/a');
    machine.run();
    exists(watcher, '/a');
    machine.run();
    const event = `event ${EventType.NodeCreated} /a`;
    expect(writer.arrivals).toEqual([`1 ${NO_NODE}`, event, `2 ${OK}`]);
    expect(watcher.arrivals.indexOf(event)).toBeGreaterThan(0);
    expect(watcher.arrivals.indexOf(event)).toBeLessThan(watcher.arrivals.indexOf(`3 ${OK}`));
  });

  it('behind its end are refused, a ping is not, and then the connection ends', () => {
    const machine = new MemoryMachine();
    const client = machine.join();
    machine.holdDisk();
    client.ask(operations.closeSession, undefined);
    create(client, '/late');
    exists(client, '/');
    client.ask(operations.ping, undefined, { xid: SpecialXid.ping });
    machine.run();
    machine.releaseDisk();
    machine.run();
    expect(client.arrivals[0]).toBe(`1 ${OK}`);
    expect(client.arrivals).not.toContain(`2 ${OK}`);
    expect(client.isClosed).toBe(true);
    expect(machine.server.database.tree.find('/late')).toBeUndefined();
    expect(machine.server.database.sessions.size).toBe(0);
  });

  it('wait behind a sync, which waits for what was asked for before', () => {
    const machine = new MemoryMachine();
    const [writer, reader] = [machine.join(), machine.join()];
    machine.holdDisk();
    create(writer, '/a');
    machine.run();
    reader.ask(operations.sync, { path: '/' });
    exists(reader, '/a');
    machine.run();
    expect(reader.arrivals).toEqual([]);
    machine.releaseDisk();
    machine.run();
    expect(reader.arrivals).toEqual([`1 ${OK}`, `2 ${OK}`]);
  });
});

describe('a client is answered', () => {
  it('with the outcome of each write, refused ones as well', () => {
    const machine = new MemoryMachine();
    const client = machine.join();
    for (const path of ['/a', '/a', '/b/c']) create(client, path);
    client.ask(operations.multi, [
      { type: OpCode.create, request: { path: '/m', data: null, acl: OPEN_ACL, flags: 0 } },
      { type: OpCode.check, request: { path: '/a', version: 7 } },
    ]);
    machine.run();
    expect(client.arrivals).toEqual([OK, NODE_EXISTS, NO_NODE, OK].map((code, i) => `${i + 1} ${code}`));
    // The session's own creation is the fifth.
    expect(machine.server.metrics.summaries.updatelatency.count).toBe(5);
    // What became of a multi is in the body.
    expect(machine.server.database.tree.find('/m')).toBeUndefined();
  });

  it('that it has sent what can not be read, and goes on', () => {
    const machine = new MemoryMachine();
    const client = machine.join();
    client.askRaw(OpCode.getData, Buffer.from([0, 0, 0, 9, 47]));
    client.askRaw(OpCode.setWatches, Buffer.from([1]));
    exists(client, '/');
    machine.run();
    expect(client.arrivals).toEqual([`1 ${MARSHALLING_ERROR}`, `2 ${MARSHALLING_ERROR}`, `3 ${OK}`]);
  });

  it('that there is no such operation, and has to go', () => {
    const machine = new MemoryMachine();
    const client = machine.join();
    client.askRaw(99, Buffer.alloc(0));
    machine.run();
    expect([client.arrivals, client.isClosed]).toEqual([[`1 ${UNIMPLEMENTED}`], true]);
    expect(client.replies[0]?.zxid).toBe(-1n);
  });

  it('at once when it says who it is; who proves nothing has to go', () => {
    const machine = new MemoryMachine();
    const [good, bad] = [machine.join(), machine.join()];
    machine.holdDisk();
    for (const [client, scheme] of [
      [good, 'digest'],
      [bad, 'magic'],
    ] as const) {
      create(client, `/${scheme}`);
      client.ask(operations.auth, { type: 0, scheme, auth: Buffer.from('bob:pw') }, { xid: SpecialXid.auth });
    }
    machine.run();
    expect([good.arrivals, good.isClosed]).toEqual([[`${SpecialXid.auth} ${OK}`], false]);
    expect([bad.arrivals, bad.isClosed]).toEqual([[`${SpecialXid.auth} ${AUTH_FAILED}`], true]);
  });

  it('what it has missed when it comes back with its watches', () => {
    const machine = new MemoryMachine();
    const client = machine.join();
    create(client, '/a');
    machine.run();
    const watches: SetWatchesRequest = {
      ...{ relativeZxid: toZxid(0n), dataWatches: ['/a'], existWatches: [], childWatches: ['/none'] },
    };
    client.ask(operations.setWatches, watches, { xid: SpecialXid.setWatches });
    machine.run();
    expect(client.arrivals.slice(1)).toEqual([
      `event ${EventType.NodeDataChanged} /a`,
      `event ${EventType.NodeDeleted} /none`,
      `${SpecialXid.setWatches} ${OK}`,
    ]);
  });

  it('that a request has waited for too long, in its order', () => {
    const machine = new MemoryMachine({ throttledOpWaitMs: 100, requestThrottleMaxRequests: 1 });
    const client = machine.join();
    machine.holdDisk();
    for (const path of ['/a', '/b']) create(client, path);
    machine.run();
    machine.advance(200);
    machine.releaseDisk();
    machine.run();
    expect(client.arrivals).toEqual([`1 ${OK}`, `2 ${THROTTLED_OP}`]);
    expect(machine.server.database.tree.find('/b')).toBeUndefined();
  });
});

it('the answer for a client that has gone is counted, and its write stays', () => {
  const machine = new MemoryMachine();
  const client = machine.join();
  machine.holdDisk();
  create(client, '/a');
  machine.run();
  client.stream.end();
  machine.run();
  machine.releaseDisk();
  machine.run();
  expect(machine.server.metrics.counters.stale_replies).toBe(1);
  expect(machine.server.database.tree.find('/a')).toBeDefined();
});

it('nothing is kept of writes that are done', { tags: ['measures'] }, () => {
  setFlagsFromString('--expose-gc');
  const collectGarbage = runInNewContext('gc') as () => void;
  const machine = new MemoryMachine();
  const client = machine.join();
  create(client, '/a');
  machine.run();
  client.stopParsing();
  const heapAfterWrites = (): number => {
    client.ask(operations.setData, { path: '/a', data: null, version: -1 }, { times: 5000 });
    machine.run();
    collectGarbage();
    return process.memoryUsage().heapUsed;
  };
  heapAfterWrites();
  const sizes = Array.from({ length: 6 }, heapAfterWrites);
  // A leak shows in each round. V8's own accounting moves a single one by up to a page, in either direction.
  const growths = sizes.slice(1).map((size, index) => size - (sizes[index] ?? 0));
  // Less than an object for each.
  expect(growths.sort((a, b) => a - b)[2]).toBeLessThan(300_000);
  expect(machine.server.database.lastZxid).toBe(35_002n);
});
