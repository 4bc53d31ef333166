/** The job queue, in every situation of the contract. */
// @module-tag long
import { expect, it } from 'vitest';
import { JOB_ROWS } from './job-rows.fixture.ts';
import { problemsOf } from './situations.fixture.ts';

for (const row of JOB_ROWS) {
  it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row)).toEqual([]));
}
