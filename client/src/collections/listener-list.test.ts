import { expect, test } from 'vitest';
import { ListenerList } from './listener-list.ts';

test('an entry is removed once, from any position, and the others keep their order', () => {
  const list = new ListenerList<string>();
  const [first, , middle, , last] = ['a', 'b', 'c', 'd', 'e'].map((name) => list.add(name));
  for (const entry of [first, middle, last]) expect([entry?.remove(), entry?.remove()]).toEqual([true, false]);
  list.add('f');
  expect([...list]).toEqual(['b', 'd', 'f']);
});

test('an iteration skips listeners that are added or removed meanwhile', () => {
  const list = new ListenerList<string>();
  const [first, second] = ['a', 'b', 'c'].map((name) => list.add(name));
  const iteration = list[Symbol.iterator]();
  expect(iteration.next().value).toBe('a');
  first?.remove();
  second?.remove();
  list.add('late');
  expect([...iteration]).toEqual(['c']);
  expect([...list]).toEqual(['c', 'late']);
});

test('a list is empty after its last entry is removed', () => {
  const list = new ListenerList<string>();
  const entry = list.add('a');
  expect(list.isEmpty).toBe(false);
  entry.remove();
  expect(list.isEmpty).toBe(true);
  expect([...list]).toEqual([]);
});
