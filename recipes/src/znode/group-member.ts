/**
 * A member of a group, with a view of all members (Curator's `GroupMember`, znodes `<path>/<id>`). It combines an
 * ephemeral {@link PersistentNode} and a {@link PathChildrenCache}.
 *
 * What must always hold: a member always lists itself, even while its znode is missing. Members that outlive an outage
 * of the servers stay listed ({@link SteadyChildren}).
 */
import { type CuratorFramework, InvalidArgumentError, joinPath, nameOf } from 'zookeeper-client-ts';
import {
  checkOptions,
  type EventName,
  Listenable,
  type ListenerOf,
  optionNames,
  removable,
  shareClasses,
} from 'zookeeper-client-ts/internal';
import { PathChildrenCache } from '../cache/path-children-cache.ts';
import { SteadyChildren } from '../cache/steady-children.ts';
import { type CallLimit, LimitedCalls, startWith } from '../call/limited-call.ts';
import { checkRecipe } from '../call/recipe-arguments.ts';
import { type ErrorEvents, RecipeEvents } from '../lifecycle/error-events.ts';
import type { RecipeState } from '../lifecycle/recipe-state.ts';
import type { OptionsFor, Serializer } from '../serializer/serializer.ts';
import { doneUnlessSlow } from '../waiting/closing.ts';
import { PersistentNode } from './persistent-node.ts';

/** Options of a {@link GroupMember}. */
export interface GroupMemberOptions<T = Uint8Array> {
  /** This member's data. Default: the client's default data. */
  readonly data?: T | undefined;
  /** Converts the data of all members. By default the values are bytes. */
  readonly serializer?: Serializer<T> | undefined;
}

const OPTIONS = optionNames<keyof GroupMemberOptions>({ data: true, serializer: true });

/** The members' data, sorted by id. Unreadable data is undefined. */
export type GroupMembers<T> = ReadonlyMap<string, T | undefined>;

/** Event name → the arguments of its listeners. */
export interface GroupMemberEvents<T> extends ErrorEvents {
  readonly membersChanged: readonly [members: GroupMembers<T>];
}

/**
 * Joins a group and lists its members. The list always includes this member, and can still be read after `close()`.
 * After a lost session, the member joins again. Members that outlive an outage stay listed, as in a `ServiceCache`. A
 * znode at `<path>/<id>` is taken over, or left alone, as by `PersistentNode`.
 *
 * ```ts
 * await using member = await new GroupMember(client, '/group', 'node-1', { data: 'host:1', serializer: string }).start();
 * member.on('membersChanged', (members) => balance([...members.keys()]));
 * ```
 */
export class GroupMember<T = Uint8Array> extends Listenable<GroupMemberEvents<T>> implements AsyncDisposable {
  readonly path: string;
  readonly id: string;
  readonly #client: CuratorFramework;
  readonly #node: PersistentNode<T>;
  readonly #cache: PathChildrenCache<T>;
  readonly #members: SteadyChildren<T>;
  readonly #closing = new AbortController();
  readonly #events: RecipeEvents<GroupMemberEvents<T>>;
  /** The cache is synced: before that, members that were always there would seem to join. */
  #isStarted = false;
  /** The cache was faster than the create. The member has counted itself all along, so its znode will be no news. */
  #awaitsItself = false;

  /**
   * @param id its name among the children of the path @throws InvalidArgumentError if it is not a valid znode name;
   *   serializer errors
   */
  constructor(
    client: CuratorFramework,
    path: string,
    id: string,
    ...[options = {}]: OptionsFor<T, GroupMemberOptions<T>>
  ) {
    super();
    checkRecipe(client, path);
    checkOptions('new GroupMember(client, path, id, options)', options, OPTIONS);
    const { data, serializer } = options;
    if (typeof id !== 'string' || id === '' || id.includes('/'))
      throw new InvalidArgumentError('id', `'${id}' is no name of a znode`);
    this.#events = new RecipeEvents(client, { recipe: 'GroupMember', path }, ['membersChanged']);
    this.#client = client;
    this.path = path;
    this.id = id;
    this.#node = new PersistentNode(client, joinPath(path, id), { data, serializer });
    this.#cache = new PathChildrenCache(client, path, { serializer });
    const tell = (removedPath?: string) => {
      // It stays in its own list. The return of its znode is an event, for a program that has stopped at LOST.
      if (removedPath === joinPath(path, id)) return;
      if (this.#awaitsItself && this.#isCached) this.#awaitsItself = false;
      else if (this.#isStarted) this.#events.emit('membersChanged', this.getCurrentMembers());
    };
    this.#members = new SteadyChildren(client, this.#cache, tell);
    for (const part of [this.#node, this.#cache]) part.on('error', (error) => this.#events.report(error));
  }

  get state(): RecipeState {
    return this.#node.state;
  }

  /** Returns the cached members, always including this one. */
  getCurrentMembers(): GroupMembers<T> {
    const members = this.#members.all.map(({ path, value }) => [nameOf(path), value] as const);
    const shown = new Map([...members, [this.id, undefined] as const].sort(([a], [b]) => (a < b ? -1 : 1)));
    const own = this.#node.getData() ?? this.#cache.getCurrentData(joinPath(this.path, this.id))?.value;
    return shown.set(this.id, own);
  }

  /**
   * `membersChanged`: a member joined, left or changed its data. `error`: a member's data is unreadable, or the server
   * refused a request. Returns a function that removes the listener.
   */
  on<Name extends PropertyKey>(
    name: EventName<GroupMemberEvents<T>, Name>,
    listener: ListenerOf<GroupMemberEvents<T>, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }

  /**
   * Joins the group. Resolves to this when its znode is there and the members are known. A server error, its limit, or
   * closing this object or the client rejects the call and leaves the group.
   * @throws RecipeStateError if it was started or closed before; InvalidArgumentError, before it joins
   */
  start(options: CallLimit = {}): Promise<this> {
    return startWith(options, (limit) => {
      this.#node.start();
      return this.#start(limit);
    });
  }

  /** Updates this member's data. Settles as {@link PersistentNode.setData}. */
  setThisData(value: T, options: CallLimit = {}): Promise<void> {
    return this.#node.setData(value, options);
  }

  /** Leaves the group. Waits for that only while connected. May be called again. */
  async close(options?: CallLimit): Promise<void> {
    this.#closing.abort();
    await Promise.all([this.#cache.close(options), this.#node.close(options)]);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  get #isCached(): boolean {
    return this.#cache.getCurrentData(joinPath(this.path, this.id)) !== undefined;
  }

  async #start(options: CallLimit): Promise<this> {
    try {
      await new LimitedCalls(this.#client, this.path).run('start(options)', options, (signal) =>
        Promise.all([this.#node.waitForInitialCreate({ signal }), this.#cache.start({ signal })]),
      );
      this.#isStarted = true;
      this.#awaitsItself = !this.#isCached;
      this.#members.follow(this.#closing.signal);
      return this;
    } catch (error) {
      await doneUnlessSlow(this.#client, this.close());
      throw error;
    }
  }
}

shareClasses({ GroupMember });
