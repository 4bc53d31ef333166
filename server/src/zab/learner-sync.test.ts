import { expect, it } from 'vitest';
import { History } from './history.ts';
import { LearnerSync } from './learner-sync.ts';
import { kindsOf, link, saidOn, server, zxid } from './zab.fixture.ts';

it('a learner that could not truncate gets a snapshot, also in the next leadership', () => {
  const history = new History(zxid(1, 5), { recentMax: 5 });
  const begin = () =>
    new LearnerSync(history).begin({ link: link(2), id: server(2), lastZxid: zxid(1, 7), phase: 'accepted' });
  expect(kindsOf(saidOn([...begin(), ...begin()], 2))).toEqual(['trunc', 'snap']);
});
