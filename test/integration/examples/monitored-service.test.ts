/** `examples/monitored-service.ts` as a process: its log, its metrics page and its spans. */
// @module-tag long
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { hostname } from 'node:os';
import { createInterface } from 'node:readline';
import { expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';

const telemetry = ['api', 'context-async-hooks', 'core', 'sdk-trace'].map((name) => `@opentelemetry/${name}`);
const installed = installExamples(['pino', 'prom-client', ...telemetry]);

it('logs with fields, serves metrics, traces an order through queue and lock, and stops cleanly', async () => {
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  const ledger = new InterProcessMutex(client, '/shop/ledger');
  const held = await ledger.acquire();
  const script = installed('monitored-service.js');
  const env = { CONNECT: server.connectString, PORT: '0' };
  const service = spawn(process.execPath, [script], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void service.kill('SIGKILL'));
  const records = [];
  createInterface(service.stdout).on('line', (line) => records.push(JSON.parse(line)));
  const logged = async (field: string, value: string) => {
    const find = () => records.find((record) => record[field] === value);
    await expect.poll(find).toBeDefined();
    return find();
  };
  const url = `http://127.0.0.1:${(await logged('msg', 'listening')).address.port}`;
  const metrics = async () => (await fetch(`${url}/metrics`)).text();
  expect(await logged('event', 'won')).toMatchObject({
    recipe: 'LeaderLatch',
    path: '/shop/master',
    state: 'CONNECTED',
    server: server.connectString,
    session: expect.stringMatching(/^0x/),
  });

  expect(await (await fetch(`${url}/orders/17`, { method: 'POST' })).text()).toBe('accepted\n');
  await expect.poll(() => ledger.getParticipantNodes()).toHaveLength(2);
  const [, waiter = ''] = await ledger.getParticipantNodes();
  expect(String((await client.getData(waiter)).data)).toBe(`${hostname()}:${service.pid}`);
  expect(await metrics()).toContain('zookeeper_lock_waiting_seconds{path="/shop/ledger"}');
  await held.release();

  const request = await logged('span', 'POST /orders');
  const item = await logged('span', 'process /shop/orders');
  const lock = await logged('span', 'acquire lock');
  expect(item).toMatchObject({
    traceId: request.traceId,
    parentId: request.spanId,
    'messaging.system.name': 'zookeeper',
  });
  expect(lock).toMatchObject({ traceId: request.traceId, parentId: item.spanId, 'zookeeper.outcome': 'granted' });
  expect(await logged('parentId', lock.spanId)).toMatchObject({ 'db.system.name': 'zookeeper' });
  expect(await logged('span', 'acquire leadership')).toMatchObject({ 'zookeeper.path': '/shop/master' });
  expect(await metrics()).toContain('zookeeper_election_leading{path="/shop/master"} 1');
  expect(await metrics()).toContain(
    'zookeeper_queue_item_duration_seconds_count{path="/shop/orders",outcome="done"} 1',
  );
  expect(records.filter((record) => 'error.type' in record)).toEqual([]);

  service.kill('SIGTERM');
  expect(await once(service, 'close')).toEqual([0, null]);
  expect((await logged('event', 'released')).msg).toMatch(/the latch was closed$/);
  expect(records.filter(({ level }) => level > 30)).toEqual([]);
});
