/**
 * A folder in which each instance keeps one key list: `members` or `claims`. It is listed only after an event or a
 * reconnect, and each list is read once.
 *
 * What must always hold: each znode that this instance may have created is deleted when it leaves.
 */

import { CreateMode, type CuratorFramework, hasCode, joinPath } from 'zookeeper-client-ts';
import { internalsOf, tryTransaction } from 'zookeeper-client-ts/internal';
import { reportUnknownChildren } from '../children/unknown-children.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { UnknownContenderError } from '../ownership/contender-names.ts';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { mayMultiRead, Reader } from '../requests/reader.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { bytesOfList, fromMemberName, type KeyList, type Member, readKeyList, toMemberName } from './layout.ts';

/** Instances may differ in their compression settings. */
export const PLAIN = { compressed: false } as const;

export interface FolderOptions {
  readonly uuid: string;
  /** Ends all requests but the deletions. */
  readonly signal: AbortSignal;
  readonly onChange: () => void;
  readonly report: (error: unknown) => void;
}

export interface ListedMember extends Member {
  readonly name: string;
}

export class ListFolder {
  readonly path: string;
  readonly #client: CuratorFramework;
  readonly #options: FolderOptions;
  readonly #watches: OneShotWatches;
  /** The client's `stateChanges` at the last list. */
  #stateChanges: number | undefined;
  #listed: readonly ListedMember[] = [];
  /** Our znodes: those in the last list, and those that were sent and may still appear. */
  readonly #ownNames = new Set<string>();
  /** By name. Only those of listed znodes are kept. */
  readonly #lists = new Map<string, KeyList>();

  constructor(client: CuratorFramework, path: string, options: FolderOptions) {
    this.path = path;
    this.#client = client;
    this.#options = options;
    this.#watches = new OneShotWatches(client, options.onChange);
  }

  /** Sorted by uuid, and none twice. @throws NoNodeError */
  async list(): Promise<ListedMember[]> {
    // Servers that were restored from a backup may show an earlier state, and fire no watch for that.
    if (this.#stateChanges !== internalsOf(this.#client).stateChanges) this.doubt();
    this.#stateChanges = internalsOf(this.#client).stateChanges;
    if (!this.#watches.has(this.path)) this.#note(await this.#watches.children(this.path, this.#options.signal));
    return [...new Map(this.#listed.map((each) => [each.uuid, each])).values()];
  }

  /** Makes the next {@link list} ask the server. */
  doubt(): void {
    this.#watches.doubt(this.path);
  }

  /** The key lists of these znodes, by name. `isWhole` is false if one of them has gone since it was listed. */
  async readLists(
    listed: readonly ListedMember[],
    known: KeyList,
  ): Promise<{ readonly lists: ReadonlyMap<string, KeyList>; readonly isWhole: boolean }> {
    const lists = this.#lists.set(known.name, known);
    const sources = new Map(listed.map((each) => [each.list, each]));
    for (const name of lists.keys()) if (!sources.has(name)) lists.delete(name);
    const missing = [...sources.values()].filter(({ list }) => !lists.has(list));
    const client = this.#client;
    const reader = mayMultiRead(client, missing.length) ? new Reader(client, this.#options.signal) : undefined;
    const isWhole = (await Promise.all(missing.map((each) => this.#readList(each, reader)))).every(Boolean);
    if (!isWhole) this.doubt();
    return { lists: new Map(lists), isWhole };
  }

  /** Whether the last list shows this instance once, with these keys and its present session. */
  shows(keys: KeyList, id: string): boolean {
    const own = this.#ownListed;
    return own.length === 1 && own[0] === this.#nameOf(keys, id);
  }

  /** Tries to make {@link shows} true. The next list says whether it has succeeded. */
  async publish(keys: KeyList, id: string): Promise<void> {
    if (this.shows(keys, id)) return;
    const { op } = this.#client;
    const name = this.#nameOf(keys, id);
    const own = this.#ownListed;
    const ops = own.filter((each) => each !== name).map((each) => op.delete(joinPath(this.path, each)));
    const options = { ...PLAIN, mode: CreateMode.EPHEMERAL, data: keys.data };
    if (!own.includes(name)) ops.push(op.create(joinPath(this.path, name), options));
    this.#ownNames.add(name);
    this.doubt();
    const outcome = await tryTransaction(this.#client, ops, { signal: this.#options.signal });
    if (outcome.kind !== 'refused' || outcome.code === 'NO_NODE' || outcome.code === 'NODE_EXISTS') return;
    // Its deletion would be refused too, so find out that it is not there.
    await this.list();
    throw outcome.error;
  }

  /** Deletes our znodes, now or after an outage, and stops watching. Never rejects. */
  async withdraw(): Promise<void> {
    const paths = [...this.#ownNames].map((name) => joinPath(this.path, name));
    this.#ownNames.clear();
    this.#watches.removeAll();
    await Promise.all(paths.map((path) => deleteNowOrLater(this.#client, path).catch(this.#options.report)));
  }

  get #ownListed(): string[] {
    return this.#listed.filter(({ uuid }) => uuid === this.#options.uuid).map(({ name }) => name);
  }

  #nameOf(keys: KeyList, id: string): string {
    return toMemberName({ uuid: this.#options.uuid, id, list: keys.name }, this.#client.sessionId);
  }

  #note(names: readonly string[]): void {
    const listed: ListedMember[] = [];
    const strangers: string[] = [];
    for (const name of names.toSorted()) {
      const member = fromMemberName(name);
      if (member === undefined) strangers.push(name);
      else listed.push({ ...member, name });
    }
    this.#listed = listed;
    reportUnknownChildren(this.#options.report, UnknownContenderError, this.path, strangers);
    // A write of this session comes before this list or never. One of an earlier session ends with that session.
    this.#ownNames.clear();
    for (const name of this.#ownListed) this.#ownNames.add(name);
  }

  /** False if the znode has gone. */
  async #readList({ name, list }: ListedMember, reader: Reader | undefined): Promise<boolean> {
    const { signal, report } = this.#options;
    const path = joinPath(this.path, name);
    const reading =
      reader?.data(path, bytesOfList(list)) ?? this.#client.getData(path, { signal, decompressed: false });
    const znode = await reading.catch((error: unknown) => {
      if (!hasCode(error, 'NO_NODE')) throw error;
      return undefined;
    });
    if (znode === undefined) return false;
    const keys = readKeyList(znode.data);
    const problem = 'no longer has the keys that its instance stored: delete it, and the instance stores them again';
    if (keys.name === list) this.#lists.set(list, keys);
    else report(new RecipeStateError(`${path} ${problem}`, { path }));
    return true;
  }
}
