import { toHex, type Zxid } from 'zookeeper-protocol-ts';
import type { Membership } from '../membership.ts';
import type { Input, Output } from '../peer/contract.ts';
import type { ReceivedSnapshot } from '../storage/history-change.ts';
import type { LinkId } from '../zab/contract.ts';
import type { OwnTree } from './guard/own-tree.ts';
import type { HistoryFeed, Slices } from './history-feed.ts';
import { listsIn } from './membership/ensemble-text.ts';
import type { PeerLinks } from './peer-links.ts';
import type { QuorumStream } from './quorum-stream.ts';
import type { StoredHistory } from './stored-history.ts';

export interface HistoryTransferOptions {
  readonly history: StoredHistory;
  readonly links: PeerLinks;
  readonly membership: Membership;
  readonly tree: Pick<OwnTree, 'keepsFiles' | 'onLoaded' | 'onSnapshotInstalled'> | undefined;
  readonly step: (input: Input) => void;
}

/** Limit for received snapshot bytes that wait for the disk. */
const RECEIVED_BYTES_MAX = 4 * 1024 * 1024;

/** Moves history between the files and the links: to learners that are behind, and from a leader. */
export class HistoryTransfer {
  readonly #options: HistoryTransferOptions;
  readonly #history: StoredHistory;
  readonly #links: PeerLinks;
  /** The history feeds of learners that had to catch up. */
  readonly #feeds = new Map<LinkId, HistoryFeed>();
  #receiving: { readonly link: LinkId; readonly snapshot: ReceivedSnapshot } | undefined;

  constructor(options: HistoryTransferOptions) {
    this.#options = options;
    this.#history = options.history;
    this.#links = options.links;
  }

  /** The learner has taken all that it was sent. */
  onTaken(stream: QuorumStream): void {
    this.#options.step({ kind: 'heard', link: stream.link });
    this.#feeds.get(stream.link)?.later(() => stream.sendMore());
  }

  stopSending(link: LinkId): void {
    this.#feeds.get(link)?.close();
    this.#feeds.delete(link);
  }

  stopReceiving(link: LinkId): void {
    if (this.#receiving?.link !== link) return;
    this.#receiving.snapshot.abandon();
    this.#receiving = undefined;
    this.#options.step({ kind: 'snapshotLost' });
  }

  /** Pauses reading from the leader while too much data waits for the disk. */
  regulate(): void {
    const received = this.#receiving?.snapshot.queuedBytes ?? 0;
    if (this.#history.isBusy || received > RECEIVED_BYTES_MAX) this.#links.toLeader?.pause();
    else this.#links.toLeader?.resume();
  }

  // --- a learner that is behind ---------------------------------------------------------------------------------------

  feed(link: LinkId): HistoryFeed {
    let feed = this.#feeds.get(link);
    if (feed === undefined) {
      feed = this.#history.feed();
      this.#feeds.set(link, feed);
    }
    return feed;
  }

  searchLog({ link, zxid, upTo }: Extract<Output, { kind: 'searchLog' }>): void {
    if (this.#links.get(link) === undefined) return;
    this.feed(link).searchLog(zxid, upTo, (place) => this.#options.step({ kind: 'logSearched', link, place }));
  }

  sendLog({ link, after, upTo }: Extract<Output, { kind: 'sendLog' }>): void {
    const stream = this.#links.get(link);
    if (stream === undefined) return;
    this.#links.log(stream, (name) => `${name} is sent the log after zxid ${toHex(after)} up to ${toHex(upTo)}`);
    this.feed(link).log(after, upTo, (slices) => this.#sendHistory(link, slices));
  }

  sendSnapshot(link: LinkId): void {
    const stream = this.#links.get(link);
    if (stream === undefined) return;
    this.#links.log(stream, (name) => `${name} is sent a snapshot`);
    this.#sendHistory(link, this.feed(link).snapshot());
  }

  #sendHistory(link: LinkId, slices: Slices): void {
    const stream = this.#links.get(link);
    if (stream === undefined) slices.return();
    else stream.sendHistory(slices);
  }

  // --- this server's history becomes the leader's ---------------------------------------------------------------------

  #onRecovered(input: Input): void {
    this.#options.tree?.onLoaded();
    this.#options.membership.onRecovered(listsIn(this.#history.database));
    this.#options.step(input);
  }

  truncate(after: Zxid): void {
    if (!this.#history.goesBackTo(after)) {
      // Reconnect rather than lose all data. Next time the leader may send a snapshot, or have a longer history.
      this.#options.step({ kind: 'snapshotLost' });
      return this.#links.toLeader?.close(
        `the history can't be truncated to ${toHex(after)}: the stored logs do not contain that zxid`,
      );
    }
    this.#history.truncate(after, () => this.#onRecovered({ kind: 'truncated', zxid: after }));
    this.regulate();
  }

  receiveSnapshot(link: LinkId, zxid: Zxid): void {
    const snapshot = this.#history.receive(zxid, () => this.regulate());
    const stream = this.#links.get(link);
    if (snapshot === undefined || stream === undefined) {
      snapshot?.abandon();
      this.#options.step({ kind: 'snapshotLost' });
      stream?.close('storing the snapshot from the leader failed');
      return;
    }
    this.#receiving = { link, snapshot };
    stream.receiveSnapshot({
      write: (bytes) => {
        this.#options.step({ kind: 'heard', link });
        snapshot.write(bytes);
        this.regulate();
      },
      end: () => {
        this.#receiving = undefined;
        this.#options.step({ kind: 'snapshotReceived', link });
        this.#history.install(snapshot, { zxid, keepsFiles: this.#options.tree?.keepsFiles ?? false }, () => {
          this.#options.tree?.onSnapshotInstalled();
          this.#onRecovered({ kind: 'snapshotInstalled', zxid });
        });
        this.regulate();
      },
    });
  }
}
