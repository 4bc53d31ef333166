/**
 * Makes our servers treat sessions as Apache's do. They promise nothing, and answer for `syncLimit` ticks after a cut. A
 * leader answers `sync` without a quorum, and expires a session without waiting for the reports of its server.
 */
import { LeasePromise } from '../../../server/src/pipeline/lease-promise.ts';
import { SessionTracker } from '../../../server/src/session/session-tracker.ts';
import { Broadcast } from '../../../server/src/zab/broadcast.ts';
import { Leader } from '../../../server/src/zab/leader.ts';
import { Learner } from '../../../server/src/zab/learner.ts';
import { GrantedLease } from '../../../server/src/zab/lease.ts';

const endless = { get: () => Number.POSITIVE_INFINITY };
const nothing = { value: () => undefined };
const [leaderSync, broadcastSync] = [Leader.prototype.sync, Broadcast.prototype.sync];

const CHANGES: readonly (readonly [object, string, PropertyDescriptor])[] = [
  [LeasePromise.prototype, 'onRead', nothing],
  [Leader.prototype, 'leaseEnd', endless],
  [Learner.prototype, 'leaseEnd', endless],
  [SessionTracker.prototype, 'addHost', nothing],
  [GrantedLease.prototype, 'needsRenewal', { value: () => false }],
  [Broadcast.prototype, 'sync', { value: syncWithoutRound }],
  [Leader.prototype, 'sync', { value: syncWithoutPings }],
];

function syncWithoutRound(this: Broadcast, id: number) {
  return broadcastSync.call(this, id);
}

/** Their replies would renew sessions sooner than Apache's do. */
function syncWithoutPings(this: Leader, id: number, clockMs: number) {
  return leaderSync.call(this, id, clockMs).filter(({ kind }) => kind !== 'send');
}

/** It changes all servers of this process. Returns a function that undoes that. */
export function dropLeases(): () => void {
  const undos = CHANGES.map(([target, name, change]) => {
    const original = Object.getOwnPropertyDescriptor(target, name);
    if (original === undefined) throw new Error(`${target.constructor.name} has no member ${name}`);
    Object.defineProperty(target, name, change);
    return () => Object.defineProperty(target, name, original);
  });
  return () => {
    for (const undo of undos) undo();
  };
}
