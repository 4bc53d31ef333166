import { JuteWriter } from 'zookeeper-protocol-ts';
import { ROOT, type Znode, type ZnodeColumns } from './znode.ts';

/**
 * A point-in-time image of a changing tree, serialized in slices in snapshot format. If an unwritten znode is about to
 * change, it is written immediately, after its unwritten ancestors. Each znode is thus written once, in its old state,
 * and after its parent.
 *
 * Invariant: a slot is marked exactly if there was no znode in it at the beginning, or if that znode has been
 * written; the parent of a marked znode is marked.
 */
export class TreeImage {
  readonly #columns: ZnodeColumns;
  /** Indexed by slot. Slots beyond its end were unused when the image began. */
  readonly #marked: Uint8Array;
  /** Two writers take turns, because fresh memory for each slice would cause full garbage collections. */
  #writer = new JuteWriter();
  #taken = new JuteWriter();
  #next = 0;

  constructor(columns: ZnodeColumns) {
    this.#columns = columns;
    this.#marked = new Uint8Array(columns.slotCount);
    for (const slot of columns.freeSlots()) this.#marked[slot] = 1;
  }

  /** Called before a znode is deleted, or any of its serialized fields changes. */
  beforeChange(node: Znode): void {
    if (node < this.#marked.length && this.#marked[node] === 0) this.#writeWithAncestors(node);
  }

  /**
   * Writes znodes until about `bytes` bytes are buffered.
   * @returns whether all znodes are written
   */
  advance(bytes: number): boolean {
    while (this.#next < this.#marked.length) {
      if (this.#writer.length >= bytes) return false;
      const node = this.#next++ as Znode;
      if (this.#marked[node] !== 0) continue;
      if (this.#marked[this.#columns.parentOf(node)] === 0) this.#writeWithAncestors(node);
      else this.#write(node);
    }
    return true;
  }

  /** What was written since the last call. The bytes are valid until the next call. */
  take(): Uint8Array {
    [this.#writer, this.#taken] = [this.#taken, this.#writer];
    this.#writer.rewind(0);
    const { view, length } = this.#taken;
    return new Uint8Array(view.buffer, view.byteOffset, length);
  }

  #writeWithAncestors(node: Znode): void {
    let top = node;
    const above: Znode[] = [];
    while (top !== ROOT) {
      top = this.#columns.parentOf(top);
      if (this.#marked[top] !== 0) break;
      above.push(top);
    }
    for (let each = above.pop(); each !== undefined; each = above.pop()) this.#write(each);
    this.#write(node);
  }

  #write(node: Znode): void {
    this.#marked[node] = 1;
    this.#columns.writePersisted(node, this.#writer);
  }
}
