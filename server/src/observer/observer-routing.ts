import type { Input, Output } from '../peer/contract.ts';
import type { Millis } from '../ports.ts';
import type { QuorumPeer } from '../quorum-peer.ts';
import type { Batch } from '../zab/batch.ts';
import type { LinkId, Output as ZabOutput } from '../zab/contract.ts';
import type { SyncProgress } from '../zab/learner-sync.ts';
import type { QuorumMessage } from '../zab/messages.ts';
import { ObserverMaster, type ObserverMasterOptions } from './observer-master.ts';

export interface ObserverRoutingOptions extends Pick<ObserverMasterOptions, 'timing' | 'configuration'> {
  readonly peer: QuorumPeer;
}

/**
 * Wraps the `QuorumPeer` of a server with `observerMasterPort`. While the server follows, it runs an
 * {@link ObserverMaster} and routes the observers' traffic to it. The peer sees none of that traffic.
 */
export class ObserverRouting {
  readonly #options: ObserverRoutingOptions;
  /** The open connections of the port. */
  readonly #links = new Set<LinkId>();
  #master: ObserverMaster | undefined;

  constructor(options: ObserverRoutingOptions) {
    this.#options = options;
  }

  /** Undefined unless this server follows. */
  get observers(): Iterable<Readonly<SyncProgress>> | undefined {
    return this.#master?.observers;
  }

  /** Registers a connection that has arrived at the port. */
  add(link: LinkId): void {
    this.#links.add(link);
  }

  /** Like `QuorumPeer.toLeader`. */
  toLeader(message: QuorumMessage): Output[] {
    this.#master?.uplink.onOwnMessage(message);
    return this.#options.peer.toLeader(message);
  }

  /** Like `QuorumPeer.step`. */
  step(input: Input, now: Millis, clockMs: Millis): Output[] {
    // A master's outputs only send, close and read the history, so the peer need not see them.
    return (this.#stepMaster(input, now) ?? this.#stepPeer(input, now, clockMs)) as Output[];
  }

  /** @returns undefined if the input is for the peer */
  #stepMaster(input: Input, now: Millis): AnyOutput[] | undefined {
    if (!('link' in input) || input.kind === 'examined') return undefined;
    const master = this.#master;
    if (input.kind === 'message' && input.link === master?.leaderLink) return master.uplink.fromLeader(input.message);
    if (!this.#links.has(input.link)) return undefined;
    if (input.kind === 'linkClosed') this.#links.delete(input.link);
    return master?.step(input, now) ?? [close(input.link)];
  }

  #stepPeer(input: Input, now: Millis, clockMs: Millis): AnyOutput[] {
    const outputs: AnyOutput[] = [];
    for (const output of this.#options.peer.step(input, now, clockMs)) {
      for (const earlier of this.#before(output, input, now)) outputs.push(earlier);
      outputs.push(output);
    }
    // This comes last, because a snapshot must include the transactions that this step has delivered.
    return outputs.concat(this.#master?.startSyncs() ?? []);
  }

  /** The master's reaction to an output of the peer. */
  #before(output: Output, cause: Input, now: Millis): AnyOutput[] {
    switch (output.kind) {
      case 'deliver':
        return this.#master?.inform(toInform(output.batch, cause)) ?? [];
      case 'pong':
        return this.#master?.onPing({ kind: 'ping', zxid: output.zxid }, now) ?? [];
      case 'roleChanged': {
        const following = output.role === 'follower' ? this.#options.peer.following : undefined;
        this.#master = following && new ObserverMaster({ ...this.#options, ...following });
        return [...this.#links].map(close);
      }
      default:
        return [];
    }
  }
}

/** COMMITANDACTIVATE becomes INFORMANDACTIVATE. Apache's observers activate a member list only then. */
function toInform(batch: Batch, cause: Input): QuorumMessage {
  const commit = cause.kind === 'message' && cause.message.kind === 'commit' ? cause.message : undefined;
  return { kind: 'inform', batch, designated: commit?.zxid === batch.last ? commit.designated : undefined };
}

type AnyOutput = Output | ZabOutput;

const close = (link: LinkId): Output => ({ kind: 'close', link, reason: 'this server does not follow a leader' });
