/** The tests of the table's rows. Observers put wrappers around calls and messages, so each row also runs with them. */
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { observeAll } from '../../support/recipes/observers.fixture.ts';
import type { Row } from './row.fixture.ts';
import { problemsOf } from './situations.fixture.ts';

export function testRows(rows: readonly Row[]): void {
  const testEach = (isObserved: boolean) => {
    for (const row of rows)
      it(`${row.name} keeps the contract`, async () => expect(await problemsOf(row, { isObserved })).toEqual([]));
  };
  testEach(false);
  describe('with spans and metrics', () => {
    let observers: ReturnType<typeof observeAll>;
    beforeAll(() => {
      observers = observeAll();
    });
    afterAll(async () => {
      await observers[Symbol.asyncDispose]();
      expect(observers.spans).toBeGreaterThan(0);
    });
    testEach(true);
  });
}
