/**
 * What a user of BullMQ 5 or 6, or of `@nestjs/bullmq`, writes out of habit, and what to write here. A name that has
 * the same meaning here has no row.
 */
import { habits } from 'zookeeper-client-ts/internal';

const NO_NAMES = 'jobs have no names: put the name into the data, or use a queue for each name';
const FLOWS = 'add the children first, and then the parent with { after: children }: it fails if one of them does';
const NO_LOGS = 'jobs have no logs: use your logger, or job.progress(value)';
const NO_RENEWAL = 'a job is held for as long as the session lives, so nothing is renewed';
const REPEAT = 'call queue.setSchedule(name, { cron, timeZone }, data), or the same with { everyMs }';
const ALL_LIMITS = 'in one call with all other limits, because each call replaces them';
const RATE = `call queue.configure({ rate: { max, perMs, burst } }), ${ALL_LIMITS}`;
const CONCURRENCY = `call queue.configure({ concurrency }), ${ALL_LIMITS}`;
const METRICS = "call collectMetrics() of 'curator-ts/prom-client' or 'curator-ts/opentelemetry'";
const TRACES = "call collectSpans() of 'curator-ts/opentelemetry', and wrap the serializer in withTrace()";
const JOIN = "pass { id, ifKnown: 'join' } to add(), or ifKnown: 'replace' to keep the latest data";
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

const WORKER = {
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
};

const BATCHES = 'call queue.workInBatches(handler, { size, waitMs })';

export const WORK_HABITS = habits({ ...WORKER, 'batch size waitMs': BATCHES }, 'write work(handler, { concurrency })');

export const BATCH_HABITS = habits(
  {
    ...WORKER,
    batch: 'write size and waitMs themselves',
    'minSize timeout': 'a batch waits for size jobs, up to waitMs; timeoutMs limits its handler',
  },
  'write workInBatches(handler, { size, waitMs })',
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
  'parent children failParentOnFailure continueParentOnFailure ignoreDependencyOnFailure removeDependencyOnFailure':
    FLOWS,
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

const WATCH = 'queue.watchJob(id) follows one job, queue.watchQueue() the ends of all, and queue.counts() counts them';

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
  'waiting-children': 'such a job is dependent, and getJob() shows its waitsFor',
});

/** Their states, with ours. */
export const STATE_HABITS: ReadonlyMap<string, string> = new Map([
  ['completed', 'done'],
  ['active', 'running'],
  ['wait', 'waiting'],
  ['paused', 'waiting'],
  ['prioritized', 'waiting'],
  ['waiting-children', 'dependent'],
]);
