/**
 * The metrics of the client and the recipes, computed from their diagnostics channels. Each adapter supplies the
 * instruments.
 */
import { InvalidArgumentError, isZooKeeperError } from 'zookeeper-client-ts';
import { getOrCreate, nameOfKind } from 'zookeeper-client-ts/internal';
import type { GrantingRecipe, QueueDepthMessage, ShardsMessage } from './diagnostics.ts';
import { type LabelFamily, type LabelLimit, labelLimitOf } from './label-limit.ts';
import { METRICS, type Metric } from './metric-table.ts';
import { errorTypeOf, type Subscribers, subscribeAll } from './subscriptions.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Instruments {
  /** The registry or provider that gets the metrics. The limits on labels belong to it. */
  readonly destination: object;
  counter(metric: Metric): (labels: Labels, amount: number) => void;
  histogram(metric: Metric): (labels: Labels, seconds: number) => void;
  /** `read` returns all series that exist at the moment. */
  gauge(metric: Metric, read: () => Iterable<readonly [Labels, number]>): void;
}

export interface MetricsOptions {
  /**
   * Maps a recipe's path to its label, such as `/locks/user/17` to `/locks/user`. It must not throw. Default: the path.
   *
   * Locks, elections, queues and shards get 100 labels each, and further ones count as `other`. The same limit holds for each
   * `code` that comes from the reason of your own signals. The first 100 keep their places for the life of the process,
   * also after a new `collectMetrics`. Each registry, meter provider and worker of a cluster counts for itself.
   */
  readonly pathLabel?: ((path: string) => string) | undefined;
}

type PathLabel = (family: LabelFamily, path: string) => string;

/** Returns the function that stops measuring. */
export function measure(instruments: Instruments, { pathLabel = (path) => path }: MetricsOptions): () => void {
  if (typeof pathLabel !== 'function')
    throw new InvalidArgumentError('pathLabel', `a function is needed, not ${nameOfKind(pathLabel)}`);
  const limit = labelLimitOf(instruments.destination);
  const labelOf: PathLabel = (family, path) => limit(family, pathLabel(path));
  return subscribeAll({
    ...measureClients(instruments, limit),
    ...measureOwnership(instruments, labelOf),
    ...measureQueues(instruments, labelOf),
    ...measureShards(instruments, labelOf),
  });
}

function measureClients({ counter, histogram, gauge }: Instruments, limit: LabelLimit): Subscribers {
  const requests = histogram(METRICS.requests);
  const states = counter(METRICS.stateChanges);
  const failures = counter(METRICS.failedAttempts);
  // Prometheus sees no increase in a series that starts at 1.
  for (const state of ['SUSPENDED', 'LOST']) states({ state }, 0);
  const disconnected = new Set<symbol>();
  gauge(METRICS.disconnected, () => [[{}, disconnected.size]]);
  // The reason of a program's signal may have any code.
  const codeOf = (error: unknown) => (isZooKeeperError(error) ? error.code : limit('error', errorTypeOf(error)));
  return {
    'tracing:zookeeper:request:asyncEnd': ({ operation, errorCode = 'OK', error, latencyMs = 0 }) =>
      requests({ operation, code: error === undefined ? errorCode : codeOf(error) }, latencyMs / 1000),
    'zookeeper:connection-state': ({ state }) => states({ state }, 1),
    'zookeeper:retry': () => failures({}, 1),
    'zookeeper:client': ({ client, status }) => {
      if (status === 'disconnected') disconnected.add(client);
      else disconnected.delete(client);
    },
  };
}

/** A wait or a grant that has not ended. */
interface Ongoing extends Pick<GrantingRecipe, 'kind' | 'path'> {
  readonly since: number;
}

/**
 * An election stays in the metrics so long after a leadership: a failing selector pauses for up to 30 s before it waits
 * again.
 */
const ELECTION_KEPT_SECONDS = 60;

function measureOwnership({ counter, histogram, gauge }: Instruments, labelOf: PathLabel): Subscribers {
  const waits = new Map<object, Ongoing>();
  const grants = new Map<string, Ongoing>();
  /** When this process last led. By label, so that it stays small if nobody scrapes. */
  const lastLed = new Map<string, number>();
  const waited = histogram(METRICS.waits);
  const held = histogram(METRICS.grants);
  const changes = counter(METRICS.ownershipChanges);

  const valuesOf = (all: Map<unknown, Ongoing>, kind: Ongoing['kind'], toValue: (since: number) => number) =>
    [...all.values()]
      .filter((each) => each.kind === kind)
      .map(({ path, since }): LabelledValue => [labelOf(kind, path), toValue(since)]);
  const ageOf = (since: number) => now() - since;
  gauge(METRICS.lockHeld, () => maxByLabel(valuesOf(grants, 'lock', ageOf)));
  gauge(METRICS.lockWaiting, () => maxByLabel(valuesOf(waits, 'lock', ageOf)));
  gauge(METRICS.leading, () => {
    for (const [label, at] of lastLed) if (ageOf(at) > ELECTION_KEPT_SECONDS) lastLed.delete(label);
    return maxByLabel([
      ...valuesOf(grants, 'leadership', () => 1),
      ...valuesOf(waits, 'leadership', () => 0),
      ...[...lastLed.keys()].map((label): LabelledValue => [label, 0]),
    ]);
  });

  return {
    'zookeeper:acquire:start': (message) =>
      waits.set(message, { kind: message.kind, path: message.path, since: now() }),
    'zookeeper:acquire:end': (message) => {
      const { kind, path, outcome = 'failed' } = message;
      const wait = waits.get(message);
      waits.delete(message);
      if (wait !== undefined) waited({ kind, path: labelOf(kind, path), outcome }, now() - wait.since);
    },
    'zookeeper:ownership': ({ event, kind, path, znode, token, durationMs }) => {
      const labels = { kind, path: labelOf(kind, path) };
      const key = `${token}${znode}`;
      changes({ ...labels, event }, 1);
      if (event === 'won') return void grants.set(key, { kind, path, since: now() });
      grants.delete(key);
      held(labels, durationMs / 1000);
      if (kind === 'leadership') lastLed.set(labels.path, now());
    },
  };
}

/**
 * For how long a queue's last measurement counts. A process that can't measure any more would otherwise report an item
 * that grows older for ever, and win every maximum. A long queue is measured less often: 1 ms later for each item.
 */
const measurementKeptSeconds = (depth: number): number => 60 + (2 * depth) / 1000;

interface Measurement extends Pick<QueueDepthMessage, 'oldestAt' | 'jobs'> {
  readonly depth: number;
  readonly at: number;
}

/** `waiting` is the queue's depth. */
const MEASURED_JOB_STATES = ['failed', 'delayed', 'dependent'] as const;

function measureQueues({ histogram, gauge }: Instruments, labelOf: PathLabel): Subscribers {
  const queues = new Map<string, Measurement>();
  const starts = new WeakMap<object, number>();
  const items = histogram(METRICS.queueItems);
  const ofQueues = (toValue: (queue: Measurement) => number | undefined) => () =>
    maxByLabel(
      [...queues]
        .filter(([, { depth, at }]) => now() - at <= measurementKeptSeconds(depth))
        .flatMap(([path, queue]): LabelledValue[] => {
          const value = toValue(queue);
          return value === undefined ? [] : [[labelOf('queue', path), value]];
        }),
    );
  gauge(
    METRICS.queueDepth,
    ofQueues(({ depth }) => depth),
  );
  gauge(
    METRICS.oldestItem,
    ofQueues(({ oldestAt }) => (oldestAt === undefined ? 0 : (Date.now() - oldestAt.getTime()) / 1000)),
  );
  gauge(METRICS.queueJobs, () =>
    MEASURED_JOB_STATES.flatMap((state) =>
      ofQueues(({ jobs }) => jobs?.[state])().map(([labels, count]) => [{ ...labels, state }, count] as const),
    ),
  );
  return {
    'zookeeper:queue-depth': ({ path, depth, oldestAt, jobs }) => {
      if (depth === undefined) queues.delete(path);
      else queues.set(path, { depth, oldestAt, jobs, at: now() });
    },
    'zookeeper:queue-item:start': (message) => starts.set(message, now()),
    'zookeeper:queue-item:end': (message) => {
      const since = starts.get(message);
      const outcome = message.error === undefined ? 'done' : 'failed';
      if (since !== undefined) items({ path: labelOf('queue', message.path), outcome }, now() - since);
    },
  };
}

function measureShards({ counter, gauge }: Instruments, labelOf: PathLabel): Subscribers {
  const instances = new Map<symbol, ShardsMessage>();
  const runs = counter(METRICS.shardRuns);
  gauge(METRICS.shardKeys, () => {
    const sums = new Map<string, { owned: number; waiting: number }>();
    for (const { path, assigned, owned } of instances.values()) {
      const sum = getOrCreate(sums, labelOf('shards', path), () => ({ owned: 0, waiting: 0 }));
      sum.owned += owned;
      sum.waiting += Math.max(assigned - owned, 0);
    }
    return [...sums].flatMap(([path, sum]) =>
      Object.entries(sum).map(([state, count]) => [{ path, state }, count] as const),
    );
  });
  return {
    'zookeeper:shards': (message) => {
      const { instance, event, path } = message;
      if (event === 'closed') return void instances.delete(instance);
      instances.set(instance, message);
      if (event !== 'changed') runs({ path: labelOf('shards', path), outcome: event }, 1);
    },
  };
}

/** Monotonic, in seconds. */
const now = (): number => performance.now() / 1000;

type LabelledValue = readonly [label: string, value: number];

/** The series of a gauge: the highest value of each label. */
function maxByLabel(values: readonly LabelledValue[]): [Labels, number][] {
  const highest = new Map<string, number>();
  for (const [label, value] of values) highest.set(label, Math.max(value, highest.get(label) ?? 0));
  return [...highest].map(([path, value]) => [{ path }, value]);
}
