import { describe, expect, it } from 'vitest';
import { ARRIVAL_MS, Mandate } from './mandate.ts';

const ROUND = 4;
const ofFive = { hasQuorum: (holds) => [1, 2, 3, 4, 5].filter(holds).length >= 3 };
const vote = (leader, more = {}) => ({ state: 'LOOKING', leader, round: ROUND, ...more });

/** Server 2 was elected at time 0. Then the voters of `heard` sent these notifications. */
function mandateAfter(heard, isDesignated = false) {
  const mandate = new Mandate({ leader: 2, round: ROUND, now: 0, isDesignated });
  for (const [from, notification] of heard) mandate.onNotification(from, notification);
  return mandate;
}
const threeSay = (notification) => [3, 4, 5].map((from) => [from, notification]);

describe('a new leader loses its mandate at once', () => {
  it.each([
    ['vote for another', vote(5)],
    ['follow another', vote(5, { state: 'FOLLOWING' })],
    ['have begun a later election', vote(2, { round: ROUND + 1 })],
  ])('if the voters of a quorum %s', (_, notification) => {
    expect(mandateAfter(threeSay(notification)).whyLost(ofFive, 0)).toContain('server 3, 4, 5');
  });

  it('for a learner, if the leader itself has another', () => {
    expect(mandateAfter([[2, vote(5)]]).whyLost(ofFive, 0)).toContain('server 2');
  });
});

describe('a new leader keeps its mandate', () => {
  it.each([
    ['the others speak of an earlier election', threeSay(vote(5, { round: ROUND - 1 })), false],
    ['a voter changes back', [...threeSay(vote(5)), [3, vote(2)]], false],
    ['it was designated, and the others repeat the last election', threeSay(vote(5)), true],
  ])('if %s', (_, heard, isDesignated) => {
    expect(mandateAfter(heard, isDesignated).whyLost(ofFive, 0)).toBeUndefined();
  });

  it('if a voter that had turned away comes to its port', () => {
    const mandate = mandateAfter(threeSay(vote(5)));
    mandate.onArrived(3);
    expect(mandate.whyLost(ofFive, 0)).toBeUndefined();
  });

  it('for a second if one voter has turned away, and for longer only with a quorum at its port', () => {
    const mandate = mandateAfter([[5, vote(5)]]);
    expect(mandate.whyLost(ofFive, ARRIVAL_MS - 1, new Set([2]))).toBeUndefined();
    expect(mandate.whyLost(ofFive, ARRIVAL_MS, new Set([1, 2, 3]))).toBeUndefined();
    expect(mandate.whyLost(ofFive, ARRIVAL_MS, new Set([1, 2]))).toContain('server 5');
  });

  it('however slowly its learners come, if nobody has turned away', () => {
    expect(mandateAfter([]).whyLost(ofFive, 10 * ARRIVAL_MS, new Set([2]))).toBeUndefined();
  });
});
