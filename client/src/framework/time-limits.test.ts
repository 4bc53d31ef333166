import { afterEach, describe, expect, it } from 'vitest';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import { FakeMachine } from '../session/fake-machine.fixture.ts';
import { ZooKeeper } from '../zookeeper/zookeeper.ts';
import { CuratorFramework } from './framework.ts';

const opened = [];
afterEach(async () => {
  await Promise.all(opened.splice(0).map((client) => client.close()));
});

async function startClient(options) {
  const server = new FakeServer();
  const { connectString, ports } = server;
  const retry = { nextDelayMs: () => 1000 };
  const client = CuratorFramework.builder().connectString(connectString).retryPolicy(retry).ports(ports);
  const started = client.operationTimeoutMs(options.operationTimeoutMs).build().start();
  opened.push(started);
  await server.clock.settle();
  return { server, client: started };
}

/** How long a call takes to fail, and with what. */
async function failureOf(server, call) {
  const startedAt = server.clock.now();
  let failure = {};
  call.catch((error) => {
    failure = { error, afterMs: server.clock.now() - startedAt };
  });
  await server.clock.advance(60_000);
  return failure;
}

describe('a client whose calls have a time limit', () => {
  it.each([null, Number.NaN, '5000', 0])('refuses the limit %o by name', async (operationTimeoutMs) => {
    await expect(startClient({ operationTimeoutMs })).rejects.toMatchObject({ argument: 'operationTimeoutMs' });
  });

  it('gives them up during an outage, and says what they waited for', async () => {
    const { server, client } = await startClient({ operationTimeoutMs: 10_000 });
    server.stop();
    const { error, afterMs } = await failureOf(server, client.getData('/a'));
    expect(afterMs).toBe(10_000);
    expect(error).toMatchObject({ code: 'OPERATION_TIMEOUT', cause: { code: 'CONNECTION_LOSS' } });
    expect(error.message).toMatch(/^no connection to zk1:2181 within 10000 ms.*ECONNREFUSED/s);
  });

  it('gives them up when the server is silent', async () => {
    const { server, client } = await startClient({ operationTimeoutMs: 500 });
    server.fate = () => 'ignore';
    const { error, afterMs } = await failureOf(server, client.setData('/a', 'b'));
    server.fate = () => undefined;
    server.dropConnections();
    await server.clock.advance(5000);
    expect([afterMs, error.message]).toEqual([500, 'no answer from zk1:2181 within 500 ms']);
  });

  it('leaves no timer behind, and hands on answers, refusals and signals', async () => {
    const { server, client } = await startClient({ operationTimeoutMs: 60_000 });
    const { timers } = server.clock;
    const created = client.create('/a');
    const refused = client.getData('/b').catch(({ code }) => code);
    const aborted = client.getData('/a', { signal: AbortSignal.abort('stop') }).catch((reason) => reason);
    await server.clock.settle();
    expect([await created, await refused, await aborted]).toEqual(['/a', 'NO_NODE', 'stop']);
    expect(server.clock.timers).toBe(timers);
  });
});

it('the servers share the time until the first connection, so that one that stalls leaves enough for the others', () => {
  const machine = new FakeMachine();
  const zk = new ZooKeeper({
    connectString: 'zk1,zk2,zk3',
    sessionTimeoutMs: 60_000,
    connectionTimeoutMs: 15_000,
    ports: machine.ports,
  });
  machine.link.open();
  machine.advance(5100);
  expect(machine.links).toHaveLength(2);
  zk.abandon();
});
