/** The same work costs about the same through each interface. */
import { mergeMap } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { messages$ } from 'zookeeper-recipes-ts/rx';
import { messagesOf, numbers } from '../../support/recipes/queue.fixture.ts';
import { withFeatures } from './features/features.fixture.ts';
import { NO_JOBS, newJobs } from './jobs.fixture.ts';

const COUNT = 100;
const IDS = numbers(COUNT);

async function requestsOf(work: () => Promise<void>): Promise<number> {
  const requests = messagesOf('tracing:zookeeper:request:start');
  await work();
  return requests.length;
}

it('a stream of jobs shares its transactions as callbacks do', async () => {
  const { run, jobs, addEach, counts } = await withFeatures();
  await addEach(IDS);
  const handled: string[] = [];
  const requests = await requestsOf(async () => {
    const jobs$ = messages$(jobs, { concurrency: 25 });
    jobs$.pipe(mergeMap((job) => job.complete(handled.push(job.id)))).subscribe();
    await run.runFor(1000);
  });
  expect([handled, await counts()]).toEqual([IDS, { ...NO_JOBS, done: COUNT }]);
  expect(requests).toBeLessThan(COUNT / 2);
});

it('a stream that ends at its first job returns the others that it has claimed, uncounted', async () => {
  const { run, jobs, addEach, counts, serve, started } = await withFeatures();
  await addEach(numbers(5));
  for (let round = 0; round < 4; round++) {
    const subscription = messages$(jobs, { concurrency: 5 }).subscribe((job) => {
      void job.release();
      subscription.unsubscribe();
    });
    await run.runFor(200);
  }
  expect(await counts()).toEqual({ ...NO_JOBS, waiting: 5 });
  await serve();
  expect(started()).toEqual(numbers(5));
});

describe('many jobs with inputs', () => {
  it.each([
    ['an input each', (id: string) => id],
    ['the same input', () => '0'],
  ])('are added in few transactions if they have %s in another queue', async (_, inputOf) => {
    const { run, ask, others, addEach, serve, zxid } = await withFeatures();
    const { jobs: books, errors } = newJobs(run.other, {}, '/books');
    await addEach(IDS);
    await ask(() => books.counts());
    const before = zxid();
    await ask(() => books.addBulk(IDS.map((id) => ({ data: id, after: [{ queue: others, id: inputOf(id) }] }))));
    expect(zxid() - before).toBeLessThan(COUNT / 3);
    await serve({ concurrency: COUNT });
    await run.runFor(1000);
    expect([await ask(() => books.counts()), errors]).toEqual([{ ...NO_JOBS, waiting: COUNT }, []]);
  });

  it('share the requests for their inputs', async () => {
    const { run, ask, serve, runs } = await withFeatures();
    await ask((queue) => queue.addBulk(IDS.map((id) => ({ id, data: `result ${id}` }))));
    await ask((queue) => queue.addBulk(IDS.map((id) => ({ id: `after ${id}`, data: 'hold', after: [id] }))));
    await serve({ concurrency: COUNT });
    await run.runFor(1000);
    const held = runs.slice(COUNT);
    const requests = await requestsOf(async () => {
      const inputs = await run.perform(() => Promise.all(held.map(({ job }) => job.inputs())));
      expect(inputs).toEqual(held.map(({ id }) => [id.replace('after', 'result')]));
    });
    expect([held.length, requests]).toEqual([COUNT, 2]);
  });
});
