import { expect, it } from 'vitest';
import { droppedFilesIn, planDropping } from './dropped-files.ts';
import { inOrder } from './steps.ts';

/** Plans and makes the changes one after the other. @returns the names that are left */
function after(changes: readonly ('cut' | 'tree')[]): string[] {
  const names = new Set(['log.1', 'aside-1-log.1']);
  const remove = (name, done) => done(names.delete(name) ? null : new Error(`${name} is missing`));
  const disk = { name: 'data', list: () => [...names], remove };
  for (const change of changes) {
    const { prefix, steps } = planDropping([disk, { ...disk }], { hasTree: change === 'tree' });
    inOrder(steps, (error) => expect(error).toBeNull());
    names.add(`${prefix}log.5`);
    if (change === 'tree') names.add(`${prefix}snapshot.4`);
  }
  expect([...names].slice(0, 2)).toEqual(['log.1', 'aside-1-log.1']);
  return droppedFilesIn([disk]).map(({ name }) => name);
}

it('what the last 32 changes have dropped is kept', () => {
  const names = after(Array(40).fill('cut'));
  expect([names.length, names[0], names.at(-1)]).toEqual([32, 'dropped-40-log.5', 'dropped-9-log.5']);
});

it('only two of them keep a whole tree', () => {
  expect(after(['cut', 'tree', 'tree', 'tree', 'cut']).toSorted()).toEqual([
    ...['dropped-1-log.5', 'dropped-3-log.5', 'dropped-3-snapshot.4'],
    ...['dropped-4-log.5', 'dropped-4-snapshot.4', 'dropped-5-log.5'],
  ]);
});
