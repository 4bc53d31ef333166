/**
 * What a client guesses of the folders of its lock names: whether one exists, and whether to delete it. A wrong guess
 * costs a round trip, and is never unsafe: the server refuses to make a folder twice, or to delete one with children.
 *
 * What must always hold: only a folder that this client has made is deleted. Others may have a program's ACL or data.
 */

/** For each of two generations. */
const FOLDERS_MAX = 2_048;
/** Longer paths are not remembered, so that their number also limits their memory. */
const PATH_LENGTH_MAX = 1_024;
/**
 * A name that keeps coming keeps its folder, until the server removes it. Other clients make a missing folder and their
 * znode in separate requests, and give up after ten attempts.
 */
const DELETIONS_MAX = 4;

export class KnownFolder {
  readonly path: string;
  #state: 'missing' | 'ours' | 'foreign' = 'missing';
  /** Ours, with those that are being created. */
  #znodes = 0;
  #deletions = 0;

  constructor(path: string) {
    this.path = path;
  }

  /** Counts a znode whose create is sent now. Returns whether that must make the folder. */
  enter(): boolean {
    this.#znodes++;
    if (this.#state !== 'missing') return false;
    this.#state = 'ours';
    return true;
  }

  /** That create has failed. @param madeFolder what {@link enter} has returned */
  undoEnter(madeFolder: boolean): void {
    this.#znodes--;
    if (madeFolder) this.#state = 'missing';
  }

  /** Counts a znode whose delete is sent now. Returns whether that should delete the folder. */
  leave(): boolean {
    if (--this.#znodes > 0 || this.#state !== 'ours' || this.#deletions === DELETIONS_MAX) return false;
    this.#state = 'missing';
    this.#deletions++;
    return true;
  }

  /** Another client has a znode in it, so it can be neither made nor deleted. */
  noteContended(): void {
    this.#state = 'foreign';
  }

  /** The server has said whether it exists. */
  note(exists: boolean): void {
    if (!exists) this.#state = 'missing';
    else if (this.#state === 'missing') this.#state = 'foreign';
  }
}

/** The folders that were used last. Any other is taken to be missing. */
export class KnownFolders {
  #recent = new Map<string, KnownFolder>();
  #older = new Map<string, KnownFolder>();

  at(path: string): KnownFolder {
    if (path.length > PATH_LENGTH_MAX) return new KnownFolder(path);
    let folder = this.#recent.get(path);
    if (folder !== undefined) return folder;
    folder = this.#older.get(path) ?? new KnownFolder(path);
    if (this.#recent.size === FOLDERS_MAX) [this.#older, this.#recent] = [this.#recent, new Map()];
    this.#recent.set(path, folder);
    return folder;
  }
}
