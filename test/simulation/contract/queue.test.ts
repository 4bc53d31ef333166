/** The queues, in every situation of the contract. */
// @module-tag long
import { expect, it } from 'vitest';
import { QUEUE_ROWS } from './queue-rows.fixture.ts';
import { problemsOf } from './situations.fixture.ts';

for (const row of QUEUE_ROWS) {
  it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row)).toEqual([]));
}
