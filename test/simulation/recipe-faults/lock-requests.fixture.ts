/**
 * The requests for the names of a `lockManager`, as an observer sees them who knows all clocks. It sees only what a program
 * sees of a lock: its signal and its token.
 *
 * - R-MUTEX, R-FENCE, R-LOST, R-ORPHAN and the checks of harm, for each name: see `holdings.fixture.ts`. Two callers of one
 *   client exclude each other too.
 * - P-LOCK: see `lock-demand.fixture.ts`.
 * - R-FIFO: before a grant, the tree showed a znode of that client for each name, and no other client's in its way.
 * - R-CALLS: of one client's requests that exclude each other, the earlier call is granted first. Only a list that
 *   has waited a while may be passed, and only by a request that lacks one of its names.
 * - R-FOLDER: a folder that stays is a container. Without faults, none stays of a name that was used once.
 */
import { CONTAINER_OWNER } from '../../../server/src/tree/owner.ts';
import type { Activity, Wait } from '../../support/simulator/harm/harm.ts';
import { ROUNDING_MS } from './holdings.fixture.ts';
import { type Ask, asking, READER_SHARE } from './lock-demand.fixture.ts';
import { type Actor, isDead, type RecipeWorld } from './recipe-world.fixture.ts';

/** A list's first look at its line, less what a clock may drift. */
const STEPS_ASIDE_AFTER_MS = 240;

export type Mode = 'exclusive' | 'shared';

export interface Wish {
  readonly actor: Actor;
  readonly names: readonly string[];
  readonly mode: Mode;
  /** Whether it goes through `lockManager`, which keeps the order of the calls. */
  readonly isManaged: boolean;
  /** Whether it may leave the line without a grant. Its caller learns that only later. */
  readonly mayGiveUp?: boolean;
}

export interface Request extends Wish {
  /** The names for which the tree has not shown its turn yet. */
  readonly notDue: Set<string>;
  readonly askedAt: number;
  readonly wait: Wait;
  readonly ask: Ask;
  /** A later call of the same client that was granted first. */
  overtakenBy?: Request;
}

export interface Grant {
  readonly signal: AbortSignal;
  readonly token: bigint;
}

export interface Hold extends Wish {
  readonly grant: Grant;
  readonly sessionId: bigint;
  readonly activity: Activity;
  hasFired: boolean;
}

/** A znode in the line of a name. */
interface Place {
  readonly isShared: boolean;
  readonly owner: bigint;
  readonly czxid: bigint;
}

interface Name {
  requests: number;
  /** Those of `lockManager`. A read-write lock leaves its folder to the server. */
  grants: number;
  highest: bigint;
  highestExclusive: bigint;
}

export class LockRequests {
  readonly path: string;
  readonly #run: RecipeWorld;
  /** In the order of the calls. */
  readonly #waiting = new Set<Request>();
  /** Those that have not been released. */
  readonly #holds = new Set<Hold>();
  readonly #names = new Map<string, Name>();
  readonly #actorOf = new Map<bigint, Actor>();
  readonly #anyGrant: Wait;

  constructor(run: RecipeWorld, path: string) {
    this.#run = run;
    this.path = path;
    this.#anyGrant = run.awaits(
      'any grant',
      () => living(this.#waiting).length > 0 && living(this.#holds).length === 0,
    );
    for (const actor of run.actors) actor.client.on('state', () => this.#actorOf.set(actor.client.sessionId, actor));
    run.afterEachTransaction(() => this.#noteDue());
    run.afterEach((hasChanged) => {
      // Recovery changes the tree too.
      if (hasChanged) this.#noteDue();
      for (const hold of this.#holds) this.#checkSignal(hold);
    });
  }

  /** The requests and holds of one client that have not ended. */
  of(actor: Actor): Wish[] {
    return [...this.#waiting, ...this.#holds].filter((each) => each.actor === actor);
  }

  /** Whether no other request has ever had one of its names. */
  isAlone({ names }: Wish): boolean {
    return names.every((name) => this.#name(name).requests === 1);
  }

  /** Call it just before the request is made. */
  asking(wish: Wish): Request {
    for (const name of wish.names) this.#name(name).requests++;
    // A list may keep a free name while it waits for another.
    const isFree = () =>
      !isDead(wish.actor) &&
      !living(this.#holds).some((hold) => overlap(hold, wish)) &&
      !living(this.#waiting).some((other) => other.names.length > 1 && overlap(other, wish));
    const wait = this.#run.awaits(`the grant of ${described(wish)}`, isFree);
    const ask = asking(this.#run, wish.actor, { names: wish.names, share: wish.mode === 'shared' ? READER_SHARE : 1 });
    const request = { ...wish, notDue: new Set(wish.names), askedAt: this.#run.world.nowMs, wait, ask };
    for (const other of this.#waiting) {
      if (!exclude(other, wish)) continue;
      if (other.actor === wish.actor) this.#run.mark('asked behind an own request');
      else if (wish.names.some((name) => this.#name(name).grants === 0)) this.#run.mark('raced for a new name');
    }
    this.#waiting.add(request);
    return request;
  }

  /** The request waits no longer. */
  ended(request: Request): void {
    this.#waiting.delete(request);
    request.wait.end();
    request.ask.withdrawn();
  }

  /** The callback has got null. */
  refused(request: Request): void {
    this.#run.mark('not available');
    request.ask.refused();
    this.ended(request);
  }

  /** Call it first thing in the callback. */
  granted(request: Request, grant: Grant): Hold {
    if (!this.#waiting.has(request)) this.#run.violation(`R-MUTEX: ${described(request)} is granted after its end`);
    if (request.notDue.size > 0)
      this.#run.violation(`R-FIFO: ${described(request)} is granted before its turn at ${[...request.notDue]}`);
    this.#checkOrder(request);
    request.ask.granted(grant.signal);
    this.ended(request);
    const hold = this.#hold(request, grant);
    // A process that was frozen between the grant and its own next step finds what it got lost.
    if (hold.hasFired) return hold;
    this.#checkExclusion(hold);
    this.#checkToken(hold);
    this.#run.mark('granted');
    this.#run.perhapsFreeze(hold.actor);
    return hold;
  }

  /** A writer has got the read lock too, and is about to release the write lock. */
  downgraded(writing: Hold, grant: Grant): Hold {
    this.releasing(writing);
    this.#run.mark('downgraded');
    return this.#hold({ ...writing, mode: 'shared' }, grant);
  }

  /** The program looks whether it may go on. */
  mayWork(hold: Hold): boolean {
    if (hold.grant.signal.aborted) {
      this.#run.mark('lost while holding');
      return false;
    }
    if (!isOpen(hold)) this.#run.violation(`R-LOST: ${described(hold)} is still held after its lease`);
    this.#checkExclusion(hold);
    return true;
  }

  /** Call it just before the release. */
  releasing(hold: Hold): void {
    hold.activity.finish();
    this.#holds.delete(hold);
    this.#noteProgress(hold);
  }

  /** In the end, no contender is left, and the server can remove each folder. */
  async checkOrphans(): Promise<void> {
    const folders = () => this.#run.childrenOf(this.path).map((name) => `${this.path}/${name}`);
    const left = () => folders().flatMap((folder) => this.#run.childrenOf(folder).map((name) => `${folder}/${name}`));
    await this.#run
      .until('R-ORPHAN: nothing is left', () => left().length === 0)
      .catch((cause: unknown) => {
        throw new Error(`R-ORPHAN: ${left().join(', ')}`, { cause });
      });
    const { tree } = this.#run.server.database;
    for (const folder of folders()) {
      const node = tree.find(folder);
      if (node !== undefined && tree.owner(node) !== CONTAINER_OWNER)
        this.#run.violation(`R-FOLDER: ${folder} is not a container`);
    }
  }

  /** For a run without faults, and before the server looks for empty containers. */
  checkFolders(): void {
    const folders = this.#run.childrenOf(this.path);
    for (const [name, { requests, grants }] of this.#names) {
      if (requests !== 1 || grants !== 1) continue;
      this.#run.mark('used once');
      if (folders.includes(name)) this.#run.violation(`R-FOLDER: ${name} was used once, and its folder is left`);
    }
  }

  #name(name: string): Name {
    const known = this.#names.get(name) ?? { requests: 0, grants: 0, highest: 0n, highestExclusive: 0n };
    this.#names.set(name, known);
    return known;
  }

  #hold({ actor, names, mode, isManaged }: Wish, grant: Grant): Hold {
    const wish = { actor, names, mode, isManaged };
    const hasFired = grant.signal.aborted;
    const activity = this.#run.harm.owns(actor.party, described(wish), grant.signal);
    const hold = { ...wish, grant, sessionId: actor.client.sessionId, activity, hasFired };
    grant.signal.addEventListener('abort', () => (hold.hasFired = true), { once: true });
    if (isManaged) for (const name of names) this.#name(name).grants++;
    this.#holds.add(hold);
    this.#noteProgress(hold);
    return hold;
  }

  #noteProgress(hold: Hold): void {
    this.#anyGrant.served();
    for (const request of this.#waiting) if (overlap(request, hold)) request.wait.served();
  }

  #noteDue(): void {
    const lines = new Map<string, Place[]>();
    for (const request of this.#waiting) {
      for (const name of request.notDue) {
        const line = lines.get(name) ?? this.#lineOf(name);
        lines.set(name, line);
        if (this.#isDue(request, line)) request.notDue.delete(name);
      }
    }
  }

  #lineOf(name: string): Place[] {
    const { tree } = this.#run.server.database;
    return this.#run.childrenOf(`${this.path}/${name}`).flatMap((child) => {
      const node = tree.find(`${this.path}/${name}/${child}`);
      if (node === undefined) return [];
      return { isShared: child.includes('__READ__'), owner: tree.owner(node), czxid: tree.czxid(node) };
    });
  }

  /** A client knows which of its own znodes it has given up, so only those of others are in its way. */
  #isDue({ actor, mode }: Wish, line: readonly Place[]): boolean {
    const foes = line.filter(
      ({ owner, isShared }) => this.#actorOf.get(owner) !== actor && (mode === 'exclusive' || !isShared),
    );
    return line.some(
      ({ owner, isShared, czxid }) =>
        owner === actor.client.sessionId && isShared === (mode === 'shared') && foes.every((foe) => foe.czxid > czxid),
    );
  }

  /** An earlier request may have been given up already, so it counts as overtaken only if it is granted later. */
  #checkOrder(request: Request): void {
    if (request.overtakenBy !== undefined)
      this.#run.violation(
        `R-CALLS: ${described(request)} is granted after the later ${described(request.overtakenBy)}`,
      );
    if (!request.isManaged) return;
    for (const earlier of this.#waiting) {
      if (earlier === request) return;
      if (!earlier.isManaged || earlier.actor !== request.actor || !exclude(earlier, request)) continue;
      const mayBeAside = this.#run.world.nowMs - earlier.askedAt >= STEPS_ASIDE_AFTER_MS;
      if (mayBeAside && earlier.names.some((name) => !request.names.includes(name))) this.#run.mark('passed a list');
      else earlier.overtakenBy = request;
    }
  }

  #checkExclusion(hold: Hold): void {
    for (const other of this.#holds) {
      if (other === hold || !overlap(other, hold) || !isOpen(other)) continue;
      if (exclude(other, hold)) this.#run.violation(`R-MUTEX: ${described(hold)} while ${described(other)} is held`);
      this.#run.mark('held together');
    }
  }

  #checkToken(hold: Hold): void {
    const { token } = hold.grant;
    for (const name of hold.names) {
      const known = this.#name(name);
      const earlier = hold.mode === 'exclusive' ? known.highest : known.highestExclusive;
      if (token <= earlier)
        this.#run.violation(`R-FENCE: ${described(hold)} has token ${token} after ${earlier} at ${name}`);
      if (token > known.highest) known.highest = token;
      if (hold.mode === 'exclusive') known.highestExclusive = token;
    }
  }

  #checkSignal(hold: Hold): void {
    const { client, process, thawedAt } = hold.actor;
    if (hold.hasFired || process.state !== 'running' || thawedAt === this.#run.world.nowMs) return;
    if (client.sessionId !== hold.sessionId || process.clock.now() > hold.actor.trustEnd + ROUNDING_MS)
      this.#run.violation(`R-LOST: the lease of ${described(hold)} is over, and its signal has not fired`);
  }
}

const living = <T extends Wish>(wishes: ReadonlySet<T>): T[] => [...wishes].filter(({ actor }) => !isDead(actor));

const overlap = (one: Wish, other: Wish): boolean => one.names.some((name) => other.names.includes(name));

const exclude = (one: Wish, other: Wish): boolean =>
  (one.mode === 'exclusive' || other.mode === 'exclusive') && overlap(one, other);

const described = ({ actor, names, mode }: Wish): string => `${names.join('+')} (${mode}, ${actor.name})`;

function isOpen({ actor, sessionId, hasFired }: Hold): boolean {
  if (hasFired || isDead(actor)) return false;
  return actor.client.sessionId === sessionId && actor.process.clock.now() < actor.trustEnd;
}
