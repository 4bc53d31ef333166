/** All metrics of the client and the recipes. `metrics.ts` computes them. */

export interface Metric {
  /** In OpenTelemetry's style. Prometheus gets underscores, and the suffixes `_seconds` and `_total`. */
  readonly name: string;
  readonly help: string;
  readonly labels: readonly string[];
  readonly unit?: 's';
  /**
   * How the values of several processes combine, as in a Node cluster. `sum` is for what each process counts for itself.
   * `max` is for ages, flags, and what all processes see alike. With `min`, an idle process would hide a stuck one.
   */
  readonly aggregation: 'sum' | 'max';
}

export const METRICS = {
  requests: {
    name: 'zookeeper.client.request.duration',
    help: 'Time from a request to its result.',
    labels: ['operation', 'code'],
    unit: 's',
    aggregation: 'sum',
  },
  stateChanges: {
    name: 'zookeeper.client.state_changes',
    help: 'Connection states entered.',
    labels: ['state'],
    aggregation: 'sum',
  },
  failedAttempts: {
    name: 'zookeeper.client.failed_attempts',
    help: 'Attempts that got no answer.',
    labels: [],
    aggregation: 'sum',
  },
  disconnected: {
    name: 'zookeeper.client.disconnected',
    help: 'Started clients without a connection.',
    labels: [],
    aggregation: 'sum',
  },
  waits: {
    name: 'zookeeper.acquire.duration',
    help: 'Time waited for a lock or a leadership.',
    labels: ['kind', 'path', 'outcome'],
    unit: 's',
    aggregation: 'sum',
  },
  grants: {
    name: 'zookeeper.ownership.duration',
    help: 'Time that a lock or a leadership was held.',
    labels: ['kind', 'path'],
    unit: 's',
    aggregation: 'sum',
  },
  ownershipChanges: {
    name: 'zookeeper.ownership.changes',
    help: 'Locks and leaderships won, lost and released.',
    labels: ['kind', 'path', 'event'],
    aggregation: 'sum',
  },
  lockHeld: {
    name: 'zookeeper.lock.held',
    help: 'Age of the oldest grant that is still held.',
    labels: ['path'],
    unit: 's',
    aggregation: 'max',
  },
  lockWaiting: {
    name: 'zookeeper.lock.waiting',
    help: 'Age of the oldest wait that goes on.',
    labels: ['path'],
    unit: 's',
    aggregation: 'max',
  },
  leading: {
    name: 'zookeeper.election.leading',
    help: '1 if this process leads, 0 if it only takes part.',
    labels: ['path'],
    aggregation: 'max',
  },
  queueItems: {
    name: 'zookeeper.queue.item.duration',
    help: 'Time that a consumer worked on an item.',
    labels: ['path', 'outcome'],
    unit: 's',
    aggregation: 'sum',
  },
  queueDepth: {
    name: 'zookeeper.queue.depth',
    help: 'Items that wait in a queue.',
    labels: ['path'],
    aggregation: 'max',
  },
  oldestItem: {
    name: 'zookeeper.queue.oldest_item',
    help: 'Age of the oldest item that waits.',
    labels: ['path'],
    unit: 's',
    aggregation: 'max',
  },
  queueJobs: {
    name: 'zookeeper.queue.jobs',
    help: 'Jobs that are failed, delayed or dependent.',
    labels: ['path', 'state'],
    aggregation: 'max',
  },
  shardKeys: {
    name: 'zookeeper.shards.keys',
    help: 'Keys that this process owns, or should own and does not.',
    labels: ['path', 'state'],
    aggregation: 'sum',
  },
  shardRuns: {
    name: 'zookeeper.shards.runs',
    help: 'Runs of the work for a key that have ended.',
    labels: ['path', 'outcome'],
    aggregation: 'sum',
  },
} as const satisfies Record<string, Metric>;

export const BUCKETS_SECONDS = [0.001, 0.005, 0.01, 0.05, 0.1, 0.5, 1, 5, 10, 60, 300];
