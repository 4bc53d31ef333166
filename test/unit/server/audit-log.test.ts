/** What `audit.enable` writes. The lines have the format of Apache ZooKeeper's. */
import { expect, it, vi } from 'vitest';
import { CreateMode, OPEN_ACL, OpCode, operations, toHex } from 'zookeeper-protocol-ts';
import { AuditLog } from '../../../server/src/admin/audit-log.ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

function start(config: ConstructorParameters<typeof MemoryMachine>[0] = { auditEnabled: true }) {
  const machine = new MemoryMachine({ extendedTypesEnabled: true, ...config });
  const client = machine.join();
  const lines = () => {
    machine.run();
    return machine.lines.splice(0).filter((line) => line.includes('operation='));
  };
  return {
    ...{ machine, client, lines, session: toHex(client.session?.sessionId ?? 0n) },
    events: () => lines().map((line) => line.replace(/^.*?operation=/, '').replaceAll('\t', ' ')),
    login: (text: string) => client.ask(operations.auth, { type: 0, scheme: 'digest', auth: Buffer.from(text) }),
  };
}

const create = (path: string, flags: number = CreateMode.PERSISTENT) => ({ path, data: null, acl: OPEN_ACL, flags });

it('is off by default', () => {
  const { client, lines } = start({});
  client.ask(operations.create, create('/a'));
  expect(lines()).toEqual([]);
});

it('names the session, the address, and the users at the time of the request', () => {
  const { client, lines, login, session } = start();
  login('bob:pw');
  client.ask(operations.create, create('/s-', CreateMode.PERSISTENT_SEQUENTIAL));
  login('later:pw');
  expect(lines()).toEqual([
    `session=${session}\tuser=10.0.0.1,bob\tip=10.0.0.1\toperation=create\tznode=/s-0000000000\tznode_type=persistent_sequential\tresult=success`,
  ]);
});

it('records each kind of write, without reads, data or password hashes', () => {
  const { client, events } = start();
  client.ask(operations.create2, create('/a'));
  client.ask(operations.createContainer, create('/c', CreateMode.CONTAINER));
  client.ask(operations.createTTL, { ...create('/t', CreateMode.PERSISTENT_WITH_TTL), ttlMs: 5 });
  client.ask(operations.setData, { path: '/a', data: Buffer.from('hush'), version: -1 });
  client.ask(operations.getData, { path: '/a', watch: false });
  client.ask(operations.setACL, {
    path: '/a',
    acl: [{ perms: 3, id: { scheme: 'digest', id: 'b:hush' } }],
    version: -1,
  });
  client.ask(operations.delete, { path: '/a', version: -1 });
  expect(events()).toEqual([
    'create znode=/a znode_type=persistent result=success',
    'create znode=/c znode_type=container result=success',
    'create znode=/t znode_type=persistent_with_ttl result=success',
    'setData znode=/a result=success',
    'setAcl znode=/a acl=digest:b:x:rw result=success',
    'delete znode=/a result=success',
  ]);
});

it('records refused and malformed writes as failures', () => {
  const { client, events } = start();
  client.ask(operations.create, create('/no/parent'));
  client.ask(operations.delete, { path: '/missing', version: -1 });
  for (const type of [OpCode.setData, OpCode.reconfig, OpCode.multi]) client.askRaw(type, Uint8Array.of(1));
  expect(events()).toEqual([
    'create znode=/no/parent znode_type=persistent result=failure',
    'delete znode=/missing result=failure',
    'setData result=failure',
    'reconfig result=failure',
    'multiOperation result=failure',
  ]);
});

it('records each write of a multi, and a failed multi once', () => {
  const { client, events } = start();
  const parts = [
    { type: OpCode.check, request: { path: '/', version: -1 } },
    { type: OpCode.create, request: create('/e', CreateMode.EPHEMERAL_SEQUENTIAL) },
    { type: OpCode.setData, request: { path: '/', data: null, version: 0 } },
  ];
  client.ask(operations.multi, parts, { times: 2 });
  expect(events()).toEqual([
    'create znode=/e0000000000 znode_type=ephemeral_sequential result=success',
    'setData znode=/ result=success',
    'multiOperation result=failure',
  ]);
});

it('records each ephemeral of an expired session, also if they take several transactions', () => {
  const { machine, client, events } = start({ auditEnabled: true, frameBytesMax: 500 });
  const paths = [...'abcdef'].map((letter) => `/${letter.repeat(200)}`);
  for (const path of paths) client.ask(operations.create, create(path, CreateMode.EPHEMERAL));
  events();
  machine.advance(60_000);
  expect(events().sort()).toEqual(
    paths.map((path) => `ephemeralZNodeDeletionOnSessionCloseOrExpire znode=${path} result=success`),
  );
});

it('escapes tabs and line ends in names and paths', () => {
  const { client, lines, login } = start();
  login('a\tb:pw');
  client.ask(operations.delete, { path: '/a\nb', version: -1 });
  expect(lines()[0]?.split('\t').slice(1)).toEqual([
    ...['user=10.0.0.1,a\\u0009b', 'ip=10.0.0.1', 'operation=delete', 'znode=/a\\u000ab', 'result=failure'],
  ]);
});

it('gives a structured log each pair as a field', () => {
  const runLog = { info: vi.fn(), warn: vi.fn(), error: vi.fn(), logWithFields: vi.fn() };
  const event = { operation: 'delete', znode: '/a', result: 'success' } as const;
  new AuditLog({ runLog }).write(event);
  expect(runLog.logWithFields).toHaveBeenCalledWith('info', expect.any(String), { logger: 'audit', ...event });
});
