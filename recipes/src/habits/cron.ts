/**
 * What a user of node-cron, of `cron` and `@nestjs/schedule`, or of BullMQ's job schedulers writes out of habit, and
 * what to write here.
 */
import { habits } from 'zookeeper-client-ts/internal';

const TIMING = {
  'pattern cronTime expression': 'write cron',
  every: 'write everyMs',
  'tz timezone': 'write timeZone',
  'utcOffset utc': "write timeZone, with a name such as 'Asia/Tokyo'; the default is UTC",
  'startDate endDate limit maxExecutions': 'a schedule has no first or last date: start and end it yourself',
  offset: 'periods count from midnight UTC: write cron for other times',
};

export const TIMING_HABITS = habits(
  {
    ...TIMING,
    immediately: 'call queue.add(data) too',
    'key jobId': 'the name of a schedule is the first argument, and makes the ids of its jobs',
  },
  "write { cron: '0 3 * * *' } or { everyMs: 60_000 }",
);

export const SCHEDULE_USAGE = "write schedule(client, '/report', { cron: '0 3 * * *', timeZone: 'UTC' }, work)";

export const SCHEDULE_HABITS = habits(
  {
    ...TIMING,
    name: 'the path names a schedule',
    onTick: 'the work is the fourth argument',
    'noOverlap waitForCompletion': 'a run always ends before the next begins, so leave it out',
    'distributed runCoordinator distributedLease': 'each tick always runs in one instance, so leave it out',
    'scheduled start disabled':
      'a schedule starts when you call schedule(), so call it later; pause() stops all instances',
    'runOnInit immediately': 'call runNow() on what schedule() returns',
    'recoverMissedExecutions missedExecutionTolerance suppressMissedWarning threshold':
      "write catchUp: 'once', 'skip' or 'all'",
    executeTimeout: 'write timeoutMs',
    startTimeout: 'the work runs in this process, so leave it out',
    'maxRandomDelay initialDelay': 'ticks have no delay: wait in the work',
    'errorHandler logger': "listen for the client's event error, or pass logger to connect()",
    onComplete: 'await close() of what schedule() returns',
    context: 'bind the work to its context',
    'unref unrefTimeout': 'the client keeps the process alive: call client.close()',
  },
  SCHEDULE_USAGE,
);
