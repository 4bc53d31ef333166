/** What clients and files show of the writes that arrive in one turn. */
import { afterEach, expect, it, vi } from 'vitest';
import { ErrorCode, EventType, JuteWriter, OPEN_ACL, OpCode, operations } from 'zookeeper-protocol-ts';
import { Server } from '../../../server/src/server.ts';
import { readSnapshot } from '../../../server/src/storage/snapshot-reader.ts';
import { TxnLog } from '../../../server/src/storage/txn-log.ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

const { OK, NO_NODE, NODE_EXISTS } = ErrorCode;
const creation = (path, flags = 0) => ({ path, data: null, acl: OPEN_ACL, flags });

/** Sends all requests of `ask` in one chunk. */
function together(client, ask) {
  const chunks = [];
  const send = vi.spyOn(client, 'send').mockImplementation((bytes) => chunks.push(bytes));
  ask();
  send.mockRestore();
  client.send(Buffer.concat(chunks));
}

afterEach(() => vi.restoreAllMocks());

it('answers reads and fires watches between the writes of one batch', () => {
  const machine = new MemoryMachine();
  const client = machine.join();
  const append = vi.spyOn(TxnLog.prototype, 'append');
  together(client, () => {
    client.ask(operations.create, creation('/a'));
    client.ask(operations.exists, { path: '/a', watch: true });
    client.ask(operations.exists, { path: '/b', watch: true });
    client.ask(operations.create, creation('/a'));
    client.ask(operations.multi, [{ type: OpCode.create, request: creation('/b') }]);
    client.ask(operations.delete, { path: '/a', version: 0 });
    client.ask(operations.exists, { path: '/a', watch: false });
    client.ask(operations.create, creation('/a'));
  });
  machine.run();
  expect(append.mock.calls.map(([{ count }]) => count)).toEqual([5]);
  expect(client.arrivals).toEqual([
    ...[`1 ${OK}`, `2 ${OK}`, `3 ${NO_NODE}`, `4 ${NODE_EXISTS}`],
    ...[`event ${EventType.NodeCreated} /b`, `5 ${OK}`, `event ${EventType.NodeDeleted} /a`, `6 ${OK}`],
    ...[`7 ${NO_NODE}`, `8 ${OK}`],
  ]);
  expect(client.replies.map(({ zxid }) => zxid)).toEqual([2n, 2n, 2n, 3n, 4n, 5n, 5n, 6n]);
});

it('shows a subclass each write of a batch, and the tree after it', () => {
  const seen = [];
  class Watching extends Server {
    onAppended(proposal) {
      seen.push(`appended ${proposal.zxid}`);
      super.onAppended(proposal);
    }
    onDeliver(proposal) {
      super.onDeliver(proposal);
      seen.push(`delivered ${proposal.zxid} at ${this.database.lastZxid}`);
    }
  }
  const machine = new MemoryMachine({}, Watching);
  const client = machine.join();
  seen.length = 0;
  together(client, () => {
    for (const path of ['/a', '/b']) client.ask(operations.create, creation(path));
    client.ask(operations.sync, { path: '/' });
  });
  machine.run();
  expect(seen).toEqual(['appended 2', 'appended 3', 'delivered 2 at 2', 'delivered 3 at 3']);
  expect(client.arrivals).toEqual([`1 ${OK}`, `2 ${OK}`, `3 ${OK}`]);
});

it('keeps proposed creates out of snapshots and their digests', () => {
  const machine = new MemoryMachine({ snapCount: 300, globalOutstandingLimit: 100 });
  const client = machine.join();
  client.ask(operations.create, creation('/n', 2), { times: 5000 });
  machine.run();
  expect(client.replies).toHaveLength(5000);
  const names = machine.disk.list().filter((name) => /^snapshot\.[1-9a-f]/.test(name));
  expect(names.length).toBeGreaterThan(5);
  for (const name of names) {
    const zxid = BigInt(name.replace('snapshot.', '0x'));
    const { tree, digest } = readSnapshot(machine.disk.open(name), { name, zxid, compression: 'none' });
    // The session's transaction has no znode, and /zookeeper has no transaction.
    expect([...tree.children(tree.find('/'))], name).toHaveLength(Number(zxid));
    expect(digest, name).toEqual({ zxid, digest: tree.digest });
  }
});

it('counts each write of a batch toward snapCount, and rolls the log after the batch', () => {
  const machine = new MemoryMachine({ snapCount: 10 });
  const client = machine.join();
  for (const times of [12, 1]) {
    client.ask(operations.create, creation('/n', 2), { times });
    machine.run();
  }
  expect(machine.disk.list().filter((name) => name.startsWith('log.'))).toEqual(['log.1', 'log.e']);
});

it('refuses a late forwarded write, even if its session returns to that learner before the next turn', () => {
  const machine = new MemoryMachine();
  const { sessionId } = machine.join().session;
  const forward = (path, cxid) => {
    const writer = new JuteWriter();
    operations.create.request.write(writer, creation(path));
    machine.server.onAsked(7, { sessionId, cxid, type: OpCode.create, body: writer.take(), identities: [] });
  };
  forward('/late', 1);
  machine.server.isSessionValid(7, sessionId);
  forward('/new', 9);
  machine.run();
  expect(['/late', '/new'].filter((path) => machine.server.database.tree.find(path))).toEqual(['/new']);
});

it('drops the queued write of a connection that its client has replaced', () => {
  const machine = new MemoryMachine();
  const [old, next] = [machine.join(), machine.connect()];
  old.ask(operations.create, creation('/late'));
  next.openSession(old.session);
  machine.run();
  expect(next.session.sessionId).toBe(old.session.sessionId);
  expect(machine.server.database.tree.find('/late')).toBeUndefined();
});
