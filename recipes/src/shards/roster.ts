/** One instance's reads and writes of the head and the members. It sends requests only after an event or a reconnect. */

import { type CuratorFramework, hasCode, type Stat } from 'zookeeper-client-ts';
import { internalsOf, REPEATABLE } from 'zookeeper-client-ts/internal';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { HEAD, keysPathOf, LAYOUT_VERSION, membersPathOf, versionOf } from './layout.ts';
import { type FolderOptions, type ListedMember, ListFolder, PLAIN } from './list-folder.ts';

export type RosterView =
  /** `members` is sorted by uuid, and has none twice. */
  | { readonly kind: 'ours'; readonly head: Stat; readonly members: readonly ListedMember[] }
  | { readonly kind: 'refused'; readonly head: Stat; readonly error: RecipeStateError };

export class Roster {
  readonly members: ListFolder;
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #options: FolderOptions;
  readonly #watches: OneShotWatches;
  /** The client's `stateChanges` at the last read. */
  #stateChanges: number | undefined;
  #head: { readonly data: Buffer; readonly stat: Stat } | undefined;

  constructor(client: CuratorFramework, path: string, options: FolderOptions) {
    this.#client = client;
    this.#path = path;
    this.members = new ListFolder(client, membersPathOf(path), options);
    this.#options = options;
    this.#watches = new OneShotWatches(client, options.onChange);
  }

  /** Reads what has changed. Undefined if znodes were missing, and have been created. */
  async read(): Promise<RosterView | undefined> {
    // Servers that were restored from a backup may show an earlier state, and fire no watch for that.
    if (this.#stateChanges !== internalsOf(this.#client).stateChanges) this.#watches.doubt(this.#path);
    this.#stateChanges = internalsOf(this.#client).stateChanges;
    try {
      const { data, stat: head } = await this.#readHead();
      if (data.length === 0) return await this.#create(head);
      const version = versionOf(data);
      if (version !== LAYOUT_VERSION) return { kind: 'refused', head, error: this.#toRefusal(version) };
      return { kind: 'ours', head, members: await this.members.list() };
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
      return await this.#create(undefined);
    }
  }

  /** Tells all instances to plan now, unless somebody has written to the head since it was read. */
  async touchHead({ version }: Stat): Promise<void> {
    try {
      await this.#client.setData(this.#path, HEAD, { ...PLAIN, version, signal: this.#options.signal, ...REPEATABLE });
    } catch (error) {
      if (!hasCode(error, 'BAD_VERSION', 'NO_NODE')) throw error;
    }
  }

  /** Never rejects. */
  leave(): Promise<void> {
    this.#watches.removeAll();
    return this.members.withdraw();
  }

  async #readHead(): Promise<{ readonly data: Buffer; readonly stat: Stat }> {
    if (this.#head !== undefined && this.#watches.has(this.#path)) return this.#head;
    const { signal } = this.#options;
    this.#head = await this.#watches.read(this.#path, (watcher) =>
      this.#client.getData(this.#path, { watcher, signal, decompressed: false }),
    );
    return this.#head;
  }

  /** @param emptyHead the path's stat, if the path exists and holds nothing */
  async #create(emptyHead: Stat | undefined): Promise<undefined> {
    const { signal } = this.#options;
    this.#watches.doubt(this.#path);
    this.members.doubt();
    await this.#client.ensurePath(this.members.path, { signal });
    await this.#client.ensurePath(keysPathOf(this.#path), { signal });
    if (emptyHead !== undefined) await this.touchHead(emptyHead);
    return undefined;
  }

  #toRefusal(version: number | undefined): RecipeStateError {
    const path = this.#path;
    const message =
      version === undefined
        ? `${path} holds something that is no shards: give them a path of their own`
        : `the shards at ${path} have layout ${version}, and this version reads only ${LAYOUT_VERSION}: upgrade curator-ts`;
    return new RecipeStateError(message, { path });
  }
}
