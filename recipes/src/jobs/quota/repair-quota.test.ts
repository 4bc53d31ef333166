import { expect, it, vi } from 'vitest';
import { FakeServers } from '../../fake-client.fixture.ts';
import { JobLayout } from '../store/layout.ts';
import { refusalAt, roomBy } from './quota.fixture.ts';
import { RepairQuota } from './repair-quota.ts';
import { SHED, SHUT_MS } from './room.ts';

function newQuota({ helpful, mark = '' }: { helpful?: string; mark?: string } = {}) {
  const servers = new FakeServers();
  const { clock, framework: client } = servers.newClient().start();
  const layout = new JobLayout('/jobs', 1, 1, { blocked: servers.create('/jobs/blocked', mark).stat });
  const room = roomBy(helpful);
  return { clock, room, quota: new RepairQuota({ client, room, signal: new AbortController().signal }, layout) };
}

it('a repair restores shed tickets in small transactions', () => {
  expect([newQuota().quota.changesMax, newQuota({ mark: SHED }).quota.changesMax]).toEqual([256, 8]);
});

it('a repair shuts the intake before it makes room, and then goes on at once', async () => {
  const { quota, room } = newQuota({ helpful: 'drop any' });
  expect(await quota.waitForRoom(refusalAt('/jobs/a'))).toBe(true);
  expect(room.tried).toEqual(['shut', 'drop any']);
});

it('a repair that finds no room pauses, and tries again before the intake opens', async () => {
  const { quota, room, clock } = newQuota();
  const onAnswer = vi.fn();
  void quota.waitForRoom(refusalAt('/jobs/a')).then(onAnswer);
  await clock.settle();
  expect([room.tried, onAnswer.mock.calls]).toEqual([['shut', 'drop any', 'shed a line'], []]);
  await clock.advance(SHUT_MS - 1);
  expect(onAnswer).toHaveBeenCalledWith(true);
});

it('a repair makes no room for other refusals', async () => {
  const { quota, room } = newQuota();
  const refusal = { ...refusalAt('/jobs/repair'), code: 'NODE_EXISTS' } as const;
  expect([await quota.onLockRefused(refusal), await quota.waitForRoom(refusal), room.tried]).toEqual([
    false,
    false,
    [],
  ]);
});
