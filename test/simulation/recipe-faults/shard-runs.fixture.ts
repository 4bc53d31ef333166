/** The work for the keys of `shards`, as an observer of all programs sees it. */
import type { Ownership, ShardsHandle } from 'zookeeper-recipes-ts';
import { keysOf } from '../../support/recipes/shard-owners.fixture.ts';
import type { Marks } from '../../support/simulator/seeds.fixture.ts';
import { Progress } from './progress.fixture.ts';
import { type Actor, isDead, type RecipeWorld } from './recipe-world.fixture.ts';

export const PATH = '/tenants';
/** These are checked at the end, even if nobody knows them any more. */
export const KEYS = keysOf(8);
/** What a hand-over may take. */
export const MOMENT_MS = 250;
/** Work that has failed starts again after this pause, which doubles each time. */
const FIRST_PAUSE_MS = 100;
/** For so long no key may move at the end. */
const REST_MS = 4000;

export interface Run {
  readonly actor: Actor;
  readonly key: string;
  readonly held: Ownership;
}

export interface Instance {
  readonly handle: ShardsHandle;
  keys: readonly string[];
}

/**
 * R-SHARD: compares the work of all programs.
 * - A key's work starts only if all its earlier work has returned, or has lost its lock to a fault.
 * - Its token is higher than all before, and its instance knows the key.
 * - After the faults, each key that a live instance knows has one owner, which all instances name.
 *
 * P-KEY: no key stays unserved while a healthy instance knows it. It may wait one settling time for the plan, and another
 * for an instance that does not take it.
 */
export class Runs {
  readonly instances = new Map<Actor, Instance>();
  isClosing = false;
  #starts = 0;
  readonly #world: RecipeWorld;
  readonly #running = new Set<Run>();
  readonly #latest = new Map<string, Run>();
  /** The latest pause of each key whose work has failed. */
  readonly #pauses = new Map<string, { readonly ms: number; readonly until: number }>();
  readonly #progress: Progress;

  /** @param settleMs the longest of all instances */
  constructor(world: RecipeWorld, settleMs: number) {
    this.#world = world;
    this.#progress = new Progress(world, {
      complaint: 'P-KEY: known and unserved',
      stalled: () => this.unserved,
      withinMs: 2 * settleMs + MOMENT_MS,
    });
  }

  onStart(run: Run): void {
    const { actor, key, held } = run;
    const fail = (why: string) => this.#world.violation(`R-SHARD: ${actor.name} starts ${key}, ${why}`);
    if (!this.instances.get(actor)?.keys.includes(key)) fail('which it does not know');
    if (!held.isHeld()) fail('which it does not hold');
    for (const other of this.#runsOf(key)) {
      if (other.actor === actor) fail('while its own earlier work runs');
      if (other.held.isHeld()) fail(`while ${other.actor.name} owns it`);
      if (this.#hasLock(other)) fail(`before the work of ${other.actor.name} has returned`);
    }
    const latest = this.#latest.get(key);
    if (latest !== undefined && held.token <= latest.held.token) fail(`with ${held.token} after ${latest.held.token}`);
    if (latest !== undefined && latest.actor !== actor) this.#world.mark('passed on');
    this.#latest.set(key, run);
    this.#running.add(run);
    this.#starts++;
    this.#progress.served(key);
  }

  onEnd(run: Run): void {
    this.#running.delete(run);
  }

  /** Its work has thrown, or has returned before its signal. */
  onFailure({ key }: Run): void {
    const ms = 2 * (this.#pauses.get(key)?.ms ?? FIRST_PAUSE_MS / 2);
    this.#pauses.set(key, { ms, until: this.#world.world.nowMs + ms });
  }

  /** The keys that a live instance knows, and whose work neither runs nor pauses. */
  get unserved(): string[] {
    const keys = new Set(this.isClosing ? [] : this.#live.flatMap(({ keys }) => keys));
    for (const { key, actor } of this.#running) if (!isDead(actor)) keys.delete(key);
    return [...keys].filter((key) => (this.#pauses.get(key)?.until ?? 0) <= this.#world.world.nowMs);
  }

  /** Whether the instance with that id would accept a request for the key. */
  isServedBy(id: string | undefined, key: string): boolean {
    return this.#live.some(({ handle }) => handle.id === id && handle.ownedKeys.has(key));
  }

  /** After the programs, and so much more time: each key gets its owner, and stays there. */
  async checkRest(calmMs: number): Promise<void> {
    const world = this.#world;
    await this.#runFor(calmMs);
    await world
      .until('settled', () => this.#problem === undefined)
      .catch((cause) => {
        throw new Error(`R-SHARD: ${this.#problem}: ${cause}`, { cause });
      });
    const starts = this.#starts;
    await this.#runFor(REST_MS);
    if (this.#starts > starts || this.#problem !== undefined) world.violation('R-SHARD: keys move without a cause');
    if (this.#hasKeyOfOnlyOne) world.mark('known to only one');
  }

  /** Closes the instances, which must leave nothing behind, and then the clients. */
  async close(): Promise<Marks> {
    const world = this.#world;
    this.isClosing = true;
    for (const [actor, { handle }] of this.instances)
      if (!isDead(actor)) await world.world.perform(actor.process, () => handle.close());
    const locks = () => world.childrenOf(`${PATH}/keys`).flatMap((key) => world.childrenOf(`${PATH}/keys/${key}`));
    await world.until(
      'R-ORPHAN: nothing is left',
      () =>
        locks().length + world.childrenOf(`${PATH}/members`).length + world.childrenOf(`${PATH}/claims`).length === 0,
    );
    await world.close();
    return world.marks;
  }

  #runFor(ms: number): Promise<void> {
    const { world } = this.#world;
    const until = world.nowMs + ms;
    return this.#world.until('the time has passed', () => world.nowMs >= until);
  }

  get #live(): Instance[] {
    return [...this.instances].filter(([actor]) => !isDead(actor)).map(([, instance]) => instance);
  }

  /** What keeps the keys from being settled; undefined if nothing does. */
  get #problem(): string | undefined {
    const live = this.#live;
    for (const key of new Set([...KEYS, ...this.#latest.keys(), ...live.flatMap(({ keys }) => keys)])) {
      const isKnown = live.some(({ keys }) => keys.includes(key));
      const [run, ...more] = this.#runsOf(key);
      if (more.length > 0 || isKnown !== (run !== undefined)) return `${key} has ${this.#runsOf(key).length} runs`;
      const id = run && (this.instances.get(run.actor)?.handle.id ?? run.actor.name);
      if (live.some(({ handle }) => handle.ownerOf(key) !== id)) return `${key} is routed wrongly`;
    }
    return undefined;
  }

  get #hasKeyOfOnlyOne(): boolean {
    const lists = this.#live.map(({ keys }) => keys);
    return lists.length > 1 && lists.flat().some((key) => lists.filter((keys) => keys.includes(key)).length === 1);
  }

  #runsOf(key: string): Run[] {
    return [...this.#running].filter((run) => run.key === key && !isDead(run.actor));
  }

  /** Whether the server must still have its znode: only the end of its session takes that. */
  #hasLock({ held }: Run): boolean {
    return this.#world.server.database.sessions.has(held.sessionId);
  }
}
