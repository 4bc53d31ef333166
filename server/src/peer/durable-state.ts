import type { Epoch, Zxid } from 'zookeeper-protocol-ts';
import type { Ensemble } from '../ensemble.ts';
import type { Membership } from '../membership.ts';
import type { EpochKind } from '../zab/contract.ts';
import type { History } from '../zab/history.ts';
import type { Epochs } from '../zab/leader.ts';

/** What a server has on its disk, and what is still on its way there. It outlives each role. */
export class DurableState {
  readonly #membership: Membership;
  readonly #history: History;
  #epochs: Epochs;
  /** Outstanding epoch writes and history changes. */
  #writes = 0;
  /** The last committed list that is durable. */
  #saved: Ensemble | undefined;
  /**
   * A log sync that waits until the committed list is durable. So a write after a change proves that a quorum has
   * stored the new list, and will never need the old members again.
   */
  #heldSync: Zxid | undefined;

  constructor(membership: Membership, history: History, epochs: Epochs) {
    this.#membership = membership;
    this.#history = history;
    this.#epochs = epochs;
    this.#saved = membership.isDynamic ? undefined : membership.committed;
  }

  get epochs(): Epochs {
    return this.#epochs;
  }

  /** Whether a vote would name something that a crash can take back. */
  get isBehind(): boolean {
    if (!this.#isListSaved) return true;
    return this.#writes > 0 || this.#history.lastSynced < this.#history.lastLogged;
  }

  get #isListSaved(): boolean {
    return this.#saved === this.#membership.committed;
  }

  onWriteBegun(): void {
    this.#writes++;
  }

  onWriteEnded(): void {
    this.#writes--;
  }

  onEpochSaved(which: EpochKind, epoch: Epoch): void {
    this.#epochs = { ...this.#epochs, [which]: epoch };
    this.onWriteEnded();
  }

  /** @returns the sync that has waited for a list */
  onListSaved(committed: Ensemble): Zxid | undefined {
    this.#saved = committed;
    return this.#heldSync;
  }

  /** @returns false if the sync must wait for the list */
  onSynced(zxid: Zxid): boolean {
    this.#heldSync = this.#isListSaved ? undefined : zxid;
    if (this.#heldSync !== undefined) return false;
    this.#history.onSynced(zxid);
    return true;
  }
}
