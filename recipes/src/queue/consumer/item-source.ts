/** Opens the supplies of one consumer, and keeps what outlasts a session. */
import type { CuratorFramework, SessionScope } from 'zookeeper-client-ts';
import type { Supply } from '../../work/supply.ts';
import type { ItemName, QueueOrder } from '../item/item-names.ts';
import type { QueueMessage } from '../item/message.ts';
import { type ReservationOptions, Reservations } from '../view/reservations.ts';
import { QueueView, type ViewUser } from '../view/view.ts';
import { AtLeastOnce } from './at-least-once.ts';
import { AtMostOnce } from './at-most-once.ts';
import type { ConsumedQueue, SourceOptions } from './delivery.ts';
import { ItemSupply } from './item-supply.ts';
import { restorePath } from './restore-path.ts';

export interface SuppliedQueue<T>
  extends ConsumedQueue<T>,
    Pick<ReservationOptions, 'itemsBeforeRefresh' | 'msBeforeRefresh'> {
  readonly order: QueueOrder;
  readonly reportUnknownChildren: (names: readonly string[]) => void;
}

export class ItemSource<T> {
  readonly #queue: SuppliedQueue<T>;
  readonly #options: SourceOptions;
  readonly #user: ViewUser;
  /** Items that this consumer can't read, and has reported. */
  readonly #unusable = new WeakSet<ItemName>();
  #view: QueueView | undefined;
  readonly #closing = new AbortController();
  #restoring: Promise<unknown> | undefined;
  #wake: (() => void) | undefined;

  constructor(queue: SuppliedQueue<T>, options: SourceOptions) {
    this.#queue = queue;
    this.#options = options;
    this.#user = {
      needsEveryChange: queue.itemsBeforeRefresh !== undefined || queue.msBeforeRefresh !== undefined,
      onChange: () => this.#wake?.(),
      onUnknownChildren: queue.reportUnknownChildren,
    };
  }

  open(session: SessionScope<CuratorFramework>, wake: () => void): Supply<QueueMessage<T>> {
    const queue = this.#queue;
    const { client, path, order, keepPaths, itemsBeforeRefresh, msBeforeRefresh } = queue;
    const { delivery, prefetch } = this.#options;
    const locks = delivery === 'at-least-once';
    this.#wake = wake;
    const lockPath = locks ? queue.lockPath : undefined;
    this.#view ??= QueueView.enter(client, { path, order, lockPath }, this.#user);
    const view = this.#view;
    const { signal } = this.#closing;
    // A refusal of the locks' folder concerns the program only when a take needs it, and that reports its own error.
    this.#restoring ??= Promise.all([
      restorePath(client, path, { keepPaths, signal, onRefused: queue.report }),
      lockPath && restorePath(client, lockPath, { keepPaths, signal }),
    ]);
    const reservations = new Reservations(view, client.clock, {
      itemsBeforeRefresh,
      msBeforeRefresh,
      prefetch,
      takesBatches: locks && prefetch > 1,
      unusable: this.#unusable,
    });
    const scope = { ...queue, ...this.#options, sessionId: session.sessionId, view };
    const mode = locks ? new AtLeastOnce({ ...scope, client: session.client }) : new AtMostOnce(scope);
    return new ItemSupply(queue, { reservations, mode, prefetch });
  }

  /** Removes the watches. Never rejects. */
  async close(): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#view?.exit(this.#user, this.#queue.report), this.#restoring]);
  }
}
