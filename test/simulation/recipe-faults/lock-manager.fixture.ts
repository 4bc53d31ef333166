/** Programs that call `lockManager` in a simulated world. `lock-requests.fixture.ts` has the checks. */
import { isRetryable } from 'zookeeper-client-ts';
import { toHex } from 'zookeeper-client-ts/internal';
import {
  AcquireTimeoutError,
  InterProcessReadWriteLock,
  type LockManager,
  type LockRequestOptions,
  lockManager,
} from 'zookeeper-recipes-ts';
import type { Life } from '../../support/simulator/policies.fixture.ts';
import type { Marks } from '../../support/simulator/seeds.fixture.ts';
import { READER_SHARE } from './lock-demand.fixture.ts';
import { type Hold, LockRequests, type Mode } from './lock-requests.fixture.ts';
import { acquired, onlyRetryable } from './recipe-turns.fixture.ts';
import { type Actor, GaveUp, RecipeWorld } from './recipe-world.fixture.ts';

const KNOWN_NAMES = ['a', 'b', 'c'] as const;
/** All programs turn to the next new name at this interval. */
const NEW_NAME_MS = 250;

/** One step of a caller. */
export type Habit = (program: Program) => Promise<unknown>;

/** Several clients want a new name at nearly the same time, and some come back for the one before. */
export const newNames: Habit = async (program) => {
  await program.untilNextName();
  const { actor } = program;
  const name = actor.chance(0.2) ? program.ownName() : program.commonName(actor.chance(0.15) ? 1 : 0);
  await (actor.chance(0.1) ? program.useReadWriteLock(name) : program.request(name));
};

/** A few names are wanted all the time, also through `InterProcessReadWriteLock`. */
export const knownNames: Habit = async (program) => {
  const name = program.knownName();
  await (program.actor.chance(0.25) ? program.useReadWriteLock(name) : program.request(name));
  await program.actor.pause([0, 300]);
};

/** Many requests in one turn of the event loop, some of them for the same name. */
export const bursts: Habit = async (program) => {
  await program.untilNextName();
  const { actor } = program;
  const isOnlyOwn = actor.chance(0.3);
  const names = Array.from({ length: actor.between([2, 8]) }, () =>
    isOnlyOwn ? program.ownName() : program.anyName(),
  );
  await Promise.all([...names, ...names.slice(0, actor.between([0, 2]))].map((name) => program.request(name)));
};

/** Lists of names in any order, which may name one twice, beside requests for single names. */
export const lists: Habit = async (program) => {
  const { actor } = program;
  if (actor.chance(0.5)) await program.untilNextName();
  const list = () => Array.from({ length: actor.between([1, 4]) }, () => program.anyName());
  const one = () => {
    if (actor.chance(0.1)) return program.useReadWriteLock(program.knownName());
    return program.request(actor.chance(0.7) ? list() : program.anyName());
  };
  await Promise.all(Array.from({ length: actor.between([1, 2]) }, one));
};

/** A known name stays taken for so long that lists step aside. */
export const slowHolds: Habit = async (program) => {
  await program.actor.pause([0, 4000]);
  await program.request(program.knownName(), [500, 1500]);
};

/** Without faults, `query` shows each earlier request of its client that outlasts it. */
export const queries: Habit = async (program) => {
  await program.untilNextName();
  await Promise.all([program.request(program.anyName()), program.query()]);
};

/** @param habits each program has one caller for each */
export async function runLockManager(life: Life, habits: readonly Habit[], { isCalm = false } = {}): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 3, isCalm, workMs: isCalm ? 3000 : 12_000 });
  const requests = new LockRequests(run, '/names');
  await run.play(async (actor) => {
    const program = new Program(run, actor, requests, isCalm);
    await Promise.all(
      habits.map(async (habit) => {
        while (run.isWorking) await habit(program);
      }),
    );
  });
  await requests.checkOrphans();
  if (isCalm) requests.checkFolders();
  await run.close();
  return run.marks;
}

class Program {
  readonly actor: Actor;
  readonly #run: RecipeWorld;
  readonly #requests: LockRequests;
  readonly #isCalm: boolean;
  readonly #locks: LockManager;
  #ownNames = 0;

  constructor(run: RecipeWorld, actor: Actor, requests: LockRequests, isCalm: boolean) {
    this.actor = actor;
    this.#run = run;
    this.#requests = requests;
    this.#isCalm = isCalm;
    this.#locks = lockManager(actor.client, requests.path);
  }

  knownName(): string {
    return KNOWN_NAMES[this.actor.between([0, KNOWN_NAMES.length - 1])] ?? 'a';
  }

  /** A new name that no other client wants. */
  ownName(): string {
    return `${this.actor.name}-${this.#ownNames++}`;
  }

  /** The new name that all clients want now, or wanted so many intervals ago. */
  commonName(ago = 0): string {
    return `order-${Math.floor(this.#run.world.nowMs / NEW_NAME_MS) - ago}`;
  }

  anyName(): string {
    if (this.actor.chance(0.35)) return this.ownName();
    return this.actor.chance(0.5) ? this.knownName() : this.commonName(this.actor.between([0, 1]));
  }

  /** Most calls then come within a round trip of each other, and the others during a short hold. */
  untilNextName(): Promise<void> {
    const ms = Math.ceil(NEW_NAME_MS - (this.#run.world.nowMs % NEW_NAME_MS));
    return this.actor.pause([ms, ms + (this.actor.chance(0.7) ? 2 : 40)]);
  }

  /** Requests, works and releases, once. Only a request with a limit or with `ifAvailable` may come to nothing. */
  async request(wanted: string | readonly string[], holdMs?: readonly [number, number]): Promise<void> {
    const { actor } = this;
    const options = this.#options();
    const names = [...new Set([wanted].flat())];
    const mayGiveUp = 'timeoutMs' in options || 'signal' in options || 'ifAvailable' in options;
    const request = this.#requests.asking({ actor, names, mode: options.mode, isManaged: true, mayGiveUp });
    // A program may make a manager for each call.
    const locks = actor.chance(0.2) ? lockManager(actor.client, this.#requests.path) : this.#locks;
    let isAnswered = false;
    let signal: AbortSignal | undefined;
    try {
      await locks.request(wanted, options, (lock) => {
        isAnswered = true;
        if (lock !== null) {
          signal = lock.signal;
          if (names.length > 1) this.#run.mark('held as one');
          const hold = this.#requests.granted(request, lock);
          return holdMs ? actor.pause(holdMs).then(() => this.#workAndEnd(hold)) : this.#workAndEnd(hold);
        }
        if (!options.ifAvailable || (this.#isCalm && this.#requests.isAlone(request)))
          this.#run.violation(`R-FIFO: ${actor.name} is refused ${names} without a cause`);
        return this.#requests.refused(request);
      });
      if (!isAnswered) this.#run.violation(`R-MUTEX: the request of ${actor.name} for ${names} has not called back`);
    } catch (error) {
      // The callback has read its signal, so a loss takes its result.
      if (signal?.aborted && error === signal.reason && signal.reason.reason !== 'RELEASED') return;
      if (isAnswered) throw error;
      if (error instanceof AcquireTimeoutError && options.timeoutMs !== undefined) this.#run.mark('timed out');
      else if (error instanceof GaveUp) this.#run.mark('gave up');
      else if (isRetryable(error) && options.ifAvailable) this.#run.mark('failed');
      else throw error;
    } finally {
      this.#requests.ended(request);
    }
  }

  /** Takes the same lock through the other recipe. Some writers downgrade. */
  async useReadWriteLock(name: string): Promise<void> {
    const { actor } = this;
    const { readLock, writeLock } = new InterProcessReadWriteLock(actor.client, `${this.#requests.path}/${name}`);
    const mode = this.#mode();
    const request = this.#requests.asking({ actor, names: [name], mode, isManaged: false });
    let held = await acquired(this.#run, actor, mode === 'shared' ? readLock : writeLock, undefined);
    if (held === undefined) return this.#requests.ended(request);
    let hold = this.#requests.granted(request, held);
    if (mode === 'exclusive' && actor.chance(0.4)) {
      const owner = held;
      const claim = { names: [name], share: READER_SHARE };
      const reading = await acquired(
        this.#run,
        actor,
        { acquire: (limit) => readLock.acquire({ ...limit, owner }) },
        claim,
      );
      if (reading !== undefined) {
        hold = this.#requests.downgraded(hold, reading);
        held = reading;
        await owner.release().catch(onlyRetryable);
      }
    }
    await this.#workAndEnd(hold);
    await held.release().catch(onlyRetryable);
  }

  async query(): Promise<void> {
    const before = this.#requests.of(this.actor).filter(({ isManaged, mayGiveUp }) => isManaged && !mayGiveUp);
    const { held, pending } = await this.#locks.query();
    const clientId = toHex(this.actor.client.sessionId);
    // A request and its hold have the same array of names.
    const lasting = this.#requests.of(this.actor).filter(({ names }) => before.some((each) => each.names === names));
    for (const { names, mode } of lasting) {
      const isShown = (name: string) =>
        [...held, ...pending].some((info) => info.name === name && info.mode === mode && info.clientId === clientId);
      if (!names.every(isShown)) this.#run.violation(`R-CALLS: the query of ${this.actor.name} lacks its ${names}`);
      this.#run.mark('queried');
    }
  }

  #mode(): Mode {
    return this.actor.chance(0.3) ? 'shared' : 'exclusive';
  }

  #options(): LockRequestOptions & { readonly mode: Mode } {
    const { actor } = this;
    // A short limit strikes while the first transaction is under way.
    const limitMs = () => [0, actor.chance(0.4) ? 10 : 2000] as const;
    return {
      mode: this.#mode(),
      ...(actor.chance(0.2) && { timeoutMs: actor.between(limitMs()) }),
      ...(actor.chance(0.15) ? { ifAvailable: true } : actor.chance(0.2) && { signal: actor.abortAfter(limitMs()) }),
    };
  }

  /** Some callbacks return at once, without a promise. */
  #workAndEnd(hold: Hold): Promise<void> | void {
    const { actor } = this;
    if (actor.chance(0.25)) return this.#requests.releasing(hold);
    const work = async () => {
      const pauseMs = [0, actor.chance(0.5) ? 5 : 100] as const;
      for (let count = actor.between([1, 3]); count > 0 && this.#requests.mayWork(hold); count--)
        await actor.pause(pauseMs);
      this.#requests.mayWork(hold);
      this.#requests.releasing(hold);
    };
    return work();
  }
}
