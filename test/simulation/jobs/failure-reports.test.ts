/** What the log and the stored job say of a failure. `integration/simulate/callbacks` walks all places that can fail. */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { ConnectionLossError, type LogFields, type Logger, NoAuthError, NoNodeError } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { bytes, DistributedQueue, JobQueue, string } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { forever } from './jobs.fixture.ts';

async function logged() {
  const entries: (LogFields & { level: string; line: string })[] = [];
  const unused = () => undefined;
  const logger: Logger = {
    ...{ debug: unused, info: unused, warn: unused, error: unused },
    logWithFields(level, line, fields) {
      if (fields.recipe !== undefined) entries.push({ ...fields, level, line });
    },
  };
  const run = await connected({ logger });
  return { run, entries, jobs: new JobQueue<string>(run.client, '/jobs', { partitions: 1 }) };
}

const refused = Object.assign(new Error('no route'), { code: 'ECONNREFUSED', password: 'hunter2' });
const failure = Object.freeze(new TypeError('fetch failed', { cause: new AggregateError([refused], 'all failed') }));
const refuse = () => {
  throw new Error('no');
};

function revoked(): object {
  const { proxy, revoke } = Proxy.revocable({}, {});
  revoke();
  return proxy;
}

describe('a failed attempt', () => {
  const about = { recipe: 'JobQueue', path: '/jobs', item: 'a' };

  it('is logged once, with its fields and stacks, if nobody listens', async () => {
    const { run, entries, jobs } = await logged();
    jobs.work(() => Promise.reject(failure), { attempts: 2 });
    await run.perform(() => jobs.add('', { id: 'a' }));
    await run.runFor(5000);
    expect(entries).toMatchObject([1, 2].map((attempt) => ({ ...about, attempt, level: 'error' })));
    expect(entries[1]?.line).toMatch(
      /^JobQueue, attempt 2: job a of \/jobs failed: TypeError: fetch failed\n {4}at [\s\S]*\ncaused by AggregateError/,
    );
  });

  it.each(['the queue', 'the client'])(
    'is one line at warn if %s has a listener, which gets the very error',
    async (who) => {
      const { run, entries, jobs } = await logged();
      const onError = vi.fn();
      if (who === 'the queue') jobs.on('error', onError);
      else run.client.on('error', onError);
      jobs.work(() => Promise.reject(failure), { attempts: 1 });
      await run.perform(() => jobs.add('', { id: 'a' }));
      await run.runFor(5000);
      const line =
        'JobQueue, attempt 1: job a of /jobs failed: TypeError: fetch failed; ' +
        'caused by AggregateError: all failed [Error: no route (code ECONNREFUSED)]';
      expect(entries).toMatchObject([{ ...about, attempt: 1, level: 'warn', line }]);
      expect(onError.mock.calls[0]?.slice(1)).toEqual(who === 'the queue' ? [{ queue: '/jobs', item: 'a' }] : []);
      expect(onError.mock.calls[0]?.[0]).toBe(failure);
    },
  );

  it.each(['at-least-once', 'at-most-once'] as const)('of a message has its number, with %s', async (delivery) => {
    const { run, entries } = await logged();
    const queue = new DistributedQueue(run.client, '/queue', { serializer: string, errorPath: '/errors' });
    queue.onMessage(refuse, { delivery, maxAttempts: 3 });
    await run.perform(() => queue.put(''));
    await run.runFor(20_000);
    expect(entries.map(({ attempt }) => attempt)).toEqual([1, 2, 3]);
  });

  it('keeps its code, cause and inner errors in the job, and no other field', async () => {
    const { run, entries, jobs } = await logged();
    jobs.work(() => Promise.reject(failure), { attempts: 1 });
    const job = await run.perform(() => jobs.add(''));
    const thrown = await run.perform(() => job.result().catch((error) => error));
    const stored = (await run.perform(() => jobs.getJob(job.id)))?.error;
    expect(stored).toMatchObject({ cause: { errors: [{ message: 'no route', code: 'ECONNREFUSED' }] } });
    expect(thrown.failure).toEqual(stored);
    expect(JSON.stringify([stored, entries])).not.toContain('hunter2');
  });

  const text = '\u001b\n'.repeat(1e5);
  const huge = (): Error => Object.assign(new Error(text), { name: text, code: text });
  it.each<[string, () => unknown]>([
    ['undefined', () => undefined],
    ['an object without a prototype', () => Object.create(null)],
    ['getters that throw', () => new Proxy({}, { get: refuse })],
    ['a revoked proxy', revoked],
    ['a huge error', () => Object.assign(huge(), { cause: huge(), errors: Array(50).fill(0).map(huge) })],
  ])('with %s fails a job of the largest size, and is logged safely', async (_what, toThrown) => {
    const { run, entries } = await logged();
    const jobs = new JobQueue(run.client, '/jobs', { partitions: 1, serializer: bytes });
    jobs.work(() => Promise.reject(toThrown()), { attempts: 2 });
    const job = await run.perform(() => jobs.add(new Uint8Array(1_000_000)));
    await run.runFor(5000);
    expect(await run.perform(() => jobs.getJob(job.id))).toMatchObject({ state: 'failed', attempts: 2, crashes: 0 });
    expect(entries.map(({ line }) => line.length <= 8192 && !line.includes('\u001b'))).toEqual([true, true]);
  });
});

it.each([
  ["the program's error", new RangeError('x'), { line: 'it threw' }, true],
  ['a refusal that the program has not caught', new NoNodeError('x'), { line: 'it threw' }, true],
  ['an outage that the program has not caught', new ConnectionLossError('x'), { line: 'it threw' }, false],
  ['a refusal in the background', new NoAuthError('x'), { recipe: 'LeaderLatch', path: '/a' }, false],
])('without a logger, %s is printed with a stack only if that helps', async (_what, error, origin, hasStack) => {
  const run = await connected();
  const write = vi.spyOn(process.stderr, 'write').mockReturnValue(true);
  onTestFinished(() => write.mockRestore());
  internalsOf(run.client).reportError(error, origin);
  const [first, second] = String(write.mock.calls[0]?.[0]).split('\n');
  const what = 'line' in origin ? origin.line : 'LeaderLatch /a in the background';
  expect(first).toContain(`zookeeper:framework ${what}: ${error.name}: x`);
  expect(second?.startsWith('    at ')).toBe(hasStack);
});

it('jobs that hang are logged ever more rarely, and only a few of many', async () => {
  const { run, entries, jobs } = await logged();
  jobs.work(forever, { concurrency: 20 });
  await run.perform(() => jobs.addBulk(Array.from({ length: 20 }, () => ({ data: '' }))));
  for (let minute = 0; minute < 30; minute++) await run.runFor(60_000);
  const minutes = entries.map(({ durationMs }) => Math.floor(Number(durationMs) / 60_000));
  expect(minutes).toEqual([5, 10, 20].flatMap((each) => Array(5).fill(each)));
  expect(entries.at(-1)?.line).toMatch(/has been running for 12\d\d s; 15 more are slow$/);
});
