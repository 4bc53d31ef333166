import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { whenNotHeld } from './held-files.ts';

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

const refusal = (code: string): Error => Object.assign(new Error(code), { code });

/** Runs an operation that is refused with these codes, one after the other. */
function outcomeOf(...codes: string[]): { readonly error: Error | null; readonly left: number } {
  const outcomes: (Error | null)[] = [];
  const operation = (done): void => {
    const code = codes.shift();
    done(code === undefined ? null : refusal(code));
  };
  whenNotHeld(operation, (error) => outcomes.push(error));
  vi.runAllTimers();
  expect(outcomes).toHaveLength(1);
  return { error: outcomes[0] ?? null, left: codes.length };
}

test('a file that others have open for a moment is renamed or removed after it', () => {
  expect(outcomeOf('EBUSY', 'EPERM', 'EACCES')).toEqual({ error: null, left: 0 });
});

test('what else is refused is reported at once, and one that stays open in the end', () => {
  expect(outcomeOf('ENOENT', 'EBUSY')).toMatchObject({ error: { code: 'ENOENT' }, left: 1 });
  expect(outcomeOf(...Array.from({ length: 12 }, () => 'EBUSY'))).toMatchObject({ error: { code: 'EBUSY' }, left: 2 });
});
