/** What the line of a key keeps, and what it costs to change it. */
import { expect, it, onTestFinished, vi } from 'vitest';
import { Reader } from '../../../recipes/src/requests/reader.ts';
import { withJobs } from './jobs.fixture.ts';

const numbers = (length: number) => Array.from({ length }, (_, index) => String(index));

/** Job 0 holds the key. */
async function withLine(length: number) {
  const world = await withJobs();
  const { run, jobs } = world;
  await run.perform(() => jobs.addBulk(numbers(length).map((id) => ({ data: id, id, key: 'k' }))));
  const drain = async () => {
    const seen: string[] = [];
    jobs.work(({ data }) => void seen.push(data));
    await run.runUntil(() => run.childrenAt('/jobs/keys').length === 0, 60_000);
    expect(world.errors).toEqual([]);
    return seen;
  };
  return { ...world, drain, links: (key = 'k') => run.childrenAt(`/jobs/keys/${key}`) };
}

/** Counts the reads of keys and links from now on. */
function countReads() {
  const spies = [vi.spyOn(Reader.prototype, 'data'), vi.spyOn(Reader.prototype, 'children')];
  onTestFinished(() => void vi.restoreAllMocks());
  return () => {
    const [reads, lists] = spies.map(({ mock }) => mock.calls.filter(([path]) => path.includes('/keys/')).length);
    return { reads, lists };
  };
}

it('a job that is replaced, removed or given another key leaves no link', async () => {
  const { run, jobs, links, drain } = await withLine(6);
  for (const data of ['x', 'y', 'z'])
    await run.perform(() => jobs.add(data, { id: '2', key: 'k', ifKnown: 'replace' }));
  expect(links()).toHaveLength(5);
  await run.perform(() => jobs.remove('3'));
  expect(links()).toHaveLength(4);
  await run.perform(() => jobs.add('moved', { id: '4', key: 'other', ifKnown: 'replace', delayMs: 1000 }));
  expect(links()).toHaveLength(3);
  expect(await drain()).toEqual(['0', '1', '5', 'z', 'moved']);
});

it('one transaction removes the holder and the jobs behind it', async () => {
  const { run, jobs, links, drain } = await withLine(5);
  const replace = (id: string) => ({ data: `new ${id}`, id, key: 'k', ifKnown: 'replace' as const });
  await run.perform(() => jobs.addBulk(['1', '0', '3'].map(replace)));
  expect(links()).toHaveLength(4);
  expect(await drain()).toEqual(['2', '4', 'new 1', 'new 0', 'new 3']);
});

it('a link is found although other jobs have joined between the read and the write of its producer', async () => {
  const { run, jobs, others, links } = await withLine(1);
  const fill = (queue: typeof jobs, name: string) =>
    queue.addBulk(numbers(20).map((at) => ({ data: at, id: name + at, key: 'k' })));
  await run.performElsewhere(() => others.add('warm'));
  await run.perform(() => Promise.all([fill(jobs, 'a'), fill(others, 'b')]));
  await run.perform(() => Promise.all(numbers(20).flatMap((at) => [jobs.remove(`a${at}`), jobs.remove(`b${at}`)])));
  expect(links()).toEqual([]);
});

it.each([10, 1_000])('replacing a job in the middle of %i reads its key and its link', async (length) => {
  const { run, jobs } = await withLine(length);
  // The first known id shows the producer that it must read before it adds.
  await run.perform(() => jobs.add('known', { id: '1' }));
  const count = countReads();
  await run.perform(() => jobs.add('new', { id: String(length / 2), key: 'k', ifKnown: 'replace' }));
  expect(count()).toEqual({ reads: 2, lists: 0 });
});

it('gaps in a long line cost a worker few lists', async () => {
  const { run, jobs, drain } = await withLine(400);
  const isKept = (id: string) => Number(id) % 2 === 0;
  await run.perform(() => Promise.all(numbers(400).map((id) => isKept(id) || jobs.remove(id))));
  const count = countReads();
  expect(await drain()).toEqual(numbers(400).filter(isKept));
  expect(count().lists).toBeLessThan(5);
});

it('the dead links of earlier versions are skipped and deleted', async () => {
  const { run, jobs, links, drain } = await withLine(60);
  for (const folder of run.childrenAt('/jobs/blocked'))
    for (const name of run.childrenAt(`/jobs/blocked/${folder}`))
      await run.perform(() => run.client.setData(`/jobs/blocked/${folder}/${name}`, ''));
  await run.perform(() => Promise.all(numbers(57).map((at) => jobs.remove(String(57 - Number(at))))));
  expect(links()).toHaveLength(59);
  expect(await drain()).toEqual(['0', '58', '59']);
});

it('the end of a run reads nothing, because its successor was read with its claim', async () => {
  const { run, jobs } = await withLine(5);
  await run.perform(() => jobs.pause());
  const readsAtStart: number[] = [];
  jobs.work(() => void readsAtStart.push(Number(count().reads)));
  // The worker's count check reads the key too.
  await run.runFor(1000);
  const count = countReads();
  await run.perform(() => jobs.resume());
  await run.runFor(1000);
  expect(readsAtStart).toEqual([2, 4, 6, 8, 10]);
});

it('a successor that leaves during the run is passed over', async () => {
  const { run, jobs, others, errors } = await withLine(3);
  const seen: string[] = [];
  jobs.work(async ({ data }) => {
    seen.push(data);
    if (data === '0') await others.add('new', { id: '1', key: 'k', ifKnown: 'replace' });
  });
  await run.runFor(1000);
  expect([seen, errors]).toEqual([['0', '2', 'new'], []]);
});
