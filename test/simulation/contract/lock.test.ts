/** Locks, elections and barriers, in every situation of the contract. */
// @module-tag long
import { expect, it } from 'vitest';
import { LOCK_ROWS } from './lock-rows.fixture.ts';
import { problemsOf } from './situations.fixture.ts';

for (const row of LOCK_ROWS) {
  it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row)).toEqual([]));
}
