/**
 * Keeps one instance among the members, and decides when it makes a new plan.
 *
 * What must always hold:
 * - When a member has gone, all plan at once, because its keys have no owner.
 * - Any other change waits for the settling time, so that changes that come together move a key only once. The first
 *   instance whose time is up writes to the head, and all plan then. So the next owner asks when the last one stops.
 * - When nothing changes any more, all plans are made from the same members, and so are equal.
 */
import { type CuratorFramework, hasCode, type Zxid } from 'zookeeper-client-ts';
import { randomUuid } from 'zookeeper-client-ts/internal';
import { AGAIN, LONG_PAUSE, type Next, RecipeLoop, SLEEP, sleepFor } from '../waiting/recipe-loop.ts';
import type { KeyList } from './layout.ts';
import type { Listed } from './list-folder.ts';
import { type Plan, planOf } from './plan.ts';
import { Roster, type View } from './roster.ts';

/** Keys that change all the time are stored no more often than this. */
const PUBLISH_INTERVAL_MS = 100;
const NEVER = Number.POSITIVE_INFINITY;

export interface PlannerOptions {
  readonly id: string;
  readonly settleMs: number;
  readonly keys: KeyList;
  /** Makes the instance leave. */
  readonly signal: AbortSignal;
  readonly onPlan: (plan: Plan, instances: number) => void;
  readonly report: (error: unknown) => void;
}

export class Planner {
  readonly uuid: string;
  readonly #client: CuratorFramework;
  readonly #options: PlannerOptions;
  readonly #loop: RecipeLoop;
  readonly #roster: Roster;
  #keys: KeyList;
  #publishedAt = Number.NEGATIVE_INFINITY;
  /** What the last step saw. */
  #seen: { readonly head: Zxid; readonly uuids: readonly string[] } | undefined;
  /** The members of the present plan, as {@link summaryOf} gives them. */
  #planned = '';
  /** Present while the members differ from those of the plan: when to plan, and whether the others must be told. */
  #due: { readonly at: number; readonly tellsOthers: boolean } | undefined;

  constructor(client: CuratorFramework, path: string, options: PlannerOptions) {
    const { signal, report } = options;
    this.uuid = randomUuid(client.random);
    this.#client = client;
    this.#options = options;
    this.#keys = options.keys;
    this.#loop = new RecipeLoop(client, path);
    this.#roster = new Roster(client, path, { uuid: this.uuid, signal, report, onChange: this.#loop.wake });
  }

  setKeys(keys: KeyList): void {
    this.#keys = keys;
    this.#loop.wake();
  }

  /** Resolves when the instance has left, at the signal or with its client. Never rejects. */
  async run(): Promise<void> {
    const { signal, report } = this.#options;
    try {
      await this.#loop.run(() => this.#step(), { signal, onRefusal: report, afterRefusal: LONG_PAUSE });
    } catch (error) {
      if (error !== signal.reason && !hasCode(error, 'CLIENT_CLOSED')) report(error);
    }
    await this.#roster.leave();
  }

  async #step(): Promise<Next<never>> {
    const { clock } = this.#client;
    const view = await this.#roster.read();
    if (view === undefined) return AGAIN;
    if (view.kind === 'refused') return await this.#refuse(view);
    this.#note(view);
    const due = this.#due;
    if (due !== undefined && due.at <= clock.now()) {
      const hasPlanned = await this.#plan(view.members);
      if (hasPlanned && due.tellsOthers) await this.#roster.touchHead(view.head);
    }
    const publishAt = this.#roster.members.shows(this.#keys, this.#options.id)
      ? NEVER
      : this.#publishedAt + PUBLISH_INTERVAL_MS;
    if (publishAt <= clock.now()) {
      this.#publishedAt = clock.now();
      await this.#roster.members.publish(this.#keys, this.#options.id);
      return AGAIN;
    }
    const wakeAt = Math.min(this.#due?.at ?? NEVER, publishAt);
    return wakeAt === NEVER ? SLEEP : sleepFor(Math.max(Math.ceil(wakeAt - clock.now()), 0));
  }

  /** Sets the time of the next plan. */
  #note({ head, members }: View & { readonly kind: 'ours' }): void {
    const uuids = new Set(members.map(({ uuid }) => uuid));
    const seen = this.#seen;
    this.#seen = { head: head.mzxid, uuids: [...uuids] };
    const isUrgent = seen?.head !== head.mzxid || seen.uuids.some((uuid) => !uuids.has(uuid));
    const now = this.#client.clock.now();
    if (summaryOf(members) === this.#planned) this.#due = undefined;
    else if (isUrgent) this.#due = { at: now, tellsOthers: false };
    else this.#due ??= { at: now + this.#options.settleMs, tellsOthers: true };
  }

  /** False if the members have changed meanwhile. */
  async #plan(members: readonly Listed[]): Promise<boolean> {
    const { lists, isWhole } = await this.#roster.members.readLists(members, this.#keys);
    if (!isWhole) return false;
    this.#planned = summaryOf(members);
    this.#due = undefined;
    this.#options.onPlan(planOf(members, lists), members.length);
    return true;
  }

  /** Gives up all keys, until the head is ours again. */
  async #refuse({ head, error }: View & { readonly kind: 'refused' }): Promise<Next<never>> {
    if (this.#seen?.head === head.mzxid) return SLEEP;
    this.#seen = { head: head.mzxid, uuids: [] };
    this.#options.report(error);
    await Promise.all([this.#plan([]), this.#roster.members.withdraw()]);
    return SLEEP;
  }
}

/** All that a plan depends on. A member's new session changes nothing. */
const summaryOf = (members: readonly Listed[]): string => members.map(({ uuid, list }) => `${uuid}_${list}`).join();
