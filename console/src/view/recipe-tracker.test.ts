import { expect, it } from 'vitest';
import type { Recipe } from '../api.ts';
import { History } from './history.ts';
import { RecipeTracker } from './recipe-tracker.ts';

it('knows since when a leader leads only after a take-over that it saw', () => {
  const link = Object({ describe: () => undefined });
  const tracker = new RecipeTracker(link, new History(link, () => undefined));
  const activeSince = (label: string) => {
    const members = [{ path: `/a/${label}`, label, isActive: true, joinedAt: 1 }];
    const recipe: Recipe = { path: '/a', kind: 'election', variant: 'LeaderLatch', active: 1, waiting: 0, members };
    tracker.update({ recipes: new Map([['/a', recipe]]), incomplete: new Set(), unopened: [], omissions: [] });
    return tracker.describe(recipe).members[0]?.activeSince;
  };
  expect(['first', 'first', 'second'].map(activeSince)).toEqual([undefined, undefined, expect.any(Number)]);
});
