/** Migrations on a simulated server. `recipe-faults/models.test.ts` runs them under faults. */
import { expect, it, vi } from 'vitest';
import type { CuratorFramework } from 'zookeeper-client-ts';
import { json, migrate, model } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const create = (path: string) => ({ kind: 'create', path });
const creating = (...names: string[]) => names.map((name) => ({ name, run: () => [create(`/${name}`)] }));

async function start() {
  const run = await connected();
  const attempt = (steps, options?) =>
    run.perform(() => migrate(run.client, '/m', steps, options)).catch((error) => error);
  return { run, attempt };
}

it('a later call applies only the new steps, and an older program finds nothing to do', async () => {
  const { run, attempt } = await start();
  expect(await attempt(creating('a', 'b'))).toEqual(['a', 'b']);
  // The server has removed the lock's containers by then.
  await run.runFor(100_000);
  expect(await attempt(creating('a', 'b', 'c'))).toEqual(['c']);
  const sent = run.wire.messages.request;
  expect(await attempt(creating('a'))).toEqual([]);
  expect(run.wire.messages.request - sent).toBe(1);
  expect(JSON.parse(run.textAt('/m/done'))).toEqual({
    migrations: 1,
    steps: ['a', 'b', 'c'].map((name) => ({ name, token: expect.stringMatching(/^\d+$/) })),
  });
});

it('instances that start together run each step once', async () => {
  const { run } = await start();
  const steps = [{ name: 'a', run: vi.fn(() => []) }];
  const call = (client: CuratorFramework) => migrate(client, '/m', steps);
  const { elsewhere } = await run.performElsewhere(() => ({ elsewhere: call(run.other) }));
  const results = await run.perform(() => Promise.all([elsewhere, call(run.client), call(run.client)]));
  expect(results.flat()).toEqual(['a']);
  expect(steps[0].run).toHaveBeenCalledOnce();
});

it.each([
  ['throws', () => Promise.reject(new RangeError('no plan')), 'no plan'],
  ['returns no list', () => undefined, 'it must return a list of operations'],
  ['is refused', () => [create('/b'), create('/missing/child')], '/missing'],
])('a step that %s is named, applies nothing, and can be mended', async (_, step, words) => {
  const { run, attempt } = await start();
  const error = await attempt([...creating('a'), { name: 'b', run: step }, ...creating('c')]);
  expect(error).toMatchObject({ code: 'MIGRATION', step: 'b', message: expect.stringContaining(words) });
  expect([run.childrenAt('/'), run.childrenAt('/m/lock')]).toEqual([['a', 'm', 'zookeeper'], []]);
  expect(await attempt(creating('a', 'b', 'c'))).toEqual(['b', 'c']);
});

it('a step runs again while other writers overtake it', async () => {
  const { run, attempt } = await start();
  const count = model('/n', json<number>()).at(run.client);
  await run.perform(() => count.set(0));
  async function double() {
    const { value, stat } = await count.read();
    if (value < 5) await count.set(value + 1);
    return [count.op.set(value * 2, { version: stat.version })];
  }
  expect(await attempt([{ name: 'double', run: double }])).toEqual(['double']);
  expect(run.textAt('/n')).toBe('10');
});

it('a step that hangs is told to stop at the limit, and the lock is released', async () => {
  const { run, attempt } = await start();
  const hang = vi.fn(() => new Promise(() => undefined));
  expect(await attempt([{ name: 'a', run: hang }], { timeoutMs: 500 })).toMatchObject({ code: 'ACQUIRE_TIMEOUT' });
  await run.runFor(50);
  expect([hang.mock.lastCall[0].signal.aborted, run.childrenAt('/m/lock')]).toEqual([true, []]);
});

it.each([[['b']], [['b', 'a']], [['a', 'new', 'b']]])('the steps %j are refused after a and b', async (names) => {
  const { attempt } = await start();
  await attempt(creating('a', 'b'));
  expect(await attempt(creating(...names))).toMatchObject({
    code: 'MIGRATION',
    message: expect.stringContaining('add new ones at the end'),
  });
});

it.each([[{ a: () => [] }], [[() => []]], [[{ name: '', run: () => [] }]], [creating('a', 'a')]])(
  'the malformed steps %j are refused',
  async (steps) => {
    expect(await (await start()).attempt(steps)).toMatchObject({ code: 'INVALID_ARGUMENT' });
  },
);

it.each([
  ['{"migrations":2}', 'upgrade'],
  ['[]', 'another path'],
])('the record %s is not overwritten', async (data, remedy) => {
  const { run, attempt } = await start();
  await run.perform(() => run.client.create('/m/done', { data, parents: true }));
  expect(await attempt(creating('a'))).toMatchObject({
    code: 'DESERIALIZATION',
    message: expect.stringContaining(remedy),
  });
  expect(run.textAt('/m/done')).toBe(data);
});
