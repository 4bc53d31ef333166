import { ROOT, type Znode, type ZnodeColumns } from './znode.ts';

/** A walk over the grandchildren of a znode, which may pause. It meets each one that exists from its start to its end. */
export class Grandchildren {
  readonly #columns: ZnodeColumns;
  /** Those that come next. The root stands for none. */
  #folder: Znode;
  #child = ROOT;

  constructor(columns: ZnodeColumns, top: Znode) {
    this.#columns = columns;
    this.#folder = columns.firstChildOf(top);
  }

  get isOver(): boolean {
    return this.#child === ROOT && this.#folder === ROOT;
  }

  /** The next path. Undefined for a step that only enters a folder. Not for a walk that is over. */
  step(): string | undefined {
    const columns = this.#columns;
    const child = this.#child;
    if (child !== ROOT) {
      this.#child = columns.nextSiblingOf(child);
      return columns.pathOf(child);
    }
    this.#child = columns.firstChildOf(this.#folder);
    this.#folder = columns.nextSiblingOf(this.#folder);
    return undefined;
  }

  beforeRemoval(node: Znode): void {
    if (node === this.#child) this.#child = this.#columns.nextSiblingOf(node);
    else if (node === this.#folder) this.#folder = this.#columns.nextSiblingOf(node);
  }
}
