import { expect, it } from 'vitest';
import { shownPath } from './wording.ts';

it.each([
  ['/locks/import%2Fusers/lock-1', '/locks/import/users/lock-1'],
  ['/locks/100%25%252F', '/locks/100%%2F'],
  ['/locks/%uD83D%uDE00', '/locks/😀'],
  ...['/%', '/100%', '/a%2Fb%zz', '/a%20b', '/a%0Ab', '/%u12', '/'].map((path) => [path, path]),
])('%s is shown as %s', (path, shown) => {
  expect(shownPath(path)).toBe(shown);
});
