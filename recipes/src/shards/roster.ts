/**
 * One instance's reads and writes of the head and the members. It sends requests only after an event or a reconnect.
 *
 * What must always hold: each znode that this instance may have created is deleted when it leaves.
 */
import { CreateMode, type CuratorFramework, hasCode, joinPath, type Stat } from 'zookeeper-client-ts';
import { BY_RECIPE, tryTransaction } from 'zookeeper-client-ts/internal';
import { reportUnknownChildren } from '../children/unknown-children.ts';
import { RecipeStateError } from '../lifecycle/recipe-state.ts';
import { UnknownContenderError } from '../ownership/contender-names.ts';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import {
  fromMemberName,
  HEAD,
  type KeyList,
  keysPathOf,
  LAYOUT_VERSION,
  type Member,
  membersPathOf,
  readKeyList,
  toMemberName,
  versionOf,
} from './layout.ts';

/** Instances may differ in their compression settings. */
const PLAIN = { compressed: false } as const;

export interface RosterOptions {
  readonly uuid: string;
  readonly id: string;
  /** Ends all requests but those of {@link Roster.leave}. */
  readonly signal: AbortSignal;
  readonly onChange: () => void;
  readonly report: (error: unknown) => void;
}

export type View =
  /** `members` is sorted by uuid, and has none twice. */
  | { readonly kind: 'ours'; readonly head: Stat; readonly members: readonly Listed[] }
  | { readonly kind: 'refused'; readonly head: Stat; readonly error: RecipeStateError };

export interface Listed extends Member {
  readonly name: string;
}

export class Roster {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #folder: string;
  readonly #options: RosterOptions;
  readonly #watches: OneShotWatches;
  /** The client's `stateChanges` at the last read. */
  #stateChanges: number | undefined;
  #head: { readonly data: Buffer; readonly stat: Stat } | undefined;
  #listed: readonly Listed[] = [];
  /** Our znodes: those in the last list, and those that were sent and may still appear. */
  readonly #ownNames = new Set<string>();
  /** By name. Only those of present members are kept. */
  readonly #lists = new Map<string, KeyList>();

  constructor(client: CuratorFramework, path: string, options: RosterOptions) {
    this.#client = client;
    this.#path = path;
    this.#folder = membersPathOf(path);
    this.#options = options;
    this.#watches = new OneShotWatches(client, options.onChange);
  }

  /** Reads what has changed. Undefined if znodes were missing, and have been created. */
  async read(): Promise<View | undefined> {
    // Servers that were restored from a backup may show an earlier state, and fire no watch for that.
    if (this.#stateChanges !== this.#client.stateChanges) this.#doubtAll();
    this.#stateChanges = this.#client.stateChanges;
    try {
      const { data, stat: head } = await this.#readHead();
      if (data.length === 0) return await this.#create(head);
      const version = versionOf(data);
      if (version !== LAYOUT_VERSION) return { kind: 'refused', head, error: this.#toRefusal(version) };
      if (!this.#watches.has(this.#folder)) await this.#list();
      return { kind: 'ours', head, members: [...new Map(this.#listed.map((each) => [each.uuid, each])).values()] };
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
      return await this.#create(undefined);
    }
  }

  /** The key lists of these members, by name. Undefined if one of them has gone since it was listed. */
  async readLists(members: readonly Listed[], own: KeyList): Promise<ReadonlyMap<string, KeyList> | undefined> {
    const lists = this.#lists.set(own.name, own);
    const sources = new Map(members.map((member) => [member.list, member]));
    for (const name of lists.keys()) if (!sources.has(name)) lists.delete(name);
    const missing = [...sources.values()].filter(({ list }) => !lists.has(list));
    const wereThere = await Promise.all(missing.map((member) => this.#readList(member)));
    return wereThere.every(Boolean) ? lists : undefined;
  }

  /** Whether the last list shows this instance once, with these keys and its present session. */
  shows(keys: KeyList): boolean {
    const own = this.#ownListed;
    return own.length === 1 && own[0]?.name === this.#nameOf(keys);
  }

  /** Tries to make {@link shows} true. The next list says whether it has succeeded. */
  async publish(keys: KeyList): Promise<void> {
    const { op } = this.#client;
    const name = this.#nameOf(keys);
    const own = this.#ownListed.map((each) => each.name);
    const ops = own.filter((each) => each !== name).map((each) => op.delete(joinPath(this.#folder, each)));
    if (!own.includes(name))
      ops.push(
        op.create(joinPath(this.#folder, name), {
          ...PLAIN,
          mode: CreateMode.EPHEMERAL,
          ...BY_RECIPE,
          data: keys.data,
        }),
      );
    this.#ownNames.add(name);
    this.#watches.doubt(this.#folder);
    const outcome = await tryTransaction(this.#client, ops, { signal: this.#options.signal });
    if (outcome.kind === 'refused' && outcome.code !== 'NO_NODE' && outcome.code !== 'NODE_EXISTS') throw outcome.error;
  }

  /** Tells all instances to plan now, unless somebody has written to the head since it was read. */
  async touchHead({ version }: Stat): Promise<void> {
    try {
      await this.#client.setData(this.#path, HEAD, { ...PLAIN, version, signal: this.#options.signal });
    } catch (error) {
      if (!hasCode(error, 'BAD_VERSION', 'NO_NODE')) throw error;
    }
  }

  /** Deletes our znodes, now or after an outage. Never rejects. */
  async withdraw(): Promise<void> {
    const paths = [...this.#ownNames].map((name) => joinPath(this.#folder, name));
    this.#ownNames.clear();
    await Promise.all(paths.map((path) => deleteNowOrLater(this.#client, path).catch(this.#options.report)));
  }

  /** Like {@link withdraw}, for good. */
  leave(): Promise<void> {
    this.#watches.removeAll();
    return this.withdraw();
  }

  get #ownListed(): Listed[] {
    return this.#listed.filter(({ uuid }) => uuid === this.#options.uuid);
  }

  #nameOf(keys: KeyList): string {
    const { uuid, id } = this.#options;
    return toMemberName({ uuid, id, list: keys.name }, this.#client.sessionId);
  }

  #doubtAll(): void {
    this.#watches.doubt(this.#path);
    this.#watches.doubt(this.#folder);
  }

  async #readHead(): Promise<{ readonly data: Buffer; readonly stat: Stat }> {
    if (this.#head !== undefined && this.#watches.has(this.#path)) return this.#head;
    const { signal } = this.#options;
    this.#head = await this.#watches.read(this.#path, (watcher) =>
      this.#client.getData(this.#path, { watcher, signal, decompressed: false }),
    );
    return this.#head;
  }

  async #list(): Promise<void> {
    const { signal, report } = this.#options;
    const names = await this.#watches.children(this.#folder, signal);
    const listed: Listed[] = [];
    const strangers: string[] = [];
    for (const name of names.toSorted()) {
      const member = fromMemberName(name);
      if (member === undefined) strangers.push(name);
      else listed.push({ ...member, name });
    }
    this.#listed = listed;
    reportUnknownChildren(report, UnknownContenderError, this.#folder, strangers);
    // A write of this session comes before this list or never. One of an earlier session ends with that session.
    this.#ownNames.clear();
    for (const { name } of this.#ownListed) this.#ownNames.add(name);
  }

  /** False if the member has gone. */
  async #readList({ name, list }: Listed): Promise<boolean> {
    const path = joinPath(this.#folder, name);
    try {
      const { data } = await this.#client.getData(path, { signal: this.#options.signal, decompressed: false });
      const keys = readKeyList(data);
      const problem = 'no longer has the keys that its instance stored: delete it, and the instance stores them again';
      if (keys.name === list) this.#lists.set(list, keys);
      else this.#options.report(new RecipeStateError(`${path} ${problem}`, { path }));
      return true;
    } catch (error) {
      if (!hasCode(error, 'NO_NODE')) throw error;
      this.#watches.doubt(this.#folder);
      return false;
    }
  }

  /** @param emptyHead the path's stat, if the path exists and holds nothing */
  async #create(emptyHead: Stat | undefined): Promise<undefined> {
    const { signal } = this.#options;
    this.#doubtAll();
    await this.#client.ensurePath(this.#folder, { signal });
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
