import { ByteRange } from '../byte-range.ts';
import { ZnodePath } from '../tree/znode-path.ts';

/**
 * The server's metrics, named as in Apache ZooKeeper's `ServerMetrics`. The server updates them as it works, and only
 * admin requests read them. Updating a counter or summary needs no allocation, lookup or sorting.
 *
 * Invariant: counters and summaries only accumulate, until `srst` resets them all.
 */
export class ServerMetrics {
  readonly counters: Counters = noCounts();

  /** Gauges, as in Java: a reset leaves them alone. */
  readonly security = {
    /** Failed TLS handshakes, and peers refused after one. */
    auth_failed_count: 0,
    outstanding_tls_handshake: 0,
    /** Plain connections to a server that offers TLS. */
    non_mtls_remote_conn_count: 0,
    non_mtls_local_conn_count: 0,
  };

  readonly summaries = {
    /** From the arrival of a read to its reply, ms. */
    readlatency: new Summary({ withPercentiles: true }),
    /** From the arrival of a write to its reply, ms. */
    updatelatency: new Summary({ withPercentiles: true }),
    /** How long forcing the log to the disk took, ms. */
    fsynctime: new Summary({ withMedian: true }),
    /** How long writing a snapshot took, ms. */
    snapshottime: new Summary(),
    /** How long reading snapshot and logs at the start took, ms. */
    dbinittime: new Summary(),
    /** How long reading a snapshot took, ms. */
    startup_snap_load_time: new Summary(),
    startup_txns_loaded: new Summary(),
    /** Tokens of the connection throttle that are taken, at each connect request. */
    connection_token_deficit: new Summary(),
    /** Watches fired by one event, by event type. */
    node_created_watch_count: new Summary(),
    node_deleted_watch_count: new Summary(),
    node_changed_watch_count: new Summary(),
    node_children_watch_count: new Summary(),
    /** From the start of an election to its result, ms. */
    election_time: new Summary(),
    /** From connecting to the leader until the server serves, ms. */
    follower_sync_time: new Summary(),
    observer_sync_time: new Summary(),
    /** From the loss of a role to the next one, ms; the second only if the next one is leader. */
    unavailable_time: new Summary(),
    leader_unavailable_time: new Summary(),
    /** The age of a transaction, ms: when a follower receives it, acknowledges it, and receives its commit. */
    proposal_latency: new Summary({ withPercentiles: true }),
    proposal_ack_creation_latency: new Summary({ withPercentiles: true }),
    commit_propagation_latency: new Summary({ withPercentiles: true }),
    /** Its age when the leader has a quorum for it, and when any member applies it. */
    quorum_ack_latency: new Summary({ withPercentiles: true }),
    propagation_latency: new Summary({ withPercentiles: true }),
  } as const satisfies Readonly<Record<string, Summary>>;

  /** For Prometheus, with the label `key`. */
  readonly summarySets = {
    /** The age of a transaction when the leader receives its ack, ms, by follower. */
    ack_latency: new SummarySet(),
    /** Bytes of paths and data, by top-level znode. */
    read_per_namespace: new SummarySet(),
    write_per_namespace: new SummarySet(),
  } as const;

  reset(): void {
    Object.assign(this.counters, noCounts());
    for (const summary of Object.values(this.summaries)) summary.reset();
    for (const set of Object.values(this.summarySets)) set.byKey.clear();
  }
}

const noCounts = () => ({
  /** Bytes from clients, including length prefixes. */
  bytes_received_count: 0,
  /** Bytes of replies, including headers and length prefixes. */
  response_bytes: 0,
  /** Bytes of watch events. */
  watch_bytes: 0,
  /** Connect requests, for new and existing sessions. */
  connection_request_count: 0,
  /** Connect requests for existing sessions. */
  connection_revalidate_count: 0,
  /** Connections refused because of a limit. */
  connection_rejected: 0,
  /** Connections closed by the client or the network. */
  connection_drop_count: 0,
  sessionless_connections_expired: 0,
  /** Connections closed because too many TLS handshakes were unfinished. */
  tls_handshake_exceeded: 0,
  unsuccessful_handshake: 0,
  /** Plain connections to an AdminServer that offers HTTPS. */
  insecure_admin_count: 0,
  stale_sessions_expired: 0,
  /** Times that a request waited because too many were in process. */
  request_throttle_wait_count: 0,
  throttled_ops: 0,
  large_requests_rejected: 0,
  /** Stale requests that were executed anyway. */
  stale_requests: 0,
  /** Requests dropped because their connection closed or they waited too long. */
  stale_requests_dropped: 0,
  /** Answers whose connection had gone. */
  stale_replies: 0,
  /** Errors that stop the server. */
  unrecoverable_error_count: 0,
  /** Elections that this server has entered. */
  looking_count: 0,
  /** As leader: transactions proposed, and committed. */
  proposal_count: 0,
  commit_count: 0,
  /** As learner: proposals and commits received while serving. */
  learner_proposal_received_count: 0,
  learner_commit_received_count: 0,
  /** As leader: learners synchronized with transactions, and with a snapshot. */
  diff_count: 0,
  snap_count: 0,
  /** As leader: sessions that a learner asked about. */
  revalidate_count: 0,
});

/** Counts by name; each grows until {@link ServerMetrics.reset}. */
export type Counters = ReturnType<typeof noCounts>;

/** Count, sum, smallest and largest of what was recorded (`AvgMinMaxCounter`, `AvgMinMaxPercentileCounter`). */
export class Summary {
  readonly hasPercentiles: boolean;
  /** Undefined for a summary without percentiles. */
  readonly #histogram: Histogram | undefined;
  #count = 0;
  #sum = 0;
  #min = Number.POSITIVE_INFINITY;
  #max = Number.NEGATIVE_INFINITY;

  constructor({ withPercentiles = false, withMedian = false } = {}) {
    this.hasPercentiles = withPercentiles;
    this.#histogram = withPercentiles || withMedian ? new Histogram() : undefined;
  }

  /** @param value not negative */
  record(value: number, times = 1): void {
    this.#count += times;
    this.#sum += value * times;
    if (value < this.#min) this.#min = value;
    if (value > this.#max) this.#max = value;
    this.#histogram?.record(value, times);
  }

  get count(): number {
    return this.#count;
  }

  get sum(): number {
    return Math.floor(this.#sum);
  }

  /** Rounded down to an integer, as in Apache ZooKeeper; 0 if nothing was recorded. */
  get min(): number {
    return this.#count === 0 ? 0 : Math.floor(this.#min);
  }

  get max(): number {
    return this.#count === 0 ? 0 : Math.floor(this.#max);
  }

  /** With four decimals. */
  get average(): number {
    return this.#count === 0 ? 0 : Math.round((this.#sum / this.#count) * 10_000) / 10_000;
  }

  get hasMedian(): boolean {
    return this.#histogram !== undefined;
  }

  /**
   * The value that a share of the recorded ones doesn't exceed; 0 if nothing was recorded. @param share 0.99, for
   * example
   */
  percentile(share: number): number {
    return this.#histogram?.percentile(share) ?? 0;
  }

  reset(): void {
    this.#count = 0;
    this.#sum = 0;
    this.#min = Number.POSITIVE_INFINITY;
    this.#max = Number.NEGATIVE_INFINITY;
    this.#histogram?.reset();
  }
}

/**
 * One summary for each key. Clients choose some keys, so their number and length are limited: others are not counted.
 */
export class SummarySet {
  readonly byKey = new Map<string, Summary>();

  /** Recent keys by the hash of their bytes, so that a path needs no string. */
  readonly #namespaces = new Array<{ readonly key: string; readonly bytes: ByteRange } | undefined>(NAMESPACES_CACHED);
  readonly #name = new ZnodePath();

  record(key: string, value: number): void {
    if (key.length > KEY_LENGTH_MAX) return;
    let summary = this.byKey.get(key);
    if (summary === undefined && this.byKey.size < KEYS_MAX) {
      summary = new Summary();
      this.byKey.set(key, summary);
    }
    summary?.record(value);
  }

  /** Records the bytes and the length of the path, with the first component of the path as the key. */
  recordAt(path: ZnodePath, bytes: number): void {
    if (path.isRoot) return;
    const name = path.firstName(this.#name.range);
    // A UTF-16 unit has at most three bytes.
    if (name.length > 3 * KEY_LENGTH_MAX) return;
    const slot = this.#name.scan().hash & (NAMESPACES_CACHED - 1);
    let namespace = this.#namespaces[slot];
    if (!namespace?.bytes.equals(name)) {
      const key = name.toString();
      namespace = this.#namespaces[slot] = { key, bytes: ByteRange.of(key) };
    }
    this.record(namespace.key, path.units + bytes);
  }
}

/** Ten times {@link KEYS_MAX}, so that few keys share a slot. */
const NAMESPACES_CACHED = 1024;
const KEYS_MAX = 100;
const KEY_LENGTH_MAX = 200;

/** Values below this have a bucket each. */
const EXACT_BELOW = 64;
/** Larger values get this many buckets per power of two, so a percentile is at most a sixteenth too low. */
const PARTS = 16;
const EXACT_BITS = Math.log2(EXACT_BELOW);
const PARTS_BITS = Math.log2(PARTS);
const BUCKETS = EXACT_BELOW + (31 - EXACT_BITS) * PARTS;

/** Counts all values by size. Apache ZooKeeper keeps a random sample of 4096 instead. */
class Histogram {
  readonly #counts = new Uint32Array(BUCKETS);

  record(value: number, times: number): void {
    const bucket = bucketOf(Math.min(value, 0x7fff_ffff) | 0);
    this.#counts[bucket] = (this.#counts[bucket] ?? 0) + times;
  }

  percentile(share: number): number {
    let total = 0;
    for (const count of this.#counts) total += count;
    let left = Math.ceil(total * share);
    if (left === 0) return 0;
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      left -= this.#counts[bucket] ?? 0;
      if (left <= 0) return lowestOf(bucket);
    }
    return 0;
  }

  reset(): void {
    this.#counts.fill(0);
  }
}

function bucketOf(value: number): number {
  if (value < EXACT_BELOW) return value;
  const power = 31 - Math.clz32(value);
  const part = (value >>> (power - PARTS_BITS)) & (PARTS - 1);
  return EXACT_BELOW + (power - EXACT_BITS) * PARTS + part;
}

function lowestOf(bucket: number): number {
  if (bucket < EXACT_BELOW) return bucket;
  const power = Math.floor((bucket - EXACT_BELOW) / PARTS) + EXACT_BITS;
  return 2 ** power + ((bucket - EXACT_BELOW) % PARTS) * 2 ** (power - PARTS_BITS);
}
