/** An observer runs outside the program's `try`, so what it throws ends the process. No error of a program may make it throw. */
import { setImmediate as nextTurn } from 'node:timers/promises';
import { afterAll, describe, expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { DistributedQueue, InterProcessMutex, JobQueue, lockManager, string } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { observeAll } from '../../support/recipes/observers.fixture.ts';

const observers = observeAll();
const server = await TestingServer.start();
afterAll(() => Promise.all([server.close(), observers[Symbol.asyncDispose]()]));

const refuse = () => {
  throw new TypeError('there is no response');
};
const withGetter = (field) => () => Object.defineProperty(new Error('odd'), field, { get: refuse });

const ERRORS = {
  ...Object.fromEntries(
    ['code', 'name', 'message', 'stack', 'cause'].map((field) => [
      `a getter for ${field} that throws`,
      withGetter(field),
    ]),
  ),
  'a proxy that refuses everything': () =>
    new Proxy(new Error('odd'), { get: refuse, has: refuse, getPrototypeOf: refuse, ownKeys: refuse }),
};

/** Wraps the reason, which may refuse the `then` that a promise asks for. */
const reasonOf = (call) => call.then(refuse, (reason) => ({ reason }));

async function abortWait(client, error, using) {
  const controller = new AbortController();
  await using(async () => {
    const waiting = reasonOf(using(refuse, { signal: controller.signal }));
    await client.sync('/');
    controller.abort(error);
    expect((await waiting).reason === error).toBe(true);
  });
}

/** Where a program's error reaches a span or a metric. Each checks that the program sees what it would without them. */
const PLACES = {
  onMessage: async (client, path, error) => {
    await using queue = new DistributedQueue(client, path, { serializer: string, errorPath: `${path}-failed` });
    queue.on('error', () => undefined);
    await queue.put('x');
    queue.onMessage(() => Promise.reject(error), { maxAttempts: 1 });
    await expect.poll(() => client.checkExists(`${path}-failed`)).toMatchObject({ numChildren: 1 });
  },
  'a job': async (client, path, error) => {
    await using jobs = new JobQueue(client, path);
    jobs.on('error', () => undefined);
    jobs.work(() => Promise.reject(error), { attempts: 1 });
    await expect((await jobs.add('x')).result()).rejects.toMatchObject({ code: 'JOB_FAILED' });
  },
  "the reason of a request's signal": async (client, path, error) => {
    const controller = new AbortController();
    const reading = reasonOf(client.checkExists(path, { signal: controller.signal }));
    controller.abort(error);
    expect((await reading).reason === error).toBe(true);
  },
  "the reason of a mutex's signal": (client, path, error) =>
    abortWait(client, error, (work, options) =>
      new InterProcessMutex(client, path, { reentrant: false }).using(work, options),
    ),
  "the reason of a lock request's signal": (client, path, error) =>
    abortWait(client, error, (work, options) => lockManager(client, path).request('a', options, work)),
};

let paths = 0;

describe.each(Object.entries(PLACES))('with spans and metrics, %s', (_, use) => {
  it.each(Object.entries(ERRORS))('may be an error with %s', async (_, make) => {
    const uncaught: unknown[] = [];
    const onUncaught = (error) => uncaught.push(error);
    process.on('uncaughtExceptionMonitor', onUncaught);
    onTestFinished(() => void process.off('uncaughtExceptionMonitor', onUncaught));
    const spansBefore = observers.spans;
    await using client = await connect(server.connectString);
    await use(client, `/odd-${++paths}`, make());
    await nextTurn();
    expect(uncaught).toEqual([]);
    expect(observers.spans).toBeGreaterThan(spansBefore);
  });
});
