/** Deletions by hand that leave the numbers of znodes as a whole queue could have them. */
import { expect, it } from 'vitest';
import { treeAt } from '../jobs.fixture.ts';
import { withFeatures } from './features.fixture.ts';

const TICKET = /waiting\/0\/.*stuck$/;

it.each([
  ['its ticket, and the record of a failed job', [TICKET, /jobs\/jobs\/failed$/], 'stuck'],
  ['its ticket, and the record of a delayed job', [TICKET, /jobs\/jobs\/later$/], 'stuck'],
  ['the record and the ticket of the job that holds its key', [TICKET, /jobs\/jobs\/stuck$/], 'behind'],
])('a job runs although somebody has deleted %s', async (_, patterns, id) => {
  const { run, add, ask, serve, started } = await withFeatures();
  await add('failed');
  await ask((queue) => queue.cancel('failed'));
  for (const later of ['later', 'last']) await add(later, 'ok', { delayMs: 86_400_000 });
  for (const keyed of ['stuck', 'behind']) await add(keyed, 'ok', { key: 'k' });
  const paths = treeAt(run, '/jobs').filter((path) => patterns.some((pattern) => pattern.test(path)));
  expect(paths).toHaveLength(2);
  for (const path of paths) await run.performElsewhere(() => run.other.delete(path));
  await serve();
  await run.runFor(2_000);
  expect(started()).toContain(id);
});
