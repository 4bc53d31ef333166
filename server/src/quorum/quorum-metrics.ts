import { counterOf, type ServerId, type Zxid } from 'zookeeper-protocol-ts';
import type { ServerMetrics } from '../admin/metrics.ts';
import type { Output, Role } from '../peer/contract.ts';
import type { Clock, Millis } from '../ports.ts';
import { type Batch, PACKET_HEAD_BYTES } from '../zab/batch.ts';
import type { ZabState } from '../zab/contract.ts';
import type { QuorumMessage } from '../zab/messages.ts';
import { packetsOf } from '../zab/messages.ts';

/**
 * Measures elections, synchronization and broadcast from the inputs and outputs of `QuorumPeer`, which itself counts
 * nothing. As in Apache ZooKeeper, latencies start at the time in the transaction, so those of learners include the
 * offset between the clocks.
 */
export class QuorumMetrics {
  readonly #metrics: ServerMetrics;
  readonly #clock: Pick<Clock, 'now' | 'wallTime'>;
  #role: Role | undefined;
  #electingSince: Millis | undefined;
  #electedAt: Millis = 0;
  #unavailableSince: Millis;
  /** Counter and time of this role's recent proposals. The ack of an older one is not measured. */
  readonly #counters = new Float64Array(RECENT_PROPOSALS).fill(-1);
  readonly #times = new Float64Array(RECENT_PROPOSALS);

  constructor(metrics: ServerMetrics, clock: Pick<Clock, 'now' | 'wallTime'>) {
    this.#metrics = metrics;
    this.#clock = clock;
    this.#unavailableSince = clock.now();
  }

  /** The state after a step. */
  onState(state: ZabState): void {
    if (state === 'election' && this.#electingSince === undefined) {
      this.#electingSince = this.#clock.now();
      this.#metrics.counters.looking_count++;
    } else if (state !== 'election' && this.#electingSince !== undefined) {
      this.#electedAt = this.#clock.now();
      this.#metrics.summaries.election_time.record(this.#electedAt - this.#electingSince);
      this.#electingSince = undefined;
    }
  }

  onReceived(message: QuorumMessage, from: ServerId | undefined): void {
    if (message.kind === 'revalidate') this.#metrics.counters.revalidate_count++;
    const ageMs = message.kind === 'ack' ? this.#ageOfRecent(message.zxid) : undefined;
    if (ageMs !== undefined && from !== undefined) this.#metrics.summarySets.ack_latency.record(String(from), ageMs);
  }

  onOutput(output: Output): void {
    if (output.kind === 'send') this.#onSent(output.message);
    else if (output.kind === 'roleChanged') this.#onRoleChanged(output.role);
    // Without a role, the server is catching up on old transactions.
    else if (this.#role === undefined) return;
    else if (output.kind === 'append') this.#onProposed(output.batch);
    else if (output.kind === 'deliver') this.#onCommitted(output.batch);
  }

  #onSent(message: QuorumMessage): void {
    const { counters, summaries } = this.#metrics;
    if (message.kind === 'diff' || message.kind === 'trunc') counters.diff_count++;
    if (message.kind === 'snap') counters.snap_count++;
    const ageMs = message.kind === 'ack' ? this.#ageOfRecent(message.zxid) : undefined;
    if (ageMs !== undefined) summaries.proposal_ack_creation_latency.record(ageMs, packetsOf(message));
  }

  #onRoleChanged(role: Role | undefined): void {
    const { summaries } = this.#metrics;
    const now = this.#clock.now();
    // A hand-over may have skipped the state `election`. It counts as one that took no time.
    if (role === undefined && this.#electingSince === undefined) {
      this.onState('election');
      this.onState('discovery');
    }
    if (this.#role !== undefined) this.#unavailableSince = now;
    this.#role = role;
    this.#counters.fill(-1);
    if (role !== undefined) summaries.unavailable_time.record(now - this.#unavailableSince);
    if (role === 'leader') summaries.leader_unavailable_time.record(now - this.#unavailableSince);
    if (role === 'follower') summaries.follower_sync_time.record(now - this.#electedAt);
    if (role === 'observer') summaries.observer_sync_time.record(now - this.#electedAt);
  }

  #onProposed(batch: Batch): void {
    const { counters, summaries } = this.#metrics;
    const [first, time] = [counterOf(batch.first), timeOf(batch)];
    for (let counter = first; counter < first + batch.count; counter++) {
      this.#counters[counter % RECENT_PROPOSALS] = counter;
      this.#times[counter % RECENT_PROPOSALS] = time;
    }
    if (this.#role === 'leader') counters.proposal_count += batch.count;
    if (this.#role !== 'follower') return;
    counters.learner_proposal_received_count += batch.count;
    summaries.proposal_latency.record(this.#since(time), batch.count);
  }

  #onCommitted(batch: Batch): void {
    const { counters, summaries } = this.#metrics;
    const ageMs = this.#since(timeOf(batch));
    summaries.propagation_latency.record(ageMs, batch.count);
    if (this.#role === 'leader') {
      counters.commit_count += batch.count;
      summaries.quorum_ack_latency.record(ageMs, batch.count);
    } else {
      counters.learner_commit_received_count += batch.count;
      summaries.commit_propagation_latency.record(ageMs, batch.count);
    }
  }

  #ageOfRecent(zxid: Zxid): Millis | undefined {
    const counter = counterOf(zxid);
    const slot = counter % RECENT_PROPOSALS;
    return this.#counters[slot] === counter ? this.#since(this.#times[slot] ?? 0) : undefined;
  }

  #since(wallTime: Millis): Millis {
    return Math.max(0, this.#clock.wallTime() - wallTime);
  }
}

const RECENT_PROPOSALS = 4096;

/** In a transaction's header, the time follows session, cxid and zxid. */
const TIME_OFFSET = PACKET_HEAD_BYTES + 20;

/** The time of the first transaction counts for the whole batch. */
function timeOf({ bytes }: Batch): Millis {
  let time = 0;
  for (let at = TIME_OFFSET; at < TIME_OFFSET + 8; at++) time = time * 256 + (bytes[at] ?? 0);
  return time;
}
