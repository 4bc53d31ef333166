/** Models and migrations, in every situation of the contract. */
// @module-tag long
import { expect, it } from 'vitest';
import { MODEL_ROWS } from './model-rows.fixture.ts';
import { problemsOf } from './situations.fixture.ts';

for (const row of MODEL_ROWS) {
  it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row)).toEqual([]));
}
