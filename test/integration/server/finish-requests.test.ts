/** `close` of a standalone server answers each write that it has applied. `embedded/orderly-end.test.ts` has whole programs. */
import { afterEach, expect, it, vi } from 'vitest';
import { systemPorts, ZooKeeper } from 'zookeeper-client-ts';
import { ConfiguredServer } from './configured-servers.fixture.ts';

afterEach(() => void vi.useRealTimers());

it.for(['real', 'fake'])('close answers exactly the writes that it stores, with %s timers', async (timers) => {
  const server = await (await ConfiguredServer.alone()).start();
  const client = await server.connect();
  if (timers === 'fake') vi.useFakeTimers();
  const answered: string[] = [];
  let closing: Promise<void> | undefined;
  const writeOn = async (lane: number): Promise<void> => {
    for (let count = 0; ; count++) {
      answered.push((await client.create(`/${lane}-${count}`)).path.slice(1));
      // Each lane pauses for another number of turns, so some writes are always on their way to the disk.
      for (let turn = 0; turn < lane; turn++) await client.exists('/');
      if (answered.length > 100) closing ??= server.running.close();
    }
  };
  await Promise.allSettled(Array.from({ length: 16 }, (_, lane) => writeOn(lane)));
  await closing;
  vi.useRealTimers();
  expect(await (await server.start()).names()).toEqual(answered.sort());
});

it('close does not wait for good for a client that reads nothing', { tags: ['long'] }, async () => {
  const server = await (await ConfiguredServer.alone()).start();
  const other = await server.connect();
  await other.create('/large', { data: Buffer.alloc(1_000_000) });
  const ports = systemPorts();
  const connections = [];
  const connect = (...args) => connections[connections.push(ports.transport.connect(...args)) - 1];
  const client = new ZooKeeper({
    connectString: server.running.connectString,
    ports: { ...ports, transport: { connect } },
  });
  await client.sync('/');
  connections[0].pause();
  const reads = Promise.allSettled(Array.from({ length: 30 }, () => client.getData('/large')));
  await client.exists('/', { timeoutMs: 200 }).catch(() => undefined);
  vi.useFakeTimers();
  await server.running.close();
  client.abandon();
  expect((await reads).map(({ status }) => status)).not.toContain('fulfilled');
});
