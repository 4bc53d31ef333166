/**
 * One instance's part in `shards`. `assignment.ts` says which keys it should have, and each of them gets a `KeyOwner`.
 *
 *     taking → draining → stopping → closed
 *
 * What must always hold:
 * - Plan and lock reports only advise. Instances that disagree wait for each other's locks, and never both own a key.
 * - A key has at most one `KeyOwner` here. So its runs don't overlap in this instance, even after a lost session.
 * - Keys start and stop in slices, and the event loop turns between them.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import {
  ChurnMap,
  type EventName,
  inBackground,
  Listenable,
  type ListenerOf,
  removable,
  workloadOf,
} from 'zookeeper-client-ts/internal';
import { type CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { runWork } from '../call/run-work.ts';
import { RecipeEvents } from '../lifecycle/error-events.ts';
import type { RecipeState } from '../lifecycle/recipe-state.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { type Callee, isCalledFrom, runCallback } from '../ownership/reentrancy.ts';
import { WaitNotice } from '../ownership/wait-notice.ts';
import { Waiters } from '../waiting/waiters.ts';
import { Admission } from './admission.ts';
import { type Assignment, assign, type Group, strandsKeys } from './assignment.ts';
import { KeyOwner, type KeyScope } from './key-owner.ts';
import { checkKey, type Keys, toKeys } from './keys.ts';
import { warnIfTooMany } from './last-survivor.ts';
import { fingerprintOf } from './layout.ts';
import type { Plan } from './plan.ts';
import { Planner } from './planner.ts';
import { RunLog, type ShardsEvents } from './run-log.ts';

/** So many keys start or stop in one turn of the event loop. */
const SLICE_KEYS = 100;

/**
 * - `draining`: it starts no work. It stays a member, so that requests still find the work that runs;
 * - `stopping`: the signals of all work fire.
 */
type Phase = 'taking' | 'draining' | 'stopping' | 'closed';

interface Settings {
  readonly id: string;
  readonly keys: Keys;
  readonly settleMs: number;
  readonly even: boolean;
  readonly work: (key: string, ownership: Ownership) => unknown;
}

export class Instance extends Listenable<ShardsEvents> {
  readonly id: string;
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #events: RecipeEvents<ShardsEvents>;
  readonly #log: RunLog;
  readonly #scope: KeyScope;
  readonly #planner: Planner;
  readonly #notice: WaitNotice;
  readonly #leaving = new AbortController();
  readonly #owners = new ChurnMap<string, KeyOwner>();
  /** Resolved when the last `KeyOwner` has ended. */
  readonly #idle = new Waiters<undefined>();
  /** Never rejects. */
  readonly #closed: Promise<void>;
  #phase: Phase = 'taking';
  #keys: Keys;
  #present: { readonly plan: Plan; readonly assignment: Assignment } | undefined;
  /** The keys of the assignment that this instance still knows. */
  #assigned = new Set<string>();
  /** The keys that may have to start or stop, last first. */
  #unreviewed: string[] = [];
  #isSliceScheduled = false;
  /** How many keys it had when it last asked whether it could hold them all. Infinity once it has warned. */
  #checkedCount = 0;

  /** Starts at once. */
  constructor(client: CuratorFramework, path: string, { id, keys, settleMs, even, work }: Settings) {
    super();
    this.id = id;
    this.#client = client;
    this.#path = path;
    this.#keys = keys;
    this.#events = new RecipeEvents(client, { recipe: 'shards', path }, ['ownedKeysChanged', 'closed']);
    this.#log = new RunLog(client, this.#events, id);
    this.#notice = new WaitNotice(client, path);
    const report = (error: unknown): void => this.#events.report(error);
    const { signal } = this.#leaving;
    const callee: Callee = { kind: 'callback', client, recipe: this, describe: () => this.#log.describeRunning() };
    this.#scope = {
      client,
      path,
      id,
      report,
      admission: new Admission(client, path, signal, report),
      log: this.#log,
      work: (key, ownership) => runCallback(callee, () => runWork(() => work(key, ownership), ownership)),
      isWanted: (key) => this.#phase === 'taking' && this.#assigned.has(key) && client.lifecycle !== 'STOPPED',
      isReportedByAnother: (key) => {
        const owner = this.#present?.assignment.owners.get(fingerprintOf(key));
        return owner !== undefined && owner.uuid !== this.#planner.uuid;
      },
      onStanding: () => this.#planner.wake(),
    };
    this.#planner = new Planner(client, path, {
      id,
      settleMs,
      even,
      keys: keys.list,
      signal,
      report,
      onPlan: (planned) => (planned ? this.#log.onPlan(planned, this.#planner.uuid) : this.#dropPlan()),
      assign: this.#assign,
    });
    this.#closed = inBackground(() => this.#run());
    void inBackground(() => this.#checkRoom());
  }

  get state(): RecipeState {
    return this.#phase === 'closed' ? 'CLOSED' : 'STARTED';
  }

  get ownedKeys(): ReadonlySet<string> {
    return this.#log.ownedKeys;
  }

  ownerOf(key: string): string | undefined {
    checkKey('key', key);
    const fingerprint = fingerprintOf(key);
    const planned = this.#present?.plan.get(fingerprint);
    return planned && (this.#present?.assignment.owners.get(fingerprint) ?? planned).id;
  }

  setKeys(keys: Iterable<string>): void {
    const checked = toKeys(keys);
    if (this.#phase !== 'taking') return;
    this.#keys = checked;
    this.#planner.setKeys(this.#keys.list);
    this.#follow();
    void inBackground(() => this.#checkRoom());
  }

  on<Name extends PropertyKey>(
    name: EventName<ShardsEvents, Name>,
    listener: ListenerOf<ShardsEvents, Name>,
  ): () => void {
    return removable(this, name, listener, this.#events.on(name, listener));
  }

  close(options?: CallLimit): Promise<void> {
    this.#enter('stopping');
    return isCalledFrom(this)
      ? Promise.resolve()
      : new LimitedCalls(this.#client, this.#path).close(options, this.#closed);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #run(): Promise<void> {
    const leaveDrain = this.#joinDrain();
    await this.#planner.run();
    // The planner also ends with the client.
    this.#enter('stopping');
    if (this.#owners.size > 0) await this.#idle.wait(undefined);
    this.#phase = 'closed';
    leaveDrain();
    this.#log.close();
  }

  /** It measures each key, so it is repeated only for a tenth more. */
  async #checkRoom(): Promise<void> {
    const { fingerprints } = this.#keys;
    if (fingerprints.size <= 1.1 * this.#checkedCount) return;
    this.#checkedCount = fingerprints.size;
    if (await warnIfTooMany(this.#client, this.#path, [...fingerprints.keys()], this.#leaving.signal))
      this.#checkedCount = Number.POSITIVE_INFINITY;
  }

  /** The work runs until its signal fires, so that fires as soon as the drain waits for it. */
  #joinDrain(): () => void {
    const workload = workloadOf(this.#client);
    const endWork = workload.add({
      kind: 'callback',
      describe: () => this.#log.describeRunning(),
      finish: () => this.#enter('stopping'),
      giveUp: () => Promise.allSettled([...this.#owners.values()].map((owner) => owner.giveUp())),
    });
    const removeTaker = workload.addTaker({
      name: `the instance of the shards at ${this.#path}`,
      stopTaking: () => this.#enter(this.#present === undefined ? 'stopping' : 'draining'),
    });
    return () => {
      endWork();
      removeTaker();
    };
  }

  #enter(phase: 'draining' | 'stopping'): void {
    if (!this.#isMember) return;
    this.#phase = phase;
    if (phase === 'stopping') {
      this.#leaving.abort();
      this.#dropPlan();
    } else {
      for (const owner of this.#owners.values()) owner.withdraw();
      this.#planner.wake();
    }
  }

  get #isMember(): boolean {
    return this.#phase === 'taking' || this.#phase === 'draining';
  }

  #dropPlan(): void {
    this.#present = undefined;
    this.#notice.stop();
    this.#follow();
  }

  readonly #assign = (group: Group): Assignment => {
    this.#leaving.signal.throwIfAborted();
    const own = {
      uuid: this.#planner.uuid,
      keys: this.#keys.fingerprints,
      isDraining: this.#phase === 'draining',
      standingOf: (key: string) => this.#owners.get(key)?.standing,
    };
    const assignment = assign(group, own, this.#present?.assignment);
    this.#present = { plan: group.plan, assignment };
    // The plan gives it no key that it does not list.
    if (own.isDraining && strandsKeys(group, own.uuid, assignment)) this.#planner.setKeys(assignment.lockReport.keys);
    const { heldUpBy } = assignment;
    if (heldUpBy === undefined) this.#notice.stop();
    else
      this.#notice.waitFor(() => ({ what: `behind ${heldUpBy.id}, an instance of the shards that does not answer` }));
    this.#follow();
    return assignment;
  };

  /** Follows a change of the assignment or the keys. */
  #follow(): void {
    const known = this.#keys.fingerprints;
    const assigned = new Set([...(this.#present?.assignment.keys ?? [])].filter((key) => known.has(key)));
    this.#assigned = assigned;
    this.#log.onAssigned(assigned.size);
    // Keys stop first, because other instances wait for them.
    const stopping = [...this.#owners.keys()].filter((key) => !assigned.has(key));
    const starting = [...assigned].filter((key) => !this.#owners.has(key));
    this.#unreviewed = [...stopping, ...starting].reverse();
    if (!this.#isSliceScheduled) this.#reviewSlice();
  }

  readonly #reviewSlice = (): void => {
    const slice = this.#unreviewed.splice(-SLICE_KEYS).reverse();
    this.#isSliceScheduled = this.#unreviewed.length > 0;
    if (this.#isSliceScheduled) this.#client.clock.soon(this.#reviewSlice);
    for (const key of slice) this.#review(key);
  };

  #review(key: string): void {
    const owner = this.#owners.get(key);
    if (!this.#assigned.has(key)) owner?.stop();
    else if (owner === undefined && this.#scope.isWanted(key)) void inBackground(() => this.#own(key));
  }

  async #own(key: string): Promise<void> {
    const owner = new KeyOwner(this.#scope, key);
    this.#owners.set(key, owner);
    await owner.run();
    this.#owners.delete(key);
    if (this.#assigned.has(key)) this.#planner.wake();
    // The key may have come back while its work was stopping.
    this.#review(key);
    if (this.#owners.size === 0) this.#idle.resolve();
  }
}
