import { afterEach, describe, expect, it } from 'vitest';
import { bookkeeping } from '../client-internals.ts';
import { CuratorFramework } from '../framework/framework.ts';
import { FATE, newFate, ONE_ATTEMPT } from '../operations/call-fate.ts';
import { FakeServer } from '../operations/fake-server.fixture.ts';
import { RetryNTimes } from './retry-policies.ts';

const opened: CuratorFramework[] = [];
afterEach(() => {
  for (const client of opened.splice(0)) void client.close();
});

async function started({ retries = 1, operationTimeoutMs = 60_000 } = {}) {
  const server = new FakeServer();
  const client = CuratorFramework.builder()
    .connectString(server.connectString)
    .sessionTimeoutMs(30_000)
    .connectionTimeoutMs(2000)
    .operationTimeoutMs(operationTimeoutMs)
    .retryPolicy(new RetryNTimes(retries, 100))
    .ports(server.ports)
    .build()
    .start();
  opened.push(client);
  await server.clock.settle();
  /** The result or the error's code, after that time. */
  const after = async (ms: number, call: Promise<unknown>): Promise<unknown> => {
    let outcome: unknown = 'pending';
    call.then(
      (result) => (outcome = result),
      (error) => (outcome = error.code),
    );
    await server.clock.advance(ms);
    return outcome;
  };
  const loseNextReply = () => {
    const { length } = server.received;
    server.fate = () => (server.received.length === length + 1 ? 'lose reply' : undefined);
  };
  return { server, client, after, loseNextReply };
}

describe('the time limit of a call', () => {
  it.each([
    [300, 60_000],
    [1500, 300],
  ])("of %d ms replaces the client's of %d ms", async (timeoutMs, operationTimeoutMs) => {
    const { server, client, after } = await started({ operationTimeoutMs });
    server.stop();
    const call = client.getData('/a', { timeoutMs });
    expect(await after(timeoutMs - 1, call)).toBe('pending');
    expect(await after(1, call)).toBe('OPERATION_TIMEOUT');
  });

  it.each([0, -1, 1.5, '300'])('is not %o', async (timeoutMs) => {
    const { client } = await started();
    await expect(client.getData('/a', { timeoutMs: timeoutMs as number })).rejects.toMatchObject({
      argument: 'timeoutMs',
    });
  });
});

it('a call that is aborted withdraws the request that it has not sent', async () => {
  const { server, client, after } = await started();
  const controller = new AbortController();
  const call = client.create('/a', { signal: controller.signal });
  controller.abort({ code: 'aborted' });
  expect(await after(1000, call)).toBe('aborted');
  expect(server.received).toEqual([]);
});

describe('the fate of a call', () => {
  it('says that it was resent after a lost reply, and not after a wait for its first connection', async () => {
    const { server, client, after, loseNextReply } = await started({ retries: 3 });
    const [resent, waited] = [newFate(), newFate()];
    loseNextReply();
    expect(await after(5000, client.create('/a', { [FATE]: resent }))).toBe('NODE_EXISTS');
    server.stop();
    await server.clock.settle();
    const waiting = client.create('/a', { [FATE]: waited });
    await after(2500, waiting);
    server.up = true;
    expect(await after(5000, waiting)).toBe('NODE_EXISTS');
    expect([resent, waited]).toEqual([{ wasResent: true }, { wasResent: false }]);
  });
});

it('a call with one attempt neither retries nor waits', async () => {
  const { server, client, after, loseNextReply } = await started();
  loseNextReply();
  expect(await after(5000, client.create('/a', { [ONE_ATTEMPT]: true }))).toBe('CONNECTION_LOSS');
  server.stop();
  await server.clock.settle();
  expect(await after(0, client.create('/b', { [ONE_ATTEMPT]: true }))).toBe('CONNECTION_LOSS');
  expect(server.received.filter((request) => request.startsWith('create'))).toEqual(['create2 /a']);
});

describe('bookkeeping', () => {
  it('outlasts an outage that its session outlasts, whatever the time limit and the policy say', async () => {
    const { server, client, after } = await started({ retries: 0, operationTimeoutMs: 300 });
    server.stop();
    const call = bookkeeping(client).create('/a');
    expect(await after(10_000, call)).toBe('pending');
    server.up = true;
    expect(await after(5000, call)).toBe('/a');
  });

  it('follows the policy once its session is lost', async () => {
    const { server, client, after } = await started({ retries: 0 });
    server.stop();
    expect(await after(33_000, bookkeeping(client).create('/a'))).toBe('CONNECTION_LOSS');
  });
});
