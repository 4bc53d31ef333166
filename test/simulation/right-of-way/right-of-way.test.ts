/** Every writer gets the right of way, however quick the others are. */
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { type RequestMessage, RetryNTimes } from 'zookeeper-client-ts';
import { DistributedAtomicInteger } from 'zookeeper-recipes-ts';
import { requestRun } from '../../../recipes/src/schedule/controls.ts';
import { statePathOf } from '../../../recipes/src/schedule/schedule-znodes.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { messagesOf } from '../../support/recipes/queue.fixture.ts';
import { Count, PATH, places, update, type Writer, withoutRightOfWay } from './places.fixture.ts';
import { FAR_MS, start } from './writers.fixture.ts';

const GATE = `${PATH}/_c_00000000-0000-0000-0000-000000000000-write`;
/** READ and WRITE. */
const NO_CREATE = [{ perms: 3, id: { scheme: 'world', id: 'anyone' } }];

const rows = Object.entries(places).map(([name, place]) => ({ name, ...place, rival: place.rival ?? place.writer }));

it('every file that meets version conflicts is in the list, with a test or a reason', () => {
  const root = new URL('../../../recipes/src/', import.meta.url);
  const files = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .map((file) => file.replaceAll('\\', '/'))
    .filter((file) => /(?<!\.test|\.fixture)\.ts$/.test(file))
    .filter((file) => /'BAD_VERSION'|\/contest\.ts'/.test(readFileSync(new URL(file, root), 'utf8')));
  const listed = [...rows.map(({ file }) => file), ...Object.keys(withoutRightOfWay)];
  expect(files.filter((file) => !listed.some((start) => file.startsWith(start)))).toEqual([]);
  expect(listed.filter((start) => !files.some((file) => file.startsWith(start)))).toEqual([]);
});

async function walk({ writer, rival, data, count }: (typeof rows)[number], rivals: number) {
  const run = await start(data);
  const far = await run.join(FAR_MS);
  const change = await far.perform(() => writer(far.client));
  const near = [];
  while (near.length < rivals) near.push(await run.keepWriting(rival));
  await far.perform(change, 8000);
  for (const busy of near) await busy.stop();
  if (count) expect(count(run.stored())).toBe(near.reduce((sum, { changes }) => sum + changes, 1));
  expect(await run.marksLeft()).toEqual([]);
  expect(run.errors).toEqual([]);
}

describe('a far client gets through', () => {
  it('with an update, beside a near one that never pauses', () => walk(rows[0], 1));

  describe.each([1, 8])('beside %i near ones that never pause', { tags: ['long'] }, (rivals) => {
    it.each(rows)('$name', (row) => walk(row, rivals));
  });

  it('on an ephemeral znode, whose parent gets children only after some seconds', { tags: ['long'] }, async () => {
    const run = await start('0', 'EPHEMERAL');
    const [far, near] = [await run.join(FAR_MS), await run.keepWriting(update)];
    const updated = far.process.act(() => Count.at(far.client).update((count) => count + 1));
    await run.world.runFor(2000);
    expect((await far.perform(() => far.client.checkExists('/folder'))).cversion).toBe(1);
    await far.perform(() => updated, 8000);
    await near.stop();
    expect(String(run.stored())).toBe(`${near.changes + 1}`);
    expect(await run.marksLeft()).toEqual([]);
  });
});

it(
  'thirty clients at different distances all get the right of way',
  { tags: ['long'] },
  async () => {
    const run = await start();
    const all = [];
    while (all.length < 30) all.push(await run.keepWriting(update, 1 + (all.length % 10)));
    await run.world.runFor(20_000);
    for (const busy of all) await busy.stop();
    expect(Math.max(...all.map(({ slowestMs }) => slowestMs))).toBeLessThan(6000);
    expect(String(run.stored())).toBe(`${all.reduce((sum, { changes }) => sum + changes, 0)}`);
    expect(await run.marksLeft()).toEqual([]);
  },
  60_000,
);

it('a delete gets through a queue that never empties', { tags: ['long'], timeout: 60_000 }, async () => {
  const run = await start();
  const { writer, rival = writer } = places["a model's delete"];
  const all = [];
  while (all.length < 20) all.push(await run.keepWriting(rival, 1 + (all.length % 10)));
  await run.world.runFor(5000);
  const far = await run.join(FAR_MS);
  await far.perform(await writer(far.client), 15_000);
  for (const busy of all) await busy.stop();
  expect(await run.marksLeft()).toEqual([]);
});

it('a write whose reply was lost is not repeated because the gate has closed since', async () => {
  const faults = [];
  const run = await connected({ faults });
  await run.perform(() => Count.at(run.client).set(0));
  // The fourth request is the transaction.
  faults.push({ direction: 'request', message: run.wire.messages.request + 4, kind: 'cut after' });
  const [updated] = await run.perform(() => [Count.at(run.client).update((count) => count + 1)]);
  await run.runUntil(() => run.textAt(PATH) === '1', 1000);
  run.wire.refuses = true;
  await run.performElsewhere(() => run.other.create(GATE, { mode: 'EPHEMERAL' }));
  run.wire.refuses = false;
  expect([await run.perform(() => updated), run.textAt(PATH)]).toEqual([1, '1']);
  expect(run.states).toContain('SUSPENDED');
});

it('runNow ends beside a near client that never pauses', async () => {
  const run = await start();
  await run.owner.perform(() => run.owner.client.ensurePath(statePathOf('/tick')));
  const runNow: Writer = async (client) => () => requestRun(client, '/tick', new AbortController().signal);
  const [far, near] = [await run.join(FAR_MS), await run.keepWriting(runNow)];
  await far.perform(await runNow(far.client), 1000);
  await near.stop();
});

describe('the right of way', () => {
  /** A far client has just closed the gate. */
  async function withRightOfWay(rival = update) {
    const run = await start();
    const [far, near] = [await run.join(FAR_MS), await run.keepWriting(rival)];
    const wanted = new AbortController();
    const updated = far.process.act(() => Count.at(far.client).update((count) => count + 1, { signal: wanted.signal }));
    updated.catch(() => undefined);
    await run.world.runUntil(() => run.has(GATE), { withinMs: 5000 });
    return { ...run, far, near, wanted, updated };
  }

  it.each(['freeze', 'kill'] as const)('holds nobody up for long after a %s', { tags: ['long'] }, async (fault) => {
    const { world, far, near, marksLeft } = await withRightOfWay();
    world[fault](far.process);
    await world.runFor(3000);
    await near.stop();
    expect(near.slowestMs).toBeLessThan(2000);
    expect(await marksLeft()).toEqual([]);
  });

  it('ends with the signal of its call', { tags: ['long'] }, async () => {
    const { far, near, wanted, updated, marksLeft } = await withRightOfWay();
    await far.perform(async () => wanted.abort(new Error('enough')));
    await expect(far.perform(() => updated)).rejects.toThrow('enough');
    await near.stop();
    expect(near.slowestMs).toBeLessThan(300);
    expect(await marksLeft()).toEqual([]);
  });

  it('that is lost to a writer who knows no queue lets the others go on', { tags: ['long'] }, async () => {
    const { world, near, far, updated, keepWriting } = await withRightOfWay(
      async (client) => () => Count.at(client).set(0),
    );
    const stranger = await keepWriting(async (client) => () => client.setData(PATH, '0'));
    await world.runFor(5000);
    expect(near.slowestMs).toBeLessThan(1000);
    await stranger.stop();
    await far.perform(() => updated);
    await near.stop();
  });

  it('is no conflict for a change that has only one try', async () => {
    const { owner, marksLeft } = await start(Buffer.alloc(4));
    await owner.perform(() => owner.client.create(GATE, { mode: 'EPHEMERAL' }));
    const value = new DistributedAtomicInteger(owner.client, PATH, { retry: new RetryNTimes(0, 0) });
    expect(await owner.perform(() => value.increment())).toMatchObject({ postValue: 1, stats: { optimisticTries: 1 } });
    expect(await marksLeft()).toEqual([]);
  });

  it('needs no permission that a write did not need', { tags: ['long'] }, async () => {
    const run = await start('0', 'EPHEMERAL');
    await run.owner.perform(() => run.owner.client.setACL('/folder', NO_CREATE));
    const [far, near] = [await run.join(FAR_MS), await run.keepWriting(update)];
    const updated = far.process.act(() => Count.at(far.client).update((count) => count + 1));
    await run.world.runFor(8000);
    await near.stop();
    await far.perform(() => updated);
    expect(run.errors).toEqual([]);
  });
});

it.each([
  { mode: 'PERSISTENT', children: 0, requests: 5 },
  { mode: 'PERSISTENT', children: 2, requests: 5 },
  { mode: 'EPHEMERAL', children: 0, requests: 4 },
] as const)('an update without a rival takes $requests requests: $mode, $children children', async (row) => {
  const { owner, marksLeft } = await start('0', row.mode);
  for (let i = 0; i < row.children; i++) await owner.perform(() => owner.client.create(`${PATH}/${i}`));
  const requests = messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
  await owner.perform(() => Count.at(owner.client).update((count) => count + 1));
  await marksLeft();
  expect(requests).toHaveLength(row.requests);
});

it('wrong guesses of compareAndSet take one request each', async () => {
  const { owner } = await start(Buffer.alloc(4));
  const value = new DistributedAtomicInteger(owner.client, PATH);
  const requests = messagesOf<RequestMessage>('tracing:zookeeper:request:asyncEnd');
  for (let guess = 1; guess <= 6; guess++) await owner.perform(() => value.compareAndSet(guess, 0));
  expect(requests).toHaveLength(6);
});
