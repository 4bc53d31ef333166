/**
 * The metrics of the client and the recipes, computed from their diagnostics channels. Each adapter supplies the
 * instruments.
 */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';
import type { GrantingRecipe, QueueDepthMessage } from '../diagnostics.ts';
import { errorTypeOf, type Subscribers, subscribeAll } from './subscriptions.ts';

export type Labels = Readonly<Record<string, string>>;

export interface Metric {
  /** In OpenTelemetry's style. Prometheus gets underscores, and the suffixes `_seconds` and `_total`. */
  readonly name: string;
  readonly help: string;
  readonly labels: readonly string[];
  readonly unit?: 's';
}

export interface Instruments {
  counter(metric: Metric): (labels: Labels, amount: number) => void;
  histogram(metric: Metric): (labels: Labels, seconds: number) => void;
  /** `read` returns all series that exist at the moment. */
  gauge(metric: Metric, read: () => Iterable<readonly [Labels, number]>): void;
}

export interface MetricsOptions {
  /**
   * Maps a recipe's path to its label, such as `/locks/user/17` to `/locks/user`. It must not throw. Default: the path.
   */
  readonly pathLabel?: ((path: string) => string) | undefined;
}

type PathLabel = (path: string) => string;

export const BUCKETS_SECONDS = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60, 300];
export const REQUEST_DURATION = 'zookeeper.client.request.duration';

/** Returns the function that stops measuring. */
export function measure(instruments: Instruments, { pathLabel = (path) => path }: MetricsOptions): () => void {
  if (typeof pathLabel !== 'function')
    throw new InvalidArgumentError('pathLabel', `a function is needed, not ${nameOfKind(pathLabel)}`);
  return subscribeAll({
    ...measureClients(instruments),
    ...measureOwnership(instruments, pathLabel),
    ...measureQueues(instruments, pathLabel),
  });
}

function measureClients({ counter, histogram, gauge }: Instruments): Subscribers {
  const requests = histogram({
    name: REQUEST_DURATION,
    unit: 's',
    labels: ['operation', 'code'],
    help: 'Time from a request to its result.',
  });
  const states = counter({
    name: 'zookeeper.client.state_changes',
    labels: ['state'],
    help: 'Connection states entered.',
  });
  const failures = counter({
    name: 'zookeeper.client.failed_attempts',
    labels: [],
    help: 'Attempts that got no answer.',
  });
  // Prometheus sees no increase in a series that starts at 1.
  for (const state of ['SUSPENDED', 'LOST']) states({ state }, 0);
  const disconnected = new Set<symbol>();
  gauge({ name: 'zookeeper.client.disconnected', labels: [], help: 'Started clients without a connection.' }, () => [
    [{}, disconnected.size],
  ]);
  return {
    'tracing:zookeeper:request:asyncEnd': ({ operation, errorCode = 'OK', error, latencyMs = 0 }) =>
      requests({ operation, code: error === undefined ? errorCode : errorTypeOf(error) }, latencyMs / 1000),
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

function measureOwnership({ counter, histogram, gauge }: Instruments, pathLabel: PathLabel): Subscribers {
  const waits = new Map<object, Ongoing>();
  const grants = new Map<string, Ongoing>();
  /** When this process last led at each path. */
  const lastLed = new Map<string, number>();
  // Separate, so that many locks can't crowd out an election.
  const labelOf = { lock: bounded(pathLabel), leadership: bounded(pathLabel) };
  const waited = histogram({
    name: 'zookeeper.acquire.duration',
    unit: 's',
    labels: ['kind', 'path', 'outcome'],
    help: 'Time waited for a lock or a leadership.',
  });
  const held = histogram({
    name: 'zookeeper.ownership.duration',
    unit: 's',
    labels: ['kind', 'path'],
    help: 'Time that a lock or a leadership was held.',
  });
  const changes = counter({
    name: 'zookeeper.ownership.changes',
    labels: ['kind', 'path', 'event'],
    help: 'Locks and leaderships won, lost and released.',
  });

  const ofKind = (all: Map<unknown, Ongoing>, kind: Ongoing['kind']) =>
    [...all.values()].filter((each) => each.kind === kind);
  const lockAges = (all: Map<unknown, Ongoing>) => () =>
    maxByPath(
      pathLabel,
      ofKind(all, 'lock').map(({ path, since }) => [path, now() - since]),
    );
  gauge(
    { name: 'zookeeper.lock.held', unit: 's', labels: ['path'], help: 'Age of the oldest grant that is still held.' },
    lockAges(grants),
  );
  gauge(
    { name: 'zookeeper.lock.waiting', unit: 's', labels: ['path'], help: 'Age of the oldest wait that goes on.' },
    lockAges(waits),
  );
  gauge(
    { name: 'zookeeper.election.leading', labels: ['path'], help: '1 if this process leads, 0 if it only takes part.' },
    () => {
      for (const [path, at] of lastLed) if (now() - at > ELECTION_KEPT_SECONDS) lastLed.delete(path);
      const following = [...ofKind(waits, 'leadership').map(({ path }) => path), ...lastLed.keys()];
      const leading = ofKind(grants, 'leadership').map(({ path }): PathValue => [path, 1]);
      return maxByPath(pathLabel, [...leading, ...following.map((path): PathValue => [path, 0])]);
    },
  );

  return {
    'zookeeper:acquire:start': (message) =>
      waits.set(message, { kind: message.kind, path: message.path, since: now() }),
    'zookeeper:acquire:end': (message) => {
      const { kind, path, outcome = 'failed' } = message;
      const wait = waits.get(message);
      waits.delete(message);
      if (wait !== undefined) waited({ kind, path: labelOf[kind](path), outcome }, now() - wait.since);
    },
    'zookeeper:ownership': ({ event, kind, path, znode, token, durationMs }) => {
      const labels = { kind, path: labelOf[kind](path) };
      const key = `${token}${znode}`;
      changes({ ...labels, event }, 1);
      if (event === 'won') return void grants.set(key, { kind, path, since: now() });
      grants.delete(key);
      held(labels, durationMs / 1000);
      if (kind === 'leadership') lastLed.set(path, now());
    },
  };
}

function measureQueues({ histogram, gauge }: Instruments, pathLabel: PathLabel): Subscribers {
  const queues = new Map<string, QueueDepthMessage>();
  const starts = new WeakMap<object, number>();
  const labelOf = bounded(pathLabel);
  const items = histogram({
    name: 'zookeeper.queue.item.duration',
    unit: 's',
    labels: ['path', 'outcome'],
    help: 'Time that a consumer worked on an item.',
  });
  const ofQueues = (toValue: (queue: QueueDepthMessage) => number) => () =>
    maxByPath(
      pathLabel,
      [...queues.values()].map((queue) => [queue.path, toValue(queue)]),
    );
  gauge(
    { name: 'zookeeper.queue.depth', labels: ['path'], help: 'Items that wait in a queue.' },
    ofQueues(({ depth = 0 }) => depth),
  );
  gauge(
    { name: 'zookeeper.queue.oldest_item', unit: 's', labels: ['path'], help: 'Age of the oldest item that waits.' },
    ofQueues(({ oldestAt }) => (oldestAt === undefined ? 0 : (Date.now() - oldestAt.getTime()) / 1000)),
  );
  return {
    'zookeeper:queue-depth': (message) => {
      if (message.depth === undefined) queues.delete(message.path);
      else queues.set(message.path, message);
    },
    'zookeeper:queue-item:start': (message) => starts.set(message, now()),
    'zookeeper:queue-item:end': (message) => {
      const since = starts.get(message);
      const outcome = message.error === undefined ? 'done' : 'failed';
      if (since !== undefined) items({ path: labelOf(message.path), outcome }, now() - since);
    },
  };
}

/** Monotonic, in seconds. */
const now = (): number => performance.now() / 1000;

/** A program with a lock for each user must not fill its own memory, or Prometheus, with series. */
const PATH_LABELS_MAX = 100;

function bounded(pathLabel: PathLabel): PathLabel {
  const labels = new Set<string>();
  return (path) => {
    const label = pathLabel(path);
    if (labels.size < PATH_LABELS_MAX) labels.add(label);
    return labels.has(label) ? label : 'other';
  };
}

type PathValue = readonly [path: string, value: number];

/** The series of a gauge: the highest value of each label. */
function maxByPath(pathLabel: PathLabel, values: readonly PathValue[]): [Labels, number][] {
  const labelOf = bounded(pathLabel);
  const highest = new Map<string, number>();
  for (const [path, value] of values) {
    const label = labelOf(path);
    highest.set(label, Math.max(value, highest.get(label) ?? 0));
  }
  return [...highest].map(([path, value]) => [{ path }, value]);
}
