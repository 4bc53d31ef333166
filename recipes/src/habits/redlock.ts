/** What a user of redlock 4 or 5 writes out of habit, and what to write here. */
import { habits } from 'zookeeper-client-ts/internal';

const NO_DURATION =
  'a lock has no duration: it is held until it is released or its session ends. A call with maxHoldMs gets its signal after that time';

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
