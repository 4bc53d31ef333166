/** The checker must fail on what it is there for. */
import { expect, it } from 'vitest';
import { ensembleOf, proposal, zxid } from '../../../../server/src/zab/zab.fixture.ts';
import {
  hasUnbegunEpoch,
  MembershipChecker,
  needsRestart,
  waitsForLaggard,
} from '../../../support/simulator/checkers/membership.ts';
import type { ObservedServer } from '../../../support/simulator/ensemble.ts';

/** The checker reads only these fields. */
const leader = (name: string, epoch: number) =>
  ({ name, epoch, role: 'leader', view: () => ({}) }) as unknown as ObservedServer;

it('finds an acknowledged change that the history lacks', () => {
  const checker = new MembershipChecker(ensembleOf(3), []);
  checker.onAcknowledged(zxid(1, 4));
  expect(() => checker.checkEnd([])).toThrow('LIST-1: 0x100000004 is lost');
});

it('lets a replaced leader finish an old proposal, but no new one', () => {
  const checker = new MembershipChecker(ensembleOf(3), []);
  const old = leader('s1', 1);
  checker.onRole(old, 'leader');
  checker.onAppended(old, proposal(1, 1));
  checker.onRole(leader('s4', 2), 'leader');
  checker.onAppended(old, proposal(1, 2));
  checker.onDelivered(old, proposal(1, 1));
  expect(() => checker.onDelivered(old, proposal(1, 2))).toThrow('LIST-2: two ensembles');
});

it('lets a member stay out only beside a server that has missed its reconfig', () => {
  const withList = (name: string, version: bigint) =>
    ({ name, view: () => ({ ensemble: { ensemble: { version } } }) }) as unknown as ObservedServer;
  const servers = [withList('s1', zxid(1, 4)), withList('s2', zxid(1, 9)), withList('s3', zxid(1, 9))];
  const line = (id: number, rest = '. If a reconfig has just taken place, wait: it may only lag behind.') =>
    `this server stays out: another ensemble runs at s${id}:3888, the address of server ${id}${rest}`;
  const waits = (name: string, text: string, earlier = zxid(1, 9)) =>
    waitsForLaggard(servers, { name, line: text }, () => earlier);
  expect(waits('s3', line(1))).toBe(true);
  expect(waits('s3', line(2))).toBe(false);
  expect(waits('s3', line(2), zxid(1, 4))).toBe(true);
  expect(waits('s1', line(2))).toBe(false);
  expect(waits('s3', line(1, ', and has a quorum.'))).toBe(false);
  expect(waits('s3', line(1, ', and has a quorum. If a reconfig has just taken place, wait'))).toBe(true);
});

it('lets a member ask for a restart only after a change, and while its tree has shown no list', () => {
  const showing = (name: string, text: string, version = zxid(1, 9)) =>
    ({
      name,
      view: () => ({ database: { configs: [{ text }] }, ensemble: { ensemble: { version } } }),
    }) as unknown as ObservedServer;
  const servers = [showing('s1', ''), showing('s2', 'server.2=s2:2888:3888'), showing('s3', '', zxid(1, 0))];
  const line = 'this server stays out: it may be a copy. Restart it only if a reconfig has moved it';
  expect(needsRestart(servers, 's1', line)).toBe(true);
  expect(needsRestart(servers, 's2', line)).toBe(false);
  expect(needsRestart(servers, 's3', line)).toBe(false);
  expect(needsRestart(servers, 's1', 'this server stays out: it may be a copy')).toBe(false);
});

it('lets a server give up its tree only for a quorum that has missed an epoch which nobody began', () => {
  const servers = [leader('s1', 5), leader('s2', 4), leader('s3', 3), leader('s4', 5)];
  const givesUp = (ids: string, begun: number) => {
    const line = `this server has another history than a quorum, and asks for a snapshot: servers ${ids} contradict it`;
    return hasUnbegunEpoch(servers, { name: 's1', line }, (epoch) => epoch <= begun);
  };
  expect(givesUp('2, 3', 4)).toBe(true);
  expect(givesUp('2, 3', 5)).toBe(false);
  expect(givesUp('2, 4', 4)).toBe(false);
});
