/** What a job queue has read or picked once must not hide a job from its next try. */
import { expect, it } from 'vitest';
import { Permission } from 'zookeeper-client-ts';
import { JobLayout } from '../../../recipes/src/jobs/store/layout.ts';
import { Locator } from '../../../recipes/src/jobs/store/locate.ts';
import { Reader } from '../../../recipes/src/requests/reader.ts';
import { forever, NO_JOBS, withJobs } from './jobs.fixture.ts';

it('a delayed job whose move fails still runs', async () => {
  const { run, jobs, errors, counts } = await withJobs({ partitions: 1 });
  // A refusal, because after an outage the worker would list the delayed jobs again anyway.
  const allow = (perms: number) =>
    run.performElsewhere(() => run.other.setACL('/jobs/waiting/0', [{ perms, id: { scheme: 'world', id: 'anyone' } }]));
  await run.perform(() => jobs.add('a', { delayMs: 1000 }));
  await allow(Permission.ALL & ~Permission.CREATE);
  const ran: string[] = [];
  jobs.work(({ data }) => void ran.push(data));
  await run.runFor(2000);
  expect(errors).toMatchObject([{ code: 'NO_AUTH' }]);
  expect(await counts()).toEqual({ ...NO_JOBS, delayed: 1 });

  await allow(Permission.ALL);
  await run.runFor(10_000);
  expect(ran).toEqual(['a']);
  expect(await counts()).toEqual({ ...NO_JOBS, done: 1 });
});

it('a second look-up sees the claims that were made since the first', async () => {
  const { run, jobs } = await withJobs({ partitions: 1 });
  const locator = new Locator(new Reader(run.other), new JobLayout('/jobs', 1));
  jobs.work(forever, { concurrency: 2 });
  for (const id of ['first', 'second']) {
    await run.perform(() => jobs.add('a', { id }));
    await run.runFor(1000);
    const { claim } = await run.performElsewhere(() => locator.find(id));
    expect(claim?.ticket.id).toBe(id);
  }
});
