import { expect, it } from 'vitest';
import { ZooKeeperError } from './errors.ts';
import { failsAllWrites, isOutage, isRefused, isRetryable, isSessionOver, isTransient } from './failure-table.ts';

const QUESTIONS = { isRefused, isRetryable, isOutage, isTransient, isSessionOver, failsAllWrites };
const trueOf = (error: unknown): string =>
  Object.entries(QUESTIONS)
    .flatMap(([name, ask]) => (ask(error) ? name : []))
    .join(' ');

it.each([
  ['NO_NODE', 'isRefused'],
  ['THROTTLED_OP', 'isRefused isTransient'],
  ['NOT_READ_ONLY', 'isRefused isOutage isTransient failsAllWrites'],
  ['CONNECTION_LOSS', 'isRetryable isOutage isTransient failsAllWrites'],
  ['OPERATION_TIMEOUT', 'isRetryable isOutage isTransient failsAllWrites'],
  ['SESSION_MOVED', 'isRetryable isOutage isTransient failsAllWrites'],
  ['SESSION_EXPIRED', 'isRetryable isOutage isTransient isSessionOver failsAllWrites'],
  ['SESSION_FAILED', 'isSessionOver failsAllWrites'],
  ['CLIENT_CLOSED', 'isSessionOver failsAllWrites'],
  ['AUTH_FAILED', 'failsAllWrites'],
])('%s: %s', (code, expected) => {
  expect(trueOf(new ZooKeeperError('x', { code }))).toBe(expected);
});

it('an error of the program says nothing about the request', () => {
  expect(trueOf(new TypeError('x'))).toBe('');
});
