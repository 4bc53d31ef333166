/** Compares the table with the published types. Reads what `npm run build` made. */
import { expect, it } from 'vitest';
import { asyncCalls } from './async-calls.fixture.ts';
import { ROWS, WITHOUT_ROW } from './table.fixture.ts';

const published = [...asyncCalls()];
const listed = [...ROWS.map(({ name }) => name.split(' ')[0]), ...Object.keys(WITHOUT_ROW)];

it('every public async call has a row', () => {
  expect(published.filter((name) => !listed.includes(name))).toEqual([]);
});

it('every row is about a public async call', () => {
  expect(listed.filter((name) => !published.includes(name))).toEqual([]);
});

it('no two rows have one name', () => {
  expect(new Set(ROWS.map(({ name }) => name)).size).toBe(ROWS.length);
});
