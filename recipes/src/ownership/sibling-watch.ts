/**
 * The child watch that comes with a contender's first list. It also fires when the contender's own znode is deleted, so
 * a lock that nobody else asks for needs no request to watch that znode.
 */
import { type CuratorFramework, EventType, type WatchedEvent } from 'zookeeper-client-ts';
import { removeWatch } from '../waiting/one-shot-watches.ts';
import type { KnownList } from './known-list.ts';
import type { Cover } from './owned-znode.ts';

export class SiblingWatch implements Cover {
  /** Called when a child has come or gone. */
  onChange: (() => void) | undefined;
  readonly #client: CuratorFramework;
  readonly #path: string;
  #phase: { readonly kind: 'requested' | 'unwanted' | 'fired' } | { readonly kind: 'set'; readonly list: KnownList } =
    REQUESTED;

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Whether the list has shown this child, and no child has come or gone since. */
  shows(name: string): boolean {
    return this.#phase.kind === 'set' && this.#phase.list.has(name);
  }

  onList(list: KnownList): void {
    if (this.#phase.kind === 'unwanted') this.#remove();
    else if (this.#phase.kind === 'requested') this.#phase = { kind: 'set', list };
  }

  /** @param leaving the znode that the contender is about to delete. If the list shows it, that uses the watch up. */
  stop(leaving = ''): void {
    if (this.#phase.kind === 'requested') this.#phase = { kind: 'unwanted' };
    else if (this.#phase.kind === 'set' && !this.shows(leaving)) this.#remove();
  }

  readonly watcher = ({ type }: WatchedEvent): void => {
    if (type === EventType.None) return;
    this.#phase = FIRED;
    this.onChange?.();
  };

  #remove(): void {
    removeWatch(this.#client, this.#path, this.watcher);
  }
}

const REQUESTED = { kind: 'requested' } as const;
const FIRED = { kind: 'fired' } as const;
