import { expect, it, vi } from 'vitest';
import { pauseAfterFailure, toFailurePolicy, UnrecoverableError } from './failure-policy.ts';

const policy = toFailurePolicy({}, { attempts: 20, maxCrashes: 3 });

class Declined extends UnrecoverableError {
  override readonly name = 'Declined';
}

class Expired extends UnrecoverableError {
  constructor() {
    super();
    this.name = 'Expired';
  }
}

/** As in BullMQ, each error has the name of its own class. */
const bull = {
  UnrecoverableError: class extends Error {
    override name = this.constructor.name;
  },
};
class BullDeclined extends bull.UnrecoverableError {}

it('doubles the pause up to an hour, and has none after the last attempt', () => {
  const pauses = [1, 2, 3, 19, 20].map((attempt) => pauseAfterFailure(policy, attempt, new Error('no')));
  expect(pauses).toEqual([1_000, 2_000, 4_000, 3_600_000, undefined]);
});

it.each([
  ['the class', new UnrecoverableError()],
  ['a subclass with its own name', new Declined()],
  ['a subclass that sets its name', new Expired()],
  ["BullMQ's class", new bull.UnrecoverableError()],
  ["a subclass of BullMQ's", new BullDeclined()],
  ['an object of that name', { name: 'UnrecoverableError' }],
])('%s is not retried', (_, thrown) => {
  expect(pauseAfterFailure(policy, 1, thrown)).toBeUndefined();
});

it('knows a subclass from another copy of the package, whose class a bundler has renamed', async () => {
  vi.resetModules();
  const { UnrecoverableError: Copy } = await import('./failure-policy.ts');
  expect(Copy).not.toBe(UnrecoverableError);
  Object.defineProperty(Copy, 'name', { value: 'e' });
  expect(pauseAfterFailure(policy, 1, Object.assign(new Copy(), { name: 'Declined' }))).toBeUndefined();
});

it.each([
  ['nothing', undefined],
  ['the name as a text', 'UnrecoverableError'],
  ['an object without a prototype', Object.create(null)],
  ['an object whose getter throws', Object.defineProperty({}, 'name', { get: () => expect.unreachable() })],
  ['an error with such a cause', new Error('outer', { cause: new UnrecoverableError() })],
])('%s is retried', (_, thrown) => {
  expect(pauseAfterFailure(policy, 1, thrown)).toBe(1_000);
});
