/** Values, caches, nodes and discovery, in every situation of the contract. */
// @module-tag long
import { expect, it } from 'vitest';
import { problemsOf } from './situations.fixture.ts';
import { STATE_ROWS } from './state-rows.fixture.ts';

for (const row of STATE_ROWS) {
  it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row)).toEqual([]));
}
