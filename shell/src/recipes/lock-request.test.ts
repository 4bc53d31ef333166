import { expect, it } from 'vitest';
import { toRequest } from './lock-request.ts';

it.each([
  ['/a', { path: '/a', isShared: false, waitMs: Number.POSITIVE_INFINITY, conflictCode: 1, command: [] }],
  ['-n /a -s -- run -w 1 -- x', { waitMs: 0, isShared: true, command: ['run', '-w', '1', '--', 'x'] }],
  ['/a -w .25 -E0 -- run', { waitMs: 250, conflictCode: 0 }],
  ['-w 0 /a -- run', { waitMs: 0 }],
  ['/a -np', { waitMs: 0 }],
])('reads %s', (line, request) => {
  expect(toRequest(line.split(' '))).toMatchObject(request);
});

it.each([
  ['/a run -s', 'lock path'],
  ['-- run', 'lock path'],
  ['/a --', 'a command is needed'],
  ['/a -w -1', '-w takes seconds'],
  ['/a -w 1s', '-w takes seconds'],
  ['/a -E 256', '-E takes an exit code'],
  ['/a --json', 'Unrecognized option: --json'],
])('refuses %s', (line, message) => {
  expect(() => toRequest(line.split(' '))).toThrow(message);
});
