import { ROOT, type Znode, type ZnodeColumns } from './znode.ts';

/** So many folders take turns. Where they were filled in turn, the walk then reads the memory in its order. */
const OPEN_FOLDERS_MAX = 1_024;

/** A walk over the grandchildren of a znode, which may pause. It meets each one that exists from its start to its end. */
export class Grandchildren {
  readonly #columns: ZnodeColumns;
  /** The next one to open. The root stands for none. */
  #folder: Znode;
  /** The next child of each open folder. */
  readonly #children = new Set<Znode>();
  readonly #turns: Iterator<Znode> = this.#children.values();

  constructor(columns: ZnodeColumns, top: Znode) {
    this.#columns = columns;
    this.#folder = columns.firstChildOf(top);
  }

  get isOver(): boolean {
    return this.#children.size === 0 && this.#folder === ROOT;
  }

  /** The next path. Undefined for a step that only opens a folder. Not for a walk that is over. */
  step(): string | undefined {
    const isOpening = this.#folder !== ROOT && this.#children.size < OPEN_FOLDERS_MAX;
    const node: Znode = isOpening ? this.#folder : this.#turns.next().value;
    if (isOpening) this.#add(this.#columns.firstChildOf(node));
    this.passOver(node);
    return isOpening ? undefined : this.#columns.pathOf(node);
  }

  /** Call it before any znode is removed. */
  passOver(node: Znode): void {
    if (this.#children.delete(node)) this.#add(this.#columns.nextSiblingOf(node));
    else if (node === this.#folder) this.#folder = this.#columns.nextSiblingOf(node);
  }

  #add(child: Znode): void {
    if (child !== ROOT) this.#children.add(child);
  }
}
