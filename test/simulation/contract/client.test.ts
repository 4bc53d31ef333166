/** The client, in every situation of the contract. */
// @module-tag long
import { expect, it } from 'vitest';
import { CLIENT_ROWS } from './client-rows.fixture.ts';
import { problemsOf } from './situations.fixture.ts';

for (const row of CLIENT_ROWS) {
  it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row)).toEqual([]));
}
