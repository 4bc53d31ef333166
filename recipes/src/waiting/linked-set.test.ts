import { expect, it } from 'vitest';
import { LinkedSet } from './linked-set.ts';

function setOf(members: string): LinkedSet<string> {
  const set = new LinkedSet<string>();
  for (const member of members) set.push(member);
  return set;
}

it.each([
  ['a', '<bc>'],
  ['b', '<ac>'],
  ['c', '<ab>'],
  ['cba', '<>'],
  ['bbx', '<ac>'],
])('keeps its order and both ends after deleting %s from abc', (deleted, expected) => {
  const set = setOf('abc');
  for (const member of deleted) set.delete(member);
  set.unshift('<');
  set.push('>');
  expect([set.first(9).join(''), set.size]).toEqual([expected, expected.length]);
});

it('hands out its first members, and takes them back', () => {
  const set = setOf('abc');
  expect([set.first(0), set.first(1), set.take(2), set.size]).toEqual([[], ['a'], ['a', 'b'], 1]);
  set.unshift('a');
  expect([set.take(9), set.take(9)]).toEqual([['a', 'c'], []]);
});
