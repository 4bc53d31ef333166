/**
 * A schedule among programs that are frozen, killed and cut off, over a server that restarts. The work takes its time, and
 * sometimes throws. SIM_SEEDS and SIM_SEED: see `seeds.fixture.ts`.
 */
import { describe, it } from 'vitest';
import type { SessionId } from 'zookeeper-client-ts';
import { type Ownership, type ScheduleOptions, schedule } from 'zookeeper-recipes-ts';
import type { Activity } from '../../support/simulator/harm/harm.ts';
import { type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, isDead, RecipeWorld } from './recipe-world.fixture.ts';

const file = 'test/simulation/recipe-faults/schedules.test.ts';
const PATH = '/tick';
const TICK_MS = 1_000;
const WORK_MS_MAX = 1_200;
const MARKS = [...FAULTS, 'frozen while holding', 'recorded', 'begun again', 'returned after the signal', 'threw'];

class WorkFailed extends Error {}

/** R-TICK: compares the work of all programs with the record on the server. */
class Ticks {
  readonly #run: RecipeWorld;
  readonly #missesNone: boolean;
  readonly #begun = new Set<number>();
  readonly #returned = new Map<number, { readonly actor: Actor; readonly sessionId: SessionId }>();
  readonly #working = new Map<Ownership, Actor>();
  /** The participants whose znode went while their attempt had no end. */
  readonly crashed = new Set<string>();
  #lastZxid = 0n;
  recorded = 0;

  constructor(run: RecipeWorld, missesNone: boolean) {
    this.#run = run;
    this.#missesNone = missesNone;
    run.afterEachTransaction(() => this.#checkRecord());
  }

  get #now(): number {
    return this.#run.actors[0]?.process.clock.wallTime() ?? 0;
  }

  /** The stored state, as far as it is about crashes. */
  get #state(): { begun?: { znode: string }; open?: { crashes: number; runBy?: string; retryAt?: number } } {
    const { tree } = this.#run.server.database;
    const node = tree.find(`${PATH}-schedule-state`);
    return JSON.parse((node !== undefined && Buffer.from(tree.data(node) ?? []).toString()) || '{}');
  }

  /** A tick that has crashed three times waits on purpose. */
  get pausesAfterCrashes(): boolean {
    if (this.crashed.size < 3) return false;
    const { crashes = 0, retryAt = 0 } = this.#state.open ?? {};
    return crashes >= 3 && retryAt > this.#now;
  }

  onBegin(actor: Actor, leadership: Ownership, tick: number): void {
    const fail = (why: string) => this.#run.violation(`R-TICK: ${actor.name} begins ${tick}, ${why}`);
    if (tick % TICK_MS !== 0 || tick > this.#now) fail('which is not due');
    if (tick <= this.recorded) fail('which is recorded as done');
    const earlier = this.#returned.get(tick);
    if (earlier !== undefined && this.#isAlive(earlier)) fail(`which ${earlier.actor.name} has done in a live session`);
    for (const [other, owner] of this.#working)
      if (!isDead(owner) && other.isHeld()) fail(`while ${owner.name} leads and works`);
    if (this.#begun.has(tick)) this.#run.mark('begun again');
    this.#begun.add(tick);
    this.#working.set(leadership, actor);
  }

  onUndone(leadership: Ownership): void {
    this.#working.delete(leadership);
  }

  onReturn(actor: Actor, leadership: Ownership, tick: number): void {
    this.#working.delete(leadership);
    this.#returned.set(tick, { actor, sessionId: leadership.sessionId });
  }

  #isAlive({ actor, sessionId }: { readonly actor: Actor; readonly sessionId: SessionId }): boolean {
    return actor.client.sessionId === sessionId && this.#run.server.database.sessions.has(sessionId);
  }

  #checkRecord(): void {
    const run = this.#run;
    const { tree, lastZxid } = run.server.database;
    // A server that recovers goes through what was.
    if (lastZxid <= this.#lastZxid) return;
    this.#lastZxid = lastZxid;
    const { begun, open } = this.#state;
    if (open?.runBy && begun && tree.find(`${PATH}/${begun.znode}`) === undefined) this.crashed.add(begun.znode);
    const node = tree.find(`${PATH}-last-run`);
    const tick = (node !== undefined && Date.parse(Buffer.from(tree.data(node) ?? []).toString())) || 0;
    if (tick === this.recorded) return;
    if (tick < this.recorded) run.violation(`R-TICK: the record goes back from ${this.recorded} to ${tick}`);
    if (!this.#returned.has(tick)) run.violation(`R-TICK: ${tick} is recorded, but its work has not returned`);
    const expected = this.recorded === 0 ? Math.min(...this.#begun) : this.recorded + TICK_MS;
    if (tick !== expected) {
      if (this.#missesNone) run.violation(`R-TICK: ${expected} was missed`);
      run.mark('missed');
    }
    this.recorded = tick;
    run.mark('recorded');
  }
}

async function runSchedule(life: Life, catchUp: ScheduleOptions['catchUp']): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 3 });
  const ticks = new Ticks(run, catchUp === 'all');
  const timing = life.seed % 2 === 0 ? { everyMs: TICK_MS } : { cron: '* * * * * *', timeZone: 'Europe/Berlin' };
  const working = new Map<Actor, Activity>();
  const stopped = new Set<Actor>();
  const isDue = () => !ticks.pausesAfterCrashes && run.actors.some((actor) => !isDead(actor) && !stopped.has(actor));
  const wait = run.awaits('the next tick', isDue, TICK_MS + WORK_MS_MAX);
  await run.play(async (actor) => {
    const { client, process, name } = actor;
    let begunAt = 0;
    // Only a program that was frozen at work runs so long.
    const isOverrun = (error: unknown) =>
      /has been running/.test(String(error)) && working.has(actor) && process.clock.now() - begunAt > WORK_MS_MAX;
    const isThirdCrash = (error: unknown) => /died or lost its session/.test(String(error)) && ticks.crashed.size >= 3;
    client.on('error', (error) => {
      if (!(error instanceof WorkFailed || isOverrun(error) || isThirdCrash(error)))
        run.violation(`R-TICK: ${name} reports ${error}`);
    });
    const work = async (leadership: Ownership, tick: Date) => {
      ticks.onBegin(actor, leadership, tick.getTime());
      begunAt = process.clock.now();
      const attempt = run.harm.attempts(actor.party, `the tick ${tick.getTime()}`, leadership.signal);
      working.set(actor, attempt);
      wait.served();
      run.perhapsFreeze(actor);
      await actor.pause(run.isWorking ? [0, WORK_MS_MAX] : [0, 50]);
      const { aborted, reason } = leadership.signal;
      working.delete(actor);
      attempt.finish();
      if (run.isWorking && actor.chance(aborted ? 0.3 : 0.1)) {
        ticks.onUndone(leadership);
        attempt.giveUp();
        run.mark('threw');
        throw aborted ? reason : new WorkFailed();
      }
      if (!aborted) return ticks.onReturn(actor, leadership, tick.getTime());
      run.mark('returned after the signal');
      ticks.onUndone(leadership);
      attempt.giveUp();
    };
    const start = () => {
      const stop = schedule(client, PATH, { ...timing, catchUp, id: name, retryPauseMs: 100 }, work);
      stopped.delete(actor);
      return () => {
        working.get(actor)?.finish();
        stopped.add(actor);
        return stop();
      };
    };
    let stop = start();
    while (run.isWorking) {
      await actor.pause([200, 1_000]);
      if (!actor.chance(0.03)) continue;
      await stop();
      stop = start();
    }
    // When the faults are over, the schedule must reach the present.
    const healedAt = process.clock.wallTime();
    while (ticks.recorded < healedAt) await actor.pause([100, 200]);
    await stop();
  });
  await run.until('R-TICK: no participant is left', () => run.childrenOf(PATH).length === 0);
  await run.close();
  return run.marks;
}

describe('in every seed', seeded(), () => {
  it("each tick is recorded once, and none is missed with catchUp 'all'", async () => {
    await runLives({
      name: 'each tick is recorded once',
      file,
      covers: MARKS,
      run: (life) => runSchedule(life, 'all'),
    });
  });

  it("no tick is recorded twice with catchUp 'once' or 'skip', and the schedule goes on", async () => {
    const run = (life: Life) => runSchedule(life, life.seed % 4 < 2 ? 'once' : 'skip');
    await runLives({ name: 'no tick is recorded twice', file, covers: [...MARKS, 'missed'], run });
  });
});
