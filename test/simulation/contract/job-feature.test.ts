/** A job queue's limits, stored schedules, bulk calls, cancelling and watching, in every situation of the contract. */
// @module-tag long
import { expect, it } from 'vitest';
import { JOB_FEATURE_ROWS } from './job-feature-rows.fixture.ts';
import { problemsOf } from './situations.fixture.ts';

for (const row of JOB_FEATURE_ROWS) {
  it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row)).toEqual([]));
}
