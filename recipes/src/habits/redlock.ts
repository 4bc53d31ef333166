/** What a user of redlock 4 or 5 writes out of habit, and what to write here. */
import { habits } from 'zookeeper-client-ts/internal';

const NO_DURATION = 'a lock has no duration: it is held until it is released or its session ends';
const REQUEST = 'call locks.request(names, callback), which holds the lock until the callback has settled';

const settings = (tryOnce: string) => ({
  retryCount: `a request waits in line: timeoutMs limits the wait, and ${tryOnce} does not wait`,
  'retryDelay retryJitter': 'a request waits in line and does not poll: timeoutMs limits the wait',
  'duration ttl driftFactor automaticExtensionThreshold': `${NO_DURATION}; see sessionTimeoutMs of connect()`,
});

export const ACQUIRE_HABITS = habits(
  settings('tryAcquire()'),
  `${NO_DURATION}. Write acquire({ timeoutMs }) or using(work, { timeoutMs }) to limit the wait, and lockManager() to lock by names`,
);

export const LOCK_HABITS = habits(settings('tryAcquire()'));

export const REQUEST_USAGE = `${NO_DURATION}. Write request(names, { timeoutMs }, callback) to limit the wait`;

export const REQUEST_HABITS = habits(settings('ifAvailable'));

export const MANAGER_MEMBERS = habits({
  'using disposer': REQUEST,
  'acquire lock lockWithOptions': `${REQUEST}; for a handle, call acquire() of an InterProcessMutex`,
  'release unlock': 'a lock is released when the callback of request() has settled',
  extend: NO_DURATION,
  quit: 'call client.close()',
  on: "listen for the client's event error",
});

/** redlock passes its routine a signal. A test of `aborted` on our handle would never see the loss. */
const HELD = {
  'aborted throwIfAborted addEventListener': 'this is the handle, and not a signal: use its member signal',
  'extend expiration': `${NO_DURATION}, and its member signal fires then`,
};

export const HANDLE_MEMBERS = habits({ ...HELD, unlock: 'call release()' });

export const GRANTED_LOCK_MEMBERS = habits({
  ...HELD,
  'release unlock': 'a lock is released when the callback of request() has settled',
  resources: 'read its name',
});
