/** What ZooKeeper 3.9 changed on the client port. The interop tests run 3.8, which can't confirm these. */
import { expect, it, vi } from 'vitest';
import { AddWatchMode, ErrorCode, JuteWriter, OPEN_ACL, OpCode, operations } from 'zookeeper-protocol-ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

const create = { path: '/a', data: null, acl: OPEN_ACL, flags: 0 };

it('an event has the zxid of its transaction', () => {
  const machine = new MemoryMachine();
  const [watcher, writer] = [machine.join(), machine.join()];
  watcher.ask(operations.exists, { path: '/a', watch: true });
  machine.run();
  const write = vi.spyOn(watcher.stream, 'write');
  writer.ask(operations.create, create);
  machine.run();
  expect(Buffer.from(write.mock.calls[0][0]).readBigInt64BE(8)).toBe(writer.replies[0].zxid);
});

it('create2 in a multi is answered as create2', () => {
  const machine = new MemoryMachine();
  const client = machine.join();
  client.ask(operations.multi, [{ type: OpCode.create2, request: create }]);
  machine.run();
  expect(client.lastBody.readInt()).toBe(OpCode.create2);
});

it('a path can have watches of each mode, which are removed separately', () => {
  const machine = new MemoryMachine();
  const client = machine.join();
  client.ask(operations.exists, { path: '/', watch: true });
  for (const mode of Object.values(AddWatchMode)) client.ask(operations.addWatch, { path: '/', mode });
  for (const type of [4, 5, 2]) client.ask(operations.removeWatches, { path: '/', type }, { times: 2 });
  machine.run();
  const once = [ErrorCode.OK, ErrorCode.NO_WATCHER];
  expect(client.replies.slice(3).map(({ err }) => err)).toEqual([...once, ...once, ...once]);
});

it('a connect request may lack the read-only byte', () => {
  const machine = new MemoryMachine();
  const client = machine.connect();
  const send = client.send.bind(client);
  vi.spyOn(client, 'send').mockImplementation((frame) => send(frame.with(3, frame[3] - 1).subarray(0, -1)));
  client.openSession();
  machine.run();
  expect(client.session?.timeoutMs).toBe(30_000);
});

it('exists needs READ, which an IPv6 network can have', () => {
  const machine = new MemoryMachine();
  const clients = ['fd00::1', 'fd01::1'].map((host) => machine.join({ host }));
  clients[0].ask(operations.create, { ...create, acl: [{ perms: 1, id: { scheme: 'ip', id: 'fd00::/16' } }] });
  machine.run();
  for (const client of clients) client.ask(operations.exists, { path: '/a', watch: false });
  machine.run();
  expect(clients.map(({ replies }) => replies.at(-1)?.err)).toEqual([ErrorCode.OK, ErrorCode.NO_AUTH]);
});

it('check outside a multi is unimplemented, and closes the connection', () => {
  const machine = new MemoryMachine();
  const client = machine.join();
  const body = new JuteWriter();
  body.writeString('/');
  body.writeInt(-1);
  client.askRaw(OpCode.check, body.take());
  machine.run();
  expect([client.replies[0].err, client.isClosed]).toEqual([ErrorCode.UNIMPLEMENTED, true]);
});
