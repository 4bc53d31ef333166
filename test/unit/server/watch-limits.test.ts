/** `watchBytesMax` and `connectionWatchBytesMax`: the server refuses the watch and keeps the connection. */
import { describe, expect, it } from 'vitest';
import { ErrorCode, EventType, OPEN_ACL, operations, toZxid } from 'zookeeper-protocol-ts';
import { WATCHED_PATH_BYTES } from '../../../server/src/watch/watch-table.ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

const { OK, NO_NODE, QUOTA_EXCEEDED } = ErrorCode;
const NONE = { relativeZxid: toZxid(99n), dataWatches: [], existWatches: [], childWatches: [] };

describe.each(['watchBytesMax', 'connectionWatchBytesMax'])('at %s', (limit) => {
  /** A client whose watch on /a has used up the limit. */
  function start() {
    const machine = new MemoryMachine({ [limit]: WATCHED_PATH_BYTES + 2 });
    const client = machine.join();
    client.ask(operations.exists, { path: '/a', watch: true });
    machine.run();
    return { machine, client };
  }

  it('each operation refuses a new watch, and the run log names the limit once', () => {
    const { machine, client } = start();
    for (const name of ['exists', 'getData', 'getChildren', 'getChildren2'] as const) {
      client.ask(operations[name], { path: '/', watch: true });
    }
    client.ask(operations.addWatch, { path: '/', mode: 1 });
    client.ask(operations.getData, { path: '/', watch: false });
    client.ask(operations.addWatch, { path: '/a', mode: 0 });
    machine.run();
    expect(client.replies.map(({ err }) => err)).toEqual([NO_NODE, ...Array(5).fill(QUOTA_EXCEEDED), OK, OK]);
    expect(machine.lines.filter((line) => line.endsWith(`would exceed ${limit}`))).toHaveLength(1);
  });

  it('earlier watches fire, which makes room', () => {
    const { machine, client } = start();
    client.ask(operations.exists, { path: '/b', watch: true });
    client.ask(operations.create, { path: '/a', data: null, acl: OPEN_ACL, flags: 0 });
    client.ask(operations.exists, { path: '/b', watch: true });
    machine.run();
    const created = `event ${EventType.NodeCreated} /a`;
    expect(client.arrivals.slice(1)).toEqual([`2 ${QUOTA_EXCEEDED}`, created, `3 ${OK}`, `4 ${NO_NODE}`]);
  });

  it('another connection is refused only by the limit for all', () => {
    const { machine } = start();
    const other = machine.join();
    other.ask(operations.exists, { path: '/', watch: true });
    machine.run();
    expect(other.arrivals).toEqual([`1 ${limit === 'watchBytesMax' ? QUOTA_EXCEEDED : OK}`]);
  });

  it('a restored one-shot watch fires, and a restored persistent watch is refused', () => {
    const { machine, client } = start();
    client.ask(operations.setWatches, { ...NONE, dataWatches: ['/'], existWatches: ['/a', '/b'], childWatches: ['/'] });
    client.ask(operations.setWatches2, { ...NONE, persistentWatches: ['/b'], persistentRecursiveWatches: ['/a'] });
    machine.run();
    expect(client.arrivals.slice(1)).toEqual([
      `event ${EventType.NodeDataChanged} /`,
      `event ${EventType.NodeDeleted} /b`,
      `event ${EventType.NodeChildrenChanged} /`,
      `2 ${OK}`,
      `3 ${QUOTA_EXCEEDED}`,
    ]);
    expect([client.isClosed, machine.server.view().watches.total]).toEqual([false, 2]);
  });
});
