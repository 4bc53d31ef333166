/** What a call of many transactions has done so far, so that its error can say it. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { isOutage, isSessionOver } from 'zookeeper-client-ts/internal';
import { pauseWhileOpen } from '../../waiting/pause.ts';
import type { Change } from '../transaction/change.ts';

/** A call that was given up waits so long for the reply to its last transaction. */
const REPLY_WAIT_MS = 500;

export class BulkProgress {
  /** How many changes have applied. */
  count = 0;
  /** The changes that were sent, and have got no reply. */
  readonly #sent = new Set<object>();
  #onReplies: (() => void) | undefined;

  /** How many changes may have applied beside those. */
  get uncertain(): number {
    return this.#sent.size;
  }

  /** A change whose result is `false` has done nothing. */
  async follow<Result>(change: Change<Result>, commit: (change: Change<Result>) => Promise<Result>): Promise<Result> {
    const onReply = () => this.#sent.delete(change) && this.#sent.size === 0 && this.#onReplies?.();
    try {
      const result = await commit({ ...change, onSent: () => this.#sent.add(change) });
      if (result !== false) this.count++;
      onReply();
      return result;
    } catch (error) {
      if (isOutage(error) || isSessionOver(error)) this.#onReplies?.();
      else onReply();
      throw error;
    }
  }

  /** Call it when the call has stopped, and nothing more is sent. */
  async waitForReply(client: CuratorFramework): Promise<void> {
    if (this.#sent.size === 0 || !client.connected) return;
    const replied = new AbortController();
    this.#onReplies = () => replied.abort();
    await pauseWhileOpen(client, REPLY_WAIT_MS, replied.signal);
  }
}
