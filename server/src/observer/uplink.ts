import { OpCode } from 'zookeeper-protocol-ts';
import { Fifo } from '../fifo.ts';
import { type LinkId, type Output, send } from '../zab/contract.ts';
import type { QuorumMessage } from '../zab/messages.ts';

/** Carries the requests, pings and session checks of a follower's observers over that follower's link to the leader. */
export interface Uplink {
  /** The observer is synchronized. @param info its first message */
  attach(observer: LinkId, info: QuorumMessage): Output[];
  detach(observer: LinkId): Output[];
  fromObserver(observer: LinkId, message: QuorumMessage): Output[];
  /** The follower has sent a message for its own clients. */
  onOwnMessage(message: QuorumMessage): void;
  /** @returns undefined if the message is for the follower itself */
  fromLeader(message: QuorumMessage): Output[] | undefined;
  /** The follower answers a ping of the leader. */
  onPing(ping: QuorumMessage): Output[];
}

/**
 * For our leader: each observer has a channel of its own. The leader treats a channel like a connection, so leases, the
 * session secret and the check for moved sessions work as for an observer that dials the leader.
 */
export class RelayUplink implements Uplink {
  readonly #leader: LinkId;
  readonly #attached = new Set<LinkId>();

  constructor(leader: LinkId) {
    this.#leader = leader;
  }

  attach(observer: LinkId, info: QuorumMessage): Output[] {
    this.#attached.add(observer);
    return this.fromObserver(observer, info);
  }

  detach(observer: LinkId): Output[] {
    return this.#attached.delete(observer) ? this.fromObserver(observer, undefined) : [];
  }

  fromObserver(observer: LinkId, message: QuorumMessage | undefined): Output[] {
    // A RELAY packet holds one packet.
    const parts =
      message?.kind === 'request' ? message.requests.map((one) => ({ ...message, requests: [one] })) : [message];
    return parts.map((part) => send(this.#leader, { kind: 'relay', channel: observer, message: part }));
  }

  onOwnMessage(): void {
    // Answers for observers name their channel, so all others are the follower's.
  }

  fromLeader(relay: QuorumMessage): Output[] | undefined {
    if (relay.kind !== 'relay') return undefined;
    const link = relay.channel as LinkId; // the leader echoes what `fromObserver` has sent
    if (!this.#attached.has(link)) return [];
    return [relay.message ? send(link, relay.message) : { kind: 'close', link, reason: 'the leader has dropped it' }];
  }

  onPing(): Output[] {
    return [];
  }
}

/**
 * For an Apache ZooKeeper leader, which takes the observers' clients for the follower's own. It answers syncs in order,
 * and session checks too. The order therefore shows whom each answer is for.
 */
export class SharedUplink implements Uplink {
  readonly #leader: LinkId;
  readonly #attached = new Set<LinkId>();
  /** The senders that wait for each kind of answer, oldest first. */
  readonly #waiting = { synced: new Fifo<LinkId | 'self'>(), revalidated: new Fifo<LinkId | 'self'>() };

  constructor(leader: LinkId) {
    this.#leader = leader;
  }

  attach(observer: LinkId): Output[] {
    this.#attached.add(observer);
    return [];
  }

  detach(observer: LinkId): Output[] {
    this.#attached.delete(observer);
    return [];
  }

  fromObserver(observer: LinkId, message: QuorumMessage): Output[] {
    // The leader would count an observer's ack as this follower's.
    if (message.kind === 'ack' || message.kind === 'secret') return [];
    this.#expectAnswer(observer, message);
    return [send(this.#leader, message)];
  }

  onOwnMessage(message: QuorumMessage): void {
    this.#expectAnswer('self', message);
  }

  fromLeader(message: QuorumMessage): Output[] | undefined {
    if (message.kind !== 'synced' && message.kind !== 'revalidated') return undefined;
    const sender = this.#waiting[message.kind].shift() ?? 'self';
    return sender === 'self' ? undefined : [send(sender, message)];
  }

  onPing(ping: QuorumMessage): Output[] {
    return [...this.#attached].map((observer) => send(observer, ping));
  }

  #expectAnswer(sender: LinkId | 'self', message: QuorumMessage): void {
    if (message.kind === 'revalidate') this.#waiting.revalidated.push(sender);
    if (message.kind !== 'request') return;
    for (const { type } of message.requests) if (type === OpCode.sync) this.#waiting.synced.push(sender);
  }
}
