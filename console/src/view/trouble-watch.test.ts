import { expect, it } from 'vitest';
import type { Recipe } from '../api.ts';
import { ServersClock } from './servers-clock.ts';
import { TroubleWatch } from './trouble-watch.ts';

const [SECOND, MINUTE] = [1000, 60_000];
const NOBODY = { path: '/a', variant: '', active: 0, waiting: 0, members: [] };
const shards = (unowned: number): Recipe => ({ ...NOBODY, kind: 'shards', active: 1, details: { unowned } });
const schedule = (nextRunAt: number, more?: Partial<Recipe>): Recipe => ({
  ...NOBODY,
  kind: 'schedule',
  details: { hasLeader: true, runs: [], nextRunAt },
  ...more,
});

function watch(znodes: Record<string, object> = {}) {
  const troubles = new TroubleWatch(new ServersClock(), (path) => Object(znodes[path]));
  return (recipe: Recipe, at: number | undefined, steadySince?: number) => {
    troubles.judge({ recipe, at, steadySince });
    const list = troubles.list();
    troubles.sweep();
    return list.isChecking ? 'checking' : list.unreadable ? 'unreadable' : list.troubles.map(({ code }) => code).join();
  };
}

it('a key without an owner is listed after ten seconds, and a hand-over never', () => {
  const look = watch();
  const steps = [undefined, 0, 9, 10].map((at) => look(shards(1), at && at * SECOND));
  expect(steps).toEqual(['checking', 'checking', 'checking', 'unowned-keys']);
  expect([0, 1, 0, 1].map((unowned, step) => look(shards(unowned), (20 + 9 * step) * SECOND))).toEqual([
    '',
    '',
    '',
    '',
  ]);
});

it('a trouble that the znodes date is listed at the first look, and one that begins later only if it lasts', () => {
  expect(watch()(schedule(-5 * MINUTE), 0)).toBe('late-schedule');
  const look = watch();
  const steps = [look(schedule(MINUTE), 0), ...[1, 10, 11].map((at) => look(schedule(-5 * MINUTE), at * SECOND))];
  expect(steps).toEqual(['', '', '', 'late-schedule']);
});

it('the old figures of a recipe that cannot be read raise no alarm', () => {
  expect(watch()(schedule(-5 * MINUTE, { problem: 'No permission' }), 0)).toBe('unreadable');
});

it.each([
  ['ahead', 10 * MINUTE, SECOND, ''],
  ['behind', -10 * MINUTE, -5 * MINUTE, 'late-schedule'],
])("a clock that is %s is corrected by the servers' next stamp", (_, aheadMs, dueInMs, expected) => {
  const look = watch();
  const at = (time: number) => look(schedule(time + dueInMs, { changedAt: time }), time + aheadMs);
  expect([0, 5, 20].map((seconds) => at(seconds * SECOND)).at(-1)).toBe(expected);
});

it.each([
  ['nobody has ever left its line', 'lock', 0, 1n, 0, 'long-lock'],
  ['its last change was an old newcomer', 'lock', 5, 7n, 0, 'long-lock'],
  ['somebody has left at an unknown time', 'lock', 5, 8n, 0, ''],
  ['the page has seen one holder for long', 'lock', 5, 8n, -6 * MINUTE, 'long-lock'],
  ['it is an election', 'election', 0, 7n, -6 * MINUTE, ''],
])('a line with an old waiter, if %s', (_, kind, removed, pzxid, steadySince, expected) => {
  const old = -10 * MINUTE;
  const look = watch({
    '/a': { stat: { ctime: old, pzxid }, children: ['lock-0000000001', 'lock-0000000002'] },
    '/a/lock-0000000002': { stat: { ctime: old, czxid: 7n } },
  });
  const members = [true, false].map((isActive) => ({ path: '', label: 'web', isActive, joinedAt: old }));
  const line = { ...NOBODY, kind, active: 1, waiting: 1, members, totals: { added: 2 + removed, removed } };
  expect(look(line, 0, steadySince)).toBe(expected);
});
