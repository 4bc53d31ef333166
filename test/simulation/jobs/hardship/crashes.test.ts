/**
 * Some jobs kill their process, which serves one queue or two, and is started again. The server is away for longer than a
 * session lasts. J-BLAME: a job fails for crashes only if it was last alone in its process, and the server was no cause.
 */

import { it } from 'vitest';
import type { Job } from 'zookeeper-recipes-ts';
import { Draws } from '../../../../simulator/src/machine/random.ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, isDead, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import type { Task } from '../job-checker.fixture.ts';
import { jobLife } from './job-life.fixture.ts';
import { JobService, pauseOrAbort, type Queue } from './job-service.fixture.ts';

const file = 'test/simulation/jobs/hardship/crashes.test.ts';
const SEEDS = 40;
const JOB_MS_MAX = 2_500;
const REVIVAL_MS = 500;
/** A client gives up its session after 5 s at most. */
const OUTAGE_MS = 6_000;
const OUTAGE_EVERY_MS = 9_000;
const OUTAGES = 3;
const SERVER_WAS_AWAY = 'the server was away';

/** A claim, from its take until its worker's znode is gone. */
interface Taken {
  readonly actor: Actor;
  readonly at: number;
  /** The server went away while the process was well. */
  metOutage: boolean;
}

/** A claim that was lost to an outage, until a worker tells of that outage or recovers the job. */
interface Untold {
  readonly id: string;
  readonly folder: string;
  readonly name: string;
  readonly witness: Actor;
  readonly lostAt: number;
}

class Crashes {
  readonly run: RecipeWorld;
  readonly services: readonly [JobService, ...JobService[]];
  readonly #draws: Draws;
  readonly #maxCrashes: number;
  readonly #killers = new Set<string>();
  readonly #killersMax: number;
  readonly #hasOutages: boolean;
  /** By the path of the claim. */
  readonly #taken = new Map<string, Taken | 'lost'>();
  /** By the job's id: why its last crash was not its own. */
  readonly #alibis = new Map<string, string | undefined>();
  readonly #untold = new Set<Untold>();
  /** The attempts whose signals have fired. To ask the signal of a dead process would fire it. */
  readonly #aborted = new WeakSet<Job<Task>>();
  readonly #buried = new Set<Actor>();
  #outageEndsAt = 0;

  constructor(life: Life) {
    const draws = new Draws(life.seed, 'crashes');
    this.#draws = draws;
    this.#hasOutages = draws.chance(0.4, 0);
    this.#killersMax = draws.between([this.#hasOutages ? 0 : 1, 4], 1);
    this.#maxCrashes = draws.between([1, 3], 2);
    const workMs = this.#hasOutages ? OUTAGES * OUTAGE_EVERY_MS + 2_000 : 10_000;
    const actors = 1 + draws.between([1, 3], 3);
    const run = new RecipeWorld({ ...jobLife(life), actors, workMs });
    this.run = run;
    const newService = (name: string) =>
      new JobService(run, {
        queue: `/${name}`,
        log: `/log-${name}`,
        // A suspect waits for the other jobs to end, and then they wait for it.
        pauseMs: 2 * JOB_MS_MAX + REVIVAL_MS,
        onStart: ({ job }) => job.signal.addEventListener('abort', () => this.#aborted.add(job)),
        expects: (error) => /^TooManyCrashes/.test(String(error)),
      });
    this.services = draws.chance(0.5, 4) ? [newService('a'), newService('b')] : [newService('a')];
    run.afterEachTransaction(() => {
      for (const service of this.services) this.#followClaims(service);
    });
    run.afterEach(() => this.#reviveTheDead());
    for (let n = 1; n <= OUTAGES && this.#hasOutages; n++)
      run.world.at(n * OUTAGE_EVERY_MS - OUTAGE_MS, () => this.#takeServerAway());
  }

  async play(actor: Actor): Promise<void> {
    const serve = async (service: JobService) => {
      const queue = await service.open(actor, { keepDone: { count: 100 } });
      const options = { concurrency: actor.between([2, 5]), maxCrashes: this.#maxCrashes };
      if (actor === this.run.actors[0]) await this.#produce(actor, service, queue);
      else await service.work(actor, queue, options, (job) => this.#perform(actor, job), this.#isOver);
      await queue.close();
    };
    await Promise.all(this.services.map(serve));
  }

  checkKillers(): void {
    for (const value of this.#killers) {
      const fate = this.services.map(({ checker }) => checker.fates.get(value)).find((each) => each !== undefined);
      if (fate === 'failed') this.run.mark('a killer failed');
      else if (fate !== undefined) this.run.violation(`J-BLAME: the killer ${value} is ${fate}`);
    }
  }

  readonly #isOver = (): boolean => this.services.every(({ isOver }) => isOver);

  async #produce(actor: Actor, service: JobService, queue: Queue): Promise<void> {
    let count = 0;
    await service.produce(actor, async () => {
      if (count >= 15) return await actor.pause([200, 200]);
      const tasks = Array.from({ length: actor.between([1, 5]) }, () => {
        const task = service.newTask({ key: actor.chance(0.3) ? `K${actor.between([0, 3])}` : undefined });
        if (this.#killers.size < this.#killersMax && actor.chance(0.3)) this.#killers.add(task.data.value);
        return task;
      });
      count += tasks.length;
      await service.add(queue, tasks);
      await actor.pause([0, 1_500]);
    });
    // The workers may all be dead for a moment, which must not end the run.
    while (!this.#isOver()) await actor.pause([200, 400]);
  }

  async #perform(actor: Actor, { data: { value }, signal }: Job<Task>): Promise<void> {
    const { run } = this;
    const draw = (max: number) => this.#draws.between([0, max], 5, Number(value.split('.')[1]));
    if (!this.#killers.has(value)) return await pauseOrAbort(actor, draw(draw(1) ? JOB_MS_MAX : 100), signal);
    if (draw(1)) await pauseOrAbort(actor, draw(JOB_MS_MAX), signal);
    run.world.at(run.world.nowMs, () => run.world.kill(actor.process));
    await new Promise(() => undefined);
  }

  #reviveTheDead(): void {
    const { run } = this;
    for (const actor of run.actors) {
      if (!isDead(actor) || this.#buried.has(actor)) continue;
      this.#buried.add(actor);
      run.world.at(run.world.nowMs + REVIVAL_MS, () => this.#isOver() || run.revive(actor));
    }
  }

  #takeServerAway(): void {
    const { run } = this;
    if (!run.isServing) return;
    run.mark('a long outage');
    for (const taken of this.#taken.values())
      if (taken !== 'lost') taken.metOutage ||= taken.actor.party.undisturbedMs > run.world.nowMs - taken.at;
    this.#outageEndsAt = run.world.nowMs + OUTAGE_MS;
    run.restartServer(OUTAGE_MS, false);
  }

  #followClaims({ path, checker }: JobService): void {
    const { run } = this;
    const { tree } = run.server.database;
    for (const name of run.childrenOf(`${path}/running`)) {
      const [worker, , id = ''] = name.split('-');
      const claim = `${path}/running/${name}@${tree.czxid(tree.find(`${path}/running/${name}`) as never)}`;
      const znode = tree.find(`${path}/workers/${worker}`);
      const taken = this.#taken.get(claim);
      if (znode !== undefined && taken === undefined) {
        const actor = [...run.actors, ...this.#buried].find(({ client }) => client.sessionId === tree.owner(znode));
        if (actor !== undefined) this.#taken.set(claim, { actor, at: run.world.nowMs, metOutage: false });
      } else if (znode === undefined && taken !== 'lost') {
        const alibi = taken && this.#alibiOf(id, taken);
        this.#alibis.set(id, alibi);
        if (taken !== undefined && alibi === SERVER_WAS_AWAY)
          this.#untold.add({ id, folder: `${path}/running`, name, witness: taken.actor, lostAt: run.world.nowMs });
        this.#taken.set(claim, 'lost');
      }
    }
    this.#followWitnesses();
    for (const { id, value } of checker.stored) {
      const alibi = this.#alibis.get(id);
      if (alibi !== undefined && checker.fates.get(value) === 'failed')
        run.violation(`J-BLAME: ${value} has failed for crashes, but ${alibi}`);
    }
  }

  /**
   * A witness closes its former session first, and tells of the outage in its next one. If a fault stops it in between,
   * the others see just what a job leaves that has blocked its process, and that is a crash.
   */
  #followWitnesses(): void {
    const { run } = this;
    const { tree } = run.server.database;
    for (const untold of this.#untold) {
      const { id, folder, name, witness, lostAt } = untold;
      const [running, claim] = [tree.find(folder), tree.find(`${folder}/${name}`)];
      if (running === undefined) continue;
      const isTold = claim !== undefined && tree.mzxid(running) > tree.czxid(claim);
      const isStopped = witness.undisturbedMs < run.world.nowMs - lostAt;
      if (isStopped && !isTold) {
        this.#alibis.delete(id);
        run.mark('a witness was stopped before it could tell');
      }
      if (isTold || isStopped || claim === undefined) this.#untold.delete(untold);
    }
  }

  #alibiOf(id: string, { actor, at, metOutage }: Taken): string | undefined {
    const attempts = this.services.flatMap((service) => [...service.attempts]);
    const other = attempts.find(({ actor: by, job }) => by === actor && job.id !== id && !this.#aborted.has(job));
    // Only a process that reaches the server again can tell the others of the outage.
    const isBack = this.run.world.nowMs - actor.party.undisturbedMs <= this.#outageEndsAt + 1;
    const wasWell = actor.process.state === 'running' && actor.thawedAt < at && isBack;
    if (other !== undefined) this.run.mark('crashed in company');
    else if (metOutage && wasWell) this.run.mark('lost to an outage');
    else return undefined;
    return other === undefined ? SERVER_WAS_AWAY : `${other.job.data.value} ran beside it`;
  }
}

async function runCrashes(life: Life): Promise<Marks> {
  const crashes = new Crashes(life);
  const [first, ...others] = crashes.services;
  await first.play((actor) => crashes.play(actor));
  crashes.checkKillers();
  for (const service of others) service.checkEnd();
  return await first.finish();
}

it('jobs that kill their process fail, and no job fails for others or for the server', seeded(SEEDS), async () => {
  const covers = [...FAULTS, 'a killer failed', 'crashed in company', 'a long outage', 'lost to an outage'];
  await runLives({ name: 'jobs that kill their process', file, covers, seeds: SEEDS, run: runCrashes });
});
