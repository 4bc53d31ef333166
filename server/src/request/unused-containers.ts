import { ZnodePath } from '../tree/znode-path.ts';
import type { OutstandingChanges, ZnodeOutlook } from './outstanding-changes.ts';

/** More than one for each new container, so that the used ones are forgotten faster than they come. */
const LOOKS_MAX = 2;

/** Whether the znode exists, and has never had a child. */
export const isUnused = (znode: ZnodeOutlook | undefined): boolean => znode?.cversion === 0;

/**
 * The containers that one session has created in a full tree, and that have had no child so far. A lock's parent gets one
 * at once. The parent of a refused znode gets none, and takes its room until a sweep deletes it.
 */
export class UnusedContainers {
  readonly #changes: OutstandingChanges;
  /** By path. The one that has waited longest for a look comes first. */
  readonly #sizes = new Map<string, number>();
  #bytes = 0;

  constructor(changes: OutstandingChanges) {
    this.#changes = changes;
  }

  /** Their memory. It may include some that are used or gone by now. */
  get bytes(): number {
    return this.#bytes;
  }

  add(path: string, bytes: number): void {
    this.#bytes += bytes - (this.#sizes.get(path) ?? 0);
    this.#sizes.set(path, bytes);
  }

  /** Forgets some that are used or gone. Call it for each container that the session asks for. */
  review(): void {
    for (const [path, bytes] of this.#sizes.entries().take(LOOKS_MAX).toArray()) {
      this.#sizes.delete(path);
      if (isUnused(this.#changes.get(ZnodePath.of(path)))) this.#sizes.set(path, bytes);
      else this.#bytes -= bytes;
    }
  }
}
