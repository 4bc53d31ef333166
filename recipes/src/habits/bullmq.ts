/**
 * What a user of BullMQ 5 or 6, or of `@nestjs/bullmq`, writes out of habit, and what to write here. A name that has
 * the same meaning here has no row.
 */
import { habits } from 'zookeeper-client-ts/internal';

const NO_NAMES = 'jobs have no names: put the name into the data, or use a queue for each name';
const NO_FLOWS = 'there are no flows: a job adds the next ones with job.followUp(queue, data)';
const NO_LOGS = 'jobs have no logs: use your logger, or job.progress(value)';
const NO_RENEWAL = 'a job is held for as long as the session lives, so nothing is renewed';
const REPEAT = 'call queue.setSchedule(name, { cron, timeZone }, data), or the same with { everyMs }';
const ALL_LIMITS = 'in one call with all other limits, because each call replaces them';
const RATE = `call queue.configure({ rate: { max, perMs, burst } }), ${ALL_LIMITS}`;
const CONCURRENCY = `call queue.configure({ concurrency }), ${ALL_LIMITS}`;
const METRICS = "call collectMetrics() of 'curator-ts/prom-client' or 'curator-ts/opentelemetry'";
const TRACES = "call collectSpans() of 'curator-ts/opentelemetry', and wrap the serializer in withTrace()";
const JOIN = "pass { id, ifKnown: 'join' } to add(), or ifKnown: 'replace' to keep the latest data";
const REPLACE = "call queue.add(data, { id, ifKnown: 'replace' }) with the new data and options";
const READY = 'a queue needs no start: its calls wait for the connection';
const PER_JOB = 'pass it to work(), or to each add()';

const KEEPING = {
  removeOnComplete: 'pass keepDone: { count, ageMs } to new JobQueue(); { count: 0 } keeps none',
  removeOnFail: 'pass keepFailed: { count, ageMs } to new JobQueue(); { count: 0 } keeps none',
};

const BACKOFF = { backoff: 'write retryPauseMs: a number doubles each time, and a list such as [5000] stays fixed' };

const QUEUE_OR_WORKER = {
  ...KEEPING,
  ...BACKOFF,
  'connection redis sharedConnection blockingConnection configKey':
    'the client of connect() is the connection, and the first argument of new JobQueue()',
  'skipVersionCheck skipWaitingForReady skipMetasUpdate forceDisconnectOnShutdown streams':
    'only Redis needs it, so leave it out',
  prefix: "put it into the queue's path, or pass namespace to connect()",
  limiter: RATE,
  telemetry: TRACES,
  'metrics jobsAddedMetricAttributes': METRICS,
  settings: 'for your own pauses, pass a function as retryPauseMs to work(); schedules take only cron or everyMs',
};

export const QUEUE_HABITS = habits({
  ...QUEUE_OR_WORKER,
  name: 'the path names a queue',
  defaultJobOptions: 'pass attempts and retryPauseMs to work(), and keepDone and keepFailed to new JobQueue()',
  'attempts retryPauseMs jitter': PER_JOB,
  concurrency: `pass it to work(), or for all workers together ${CONCURRENCY}`,
  processors: 'call queue.work(handler)',
});

export const WORK_HABITS = habits(
  {
    ...QUEUE_OR_WORKER,
    name: 'workers have no names: getJob() shows the host and process of each as worker',
    autorun: 'a worker starts when you call work(), so call it later',
    'lockDuration lockRenewTime skipLockRenewal': `${NO_RENEWAL}; timeoutMs limits an attempt`,
    'stalledInterval skipStalledCheck':
      "a dead worker's jobs run again when its session ends: pass sessionTimeoutMs to connect()",
    maxStalledCount: 'write maxCrashes, which also counts the last crash: add 1',
    maxStartedAttempts: 'write attempts for failures, and maxCrashes for crashes',
    'drainDelay runRetryDelay maximumRateLimitDelay': 'workers are notified and do not poll, so leave it out',
    'useWorkerThreads workerThreadsOptions workerForkOptions':
      'there is no sandbox: let the handler await a pool of threads',
    'keepDone keepFailed': 'pass it to new JobQueue()',
  },
  'write work(handler, { concurrency })',
);

export const KEEP_HABITS = habits(
  { age: 'write ageMs, in ms and not in seconds', limit: 'workers remove old jobs in batches, so leave it out' },
  'write { count, ageMs }; { count: 0 } keeps none',
);

const JOB = {
  ...KEEPING,
  ...BACKOFF,
  jobId: 'write id',
  delay: 'write delayMs',
  timeout: 'timeLimitMs limits an attempt, and timeoutMs of add() only that call',
  'deduplication debounce': JOIN,
  'repeat repeatJobKey prevMillis': REPEAT,
  lifo: 'jobs of one priority run oldest first: pass a lower priority, such as -1, to go ahead',
  group: `write key: its jobs run in order. To limit them, call queue.configure({ perKey }), ${ALL_LIMITS}`,
  'parent failParentOnFailure continueParentOnFailure ignoreDependencyOnFailure removeDependencyOnFailure': NO_FLOWS,
  timestamp: "the servers' clock sets addedAt: put your own time into the data",
  keepLogs: NO_LOGS,
  stackTraceLimit: 'a job keeps only its last error, so leave it out',
  sizeLimit: 'a job holds 1,000,000 bytes: check a lower limit in your serializer',
  telemetry: TRACES,
};

export const ADD_USAGE = `write add(data, { id, delayMs }). Unlike in BullMQ, ${NO_NAMES}`;

export const JOB_HABITS = habits(JOB, ADD_USAGE);

export const BULK_HABITS = habits({
  ...JOB,
  name: NO_NAMES,
  opts: 'write the options beside the data: { data, id, delayMs }',
});

/** The jobs of a stored schedule have neither ids nor delays. */
export const TICK_HABITS = habits({
  ...KEEPING,
  ...BACKOFF,
  name: NO_NAMES,
  opts: 'write the options themselves, such as { attempts, priority }',
});

export const PAGE_HABITS = habits(
  {
    start: 'write offset',
    end: 'write limit, which is a number of entries',
    asc: 'the order is fixed: reverse the page yourself',
  },
  'write { offset, limit }',
);

export const EDIT_ALL_HABITS = habits({
  grace: 'write olderThanMs',
  timestamp: 'write olderThanMs, which is an age and not a time',
  'count limit': 'it takes all jobs of the state: where and olderThanMs select some',
  'key id ids name filter': 'write where: (job) => job.key === key, or another test of the job',
  state: 'the state is the first argument',
});

const WATCH = 'queue.watchJob(id) follows one job, and queue.counts() counts them';

export const EVENT_HABITS = habits({
  completed: 'listen for done',
  'retries-exhausted': 'listen for failed, which fires after the last attempt; retrying fires after the others',
  active: 'a job starts when your handler is called, so act there',
  progress: 'queue.watchJob(id) yields the progress of a job',
  'stalled lockRenewalFailed locksRenewed':
    'job.signal fires when a worker loses its job, and getJob() counts its crashes',
  'waiting delayed added drained': WATCH,
  'duplicated deduplicated debounced': "add() resolves with the outcome 'ignored'",
  'removed cleaned': 'remove() and removeAll() resolve when the jobs are gone',
  'paused resumed': 'queue.isPaused() says whether the queue is paused',
  'closing closed': 'await queue.close()',
  'ready ioredis:close': "listen for the client's event state",
  'waiting-children': NO_FLOWS,
});

/** Their states, with ours. */
export const STATE_HABITS: ReadonlyMap<string, string> = new Map([
  ['completed', 'done'],
  ['active', 'running'],
  ['wait', 'waiting'],
  ['paused', 'waiting'],
  ['prioritized', 'waiting'],
]);

export const QUEUE_MEMBERS = habits({
  removeAllListeners: 'call queue.off(name, listener) for each',
  'process getNextJob': 'call queue.work(handler), or loop over queue.consume()',
  waitUntilReady: READY,
  disconnect: 'call queue.close(), and then client.close()',
  'getJobCounts getJobCountByTypes count getCompletedCount getFailedCount getDelayedCount getActiveCount':
    'call queue.counts(), which has waiting, delayed, running, failed and done',
  'getWaitingCount getPrioritizedCount getCountsPerPriority': 'call queue.counts(): waiting counts all priorities',
  'getWaiting getPrioritized': "call queue.getJobs('waiting', { offset, limit })",
  getActive: "call queue.getJobs('running', { offset, limit })",
  getDelayed: "call queue.getJobs('delayed', { offset, limit })",
  getCompleted: "call queue.getJobs('done', { offset, limit })",
  getFailed: "call queue.getJobs('failed', { offset, limit })",
  getRanges: 'call queue.getJobs(state, { offset, limit })',
  getJobState: 'call queue.getJob(id), and read its state',
  clean: "call queue.removeAll('done', { olderThanMs }), or the same for another state",
  'drain empty': "call queue.removeAll('waiting'), and queue.removeAll('delayed')",
  defaultJobOptions: 'pass attempts and retryPauseMs to work()',
  obliterate: 'call queue.destroy()',
  retryJobs: "call queue.retryAll('failed')",
  promoteJobs: "call queue.promote(id) for each job of queue.getJobs('delayed')",
  'cancelJob cancelAllJobs': 'call queue.cancel(id)',
  upsertJobScheduler: REPEAT,
  'removeJobScheduler removeRepeatable removeRepeatableByKey': 'call queue.removeSchedule(name)',
  'getJobScheduler getJobSchedulers getJobSchedulersCount getRepeatableJobs': 'call queue.getSchedules()',
  setGlobalConcurrency: CONCURRENCY,
  setGlobalRateLimit: RATE,
  'removeGlobalConcurrency removeGlobalRateLimit': 'call queue.configure(limits) without that limit',
  'getGlobalConcurrency getGlobalRateLimit getRateLimitTtl isMaxed': 'queue.getLimits() gives the limits',
  'rateLimit removeRateLimitKey': 'call queue.pause() and queue.resume(), or throw job.snooze(ms) for one job',
  'getDeduplicationJobId getDebounceJobId removeDeduplicationKey removeDebounceKey': JOIN,
  updateJobProgress: 'call job.progress(value) in the handler',
  'addJobLog getJobLogs': NO_LOGS,
  getWorkersCount: 'count what queue.getWorkers() gives',
  'getMetrics exportPrometheusMetrics recordJobCountsMetric': METRICS,
  'getWaitingChildren getWaitingChildrenCount getDependencies': NO_FLOWS,
  'trimEvents removeOrphanedJobs': 'workers clean and repair the queue, so leave it out',
});

/** Of the function that `work` returns. */
export const WORKER_MEMBERS = habits({
  'on once off addListener removeListener removeAllListeners':
    'the queue has the events: call queue.on(name, listener)',
  disconnect: 'call close()',
  'run waitUntilReady isRunning': 'a worker runs from the call of work() until close()',
  'pause resume isPaused': 'call it on the queue, for all workers; or stop this one, and call work() again',
  'cancelJob cancelAllJobs': 'call queue.cancel(id)',
  rateLimit: 'throw job.snooze(ms), or call queue.pause()',
  getNextJob: 'loop over queue.consume()',
  concurrency: `pass it to work(), or ${CONCURRENCY}`,
});

const stored = (field: string): string => `call queue.getJob(job.id), and read its ${field}`;

const ANY_JOB = {
  name: NO_NAMES,
  'opts delay priority': stored('priority or dueAt; it has no other options'),
  queueName: 'read queue.path',
  'getState isCompleted isFailed isDelayed isActive isWaiting': stored('state'),
  timestamp: stored('addedAt'),
  processedOn: stored('startedAt'),
  finishedOn: stored('finishedAt'),
  'failedReason stacktrace': stored('error'),
  stalledCounter: stored('crashes'),
  'waitUntilFinished finished returnvalue': 'await queue.result(job.id), or result() of what add() resolves to',
  remove: 'call queue.remove(job.id), or queue.cancel(job.id) if it runs',
  retry: 'call queue.retry(job.id)',
  promote: 'call queue.promote(job.id)',
  'log clearLogs': NO_LOGS,
  updateProgress: 'call job.progress(value) in the handler',
  'getChildrenValues getDependencies getDependenciesCount moveToWaitingChildren isWaitingChildren': NO_FLOWS,
  'getIgnoredChildrenFailures getFailedChildrenValues removeChildDependency removeUnprocessedChildren': NO_FLOWS,
};

export const ADDED_JOB_MEMBERS = habits({
  ...ANY_JOB,
  'updateData changeDelay changePriority': REPLACE,
  data: stored('data'),
  'attemptsMade attemptsStarted': stored('attempts'),
});

export const RUNNING_JOB_MEMBERS = habits({
  ...ANY_JOB,
  attemptsMade: 'read job.attempt, which counts from 1 and not from 0',
  attemptsStarted: 'read job.attempt',
  updateData: 'await job.update(data)',
  changePriority: 'a running job keeps its priority: pass another to job.followUp(queue, data, { priority })',
  'moveToDelayed moveToWait changeDelay': 'throw job.snooze(ms), which takes a pause and not a time',
  moveToCompleted: 'return the result; in a loop over consume(), call job.complete(result)',
  moveToFailed: 'throw the error; in a loop over consume(), call job.fail(error)',
  discard: 'throw an UnrecoverableError',
  extendLock: NO_RENEWAL,
  repeatJobKey: 'read job.schedule',
});
