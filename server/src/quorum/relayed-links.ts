import type { Closeable } from '../ports.ts';
import type { LinkId } from '../zab/contract.ts';
import type { QuorumMessage, RelayMessage } from '../zab/messages.ts';
import type { QuorumStream } from './quorum-stream.ts';

export interface RelayedLinksOwner {
  nextLink(): LinkId;
  onMessage(link: LinkId, message: QuorumMessage): void;
  onClosed(link: LinkId): void;
}

type Follower = Pick<QuorumStream, 'link' | 'send'>;
type Link = Follower & Closeable;

/**
 * On a leader: the links to observers behind followers. Each is a channel within the follower's connection, and ends
 * with it. `observer/uplink.ts` is the other end.
 */
export class RelayedLinks {
  readonly #owner: RelayedLinksOwner;
  readonly #links = new Map<LinkId, Link>();
  /** The channels of each follower's link. */
  readonly #channels = new Map<LinkId, Map<number, Link>>();

  constructor(owner: RelayedLinksOwner) {
    this.#owner = owner;
  }

  get(link: LinkId): Link | undefined {
    return this.#links.get(link);
  }

  /** An observer's first message opens a channel. Late messages on a closed channel are dropped. */
  onRelay(follower: Follower, { channel, message }: RelayMessage): void {
    const known = this.#channels.get(follower.link)?.get(channel);
    if (message === undefined) known?.close();
    else if (known !== undefined) this.#owner.onMessage(known.link, message);
    else if (message.kind === 'learnerInfo')
      this.#owner.onMessage(this.#open(follower, channel), { ...message, isVoter: false, isRelayed: true });
  }

  onFollowerClosed(follower: LinkId): void {
    for (const link of this.#channels.get(follower)?.values() ?? []) link.close();
    this.#channels.delete(follower);
  }

  #open(follower: Follower, channel: number): LinkId {
    const link = this.#owner.nextLink();
    const channels = this.#channels.get(follower.link) ?? new Map<number, Link>();
    const send = (message: QuorumMessage | undefined): void => follower.send({ kind: 'relay', channel, message });
    const close = (): void => {
      channels.delete(channel);
      this.#links.delete(link);
      send(undefined);
      this.#owner.onClosed(link);
    };
    const relayed = { link, send, close };
    this.#links.set(link, relayed);
    this.#channels.set(follower.link, channels.set(channel, relayed));
    return link;
  }
}
