/**
 * A queue in use is destroyed, or loses some or all of its znodes by hand. Each process would make it anew with another
 * number of partitions. Only the jobs whose znodes were deleted may suffer.
 */

import { it } from 'vitest';
import { hasCode } from 'zookeeper-client-ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { QUEUE } from '../job-checker.fixture.ts';
import { jobLife } from './job-life.fixture.ts';
import { type Attempt, JobService, type Queue } from './job-service.fixture.ts';

const file = 'test/simulation/jobs/hardship/deletions.test.ts';
const SEEDS = 40;
const WORKERS = 3;
const PARTITIONS = [2, 3, 1, 8, 5, 4];
const KINDS = ['destroy', 'destroy and die', 'delete some', 'delete some', 'delete all'] as const;
/** A worker looks for missing znodes so often, and a repair takes a few more looks. */
const LOOK_MS = 15_000 + 3_000;

class Deletions {
  readonly run: RecipeWorld;
  readonly service: JobService;
  readonly #kind: (typeof KINDS)[number];
  /** The paths whose deletion was sent. */
  readonly #doomed = new Set<string>();
  /** The values that were stored when a znode was deleted, or while one was missing. */
  readonly #damaged = new Set<string>();
  /** The attempts whose claims may still be there, with the znodes that they stand on. */
  readonly #footings = new Map<Attempt, readonly string[]>();
  /** The claims that the tree has had: their zxid and job → their path. */
  readonly #claims = new Map<string, string>();
  #storedBefore: JobService['checker']['stored'] = [];
  #head = '';
  #isDeleting = false;

  constructor(life: Life) {
    this.#kind = KINDS[life.seed % KINDS.length] ?? 'destroy';
    const isByHand = this.#kind.startsWith('delete');
    this.run = new RecipeWorld({
      ...jobLife(life),
      actors: PARTITIONS.length,
      workMs: 8_000,
    });
    this.service = new JobService(this.run, {
      pauseMs: LOOK_MS,
      mayLackZnodes: true,
      mayPass: (_, earlier) => isByHand && this.#damaged.has(earlier),
      expects: (error) => isByHand && hasCode(error, 'NO_NODE'),
      // A worker that was frozen after its take can't know that somebody has deleted its claim or its znode since.
      nameOf: (_, { id, token, data }) =>
        this.#claimAndWorkerOf(id, token).some((path) => this.#doomed.has(path))
          ? `${data.value} without the claim ${token}`
          : data.value,
      onStart: (attempt) => this.#follow(attempt),
    });
    this.run.afterEachTransaction(() => this.#observe());
  }

  async play(actor: Actor): Promise<void> {
    const { run, service } = this;
    const index = run.actors.indexOf(actor);
    const queue = await service.open(actor, {
      partitions: PARTITIONS[index],
      keepDone: { count: run.world.seed % 2 === 0 ? 4 : 100 },
    });
    if (index === 0) await Promise.all([this.#operate(actor, queue), this.#work(actor, queue)]);
    else if (index < WORKERS) await this.#work(actor, queue);
    else if (index < PARTITIONS.length - 1) await service.produce(actor, () => this.#add(actor, queue));
    else if (this.#kind.startsWith('destroy')) await this.#destroy(actor, queue);
    await queue.close();
  }

  #work(actor: Actor, queue: Queue): Promise<void> {
    const { run, service } = this;
    const options = { concurrency: actor.between([1, 3]), maxCrashes: 100 };
    return service.work(actor, queue, options, () => {
      run.perhapsFreeze(actor);
      return actor.pause([50, 500]);
    });
  }

  async #add(actor: Actor, queue: Queue): Promise<void> {
    const { service } = this;
    const newTask = () =>
      service.newTask({
        key: actor.chance(0.5) ? `K${actor.between([0, 3])}` : undefined,
        delayMs: actor.chance(0.2) ? actor.between([1, 1_500]) : 0,
      });
    await service.add(queue, Array.from({ length: actor.between([1, 4]) }, newTask));
    await actor.pause([0, 600]);
  }

  async #destroy(actor: Actor, queue: Queue): Promise<void> {
    const { run, service } = this;
    await actor.pause([1_000, 5_000]);
    if (this.#kind === 'destroy and die')
      run.afterEach(() => {
        if (!this.#isDestroyed || actor.process.state === 'dead' || !actor.chance(0.05)) return;
        run.mark('the destroyer died halfway');
        run.world.kill(actor.process);
      });
    let isDone = false;
    await service.produce(actor, async () => {
      if (isDone) return await actor.pause([200, 200]);
      await queue.destroy();
      run.mark('destroyed');
      isDone = true;
    });
  }

  /** The first actor never dies. It deletes by hand, and in the end it adds a job, which must run. */
  async #operate(actor: Actor, queue: Queue): Promise<void> {
    const { run, service } = this;
    let isDue = this.#kind.startsWith('delete');
    await service.produce(
      actor,
      async () => {
        await actor.pause(isDue ? [1_000, 5_000] : [200, 200]);
        if (!isDue || !run.isWorking) return;
        isDue = false;
        await this.#deleteByHand(actor, this.#kind === 'delete all' ? 1 : actor.between([5, 70]) / 100);
        // A queue that has lost only its flag is paused.
        await service.insist(() => queue.resume());
      },
      () => service.add(queue, [service.newTask()]),
    );
  }

  async #deleteByHand(actor: Actor, share: number): Promise<void> {
    const below = (path: string): string[] => [
      ...this.run.childrenOf(path).flatMap((name) => below(`${path}/${name}`)),
      path,
    ];
    const remove = (path: string) =>
      actor.client.delete(path).catch((error) => hasCode(error, 'NO_NODE', 'NOT_EMPTY') || Promise.reject(error));
    this.#isDeleting = true;
    for (let round = 0; round < (share === 1 ? 3 : 1); round++)
      for (const path of below(QUEUE).filter(() => actor.chance(share))) {
        this.#doomed.add(path);
        await this.service.insist(() => remove(path));
      }
    this.#isDeleting = false;
    this.run.mark('deleted by hand');
  }

  get #isDestroyed(): boolean {
    return this.#head.startsWith('{"jobQueue":0');
  }

  #observe(): void {
    const { run, service } = this;
    const { tree } = run.server.database;
    const root = tree.find(QUEUE);
    const head = Buffer.from((root && tree.data(root)) ?? []).toString();
    if (head.startsWith('{"jobQueue":1') && this.#head !== head && service.added.size > 0) run.mark('made anew');
    this.#head = head;
    for (const name of run.childrenOf(`${QUEUE}/running`)) {
      const path = `${QUEUE}/running/${name}`;
      this.#claims.set(`${tree.czxid(tree.find(path) as never)} ${name.split('-')[2]}`, path);
      if (this.#isDestroyed) this.#doomed.add(path);
    }
    for (const { id, value } of [...this.#storedBefore, ...service.checker.stored]) {
      if (this.#isDestroyed || this.#doomed.has(`${QUEUE}/jobs/${id}`)) service.mayBeGone.add(value);
      if (this.#isDeleting || service.checker.flaw !== undefined) this.#damaged.add(value);
    }
    this.#storedBefore = service.checker.stored;
    for (const attempt of this.#footings.keys()) this.#excuse(attempt);
  }

  #follow(attempt: Attempt): void {
    const { id, token } = attempt.job;
    this.#footings.set(attempt, [...this.#claimAndWorkerOf(id, token), `${QUEUE}/jobs/${id}`]);
    this.#excuse(attempt);
  }

  #claimAndWorkerOf(id: string, token: bigint): string[] {
    const claim = this.#claims.get(`${token} ${id}`) ?? '';
    return [claim, `${QUEUE}/workers/${claim.slice(claim.lastIndexOf('/') + 1).split('-')[0]}`];
  }

  #excuse(attempt: Attempt): void {
    const footing = this.#footings.get(attempt) ?? [];
    const hasLostKey = this.#doomed.has(`${QUEUE}/keys/${attempt.job.key}`);
    attempt.isExcused ||= hasLostKey && this.#damaged.has(attempt.job.data.value);
    if (!footing.some((path) => this.#doomed.has(path))) return;
    this.run.mark('a running job lost a znode');
    attempt.isExcused = true;
    attempt.activity.giveUp();
    this.#footings.delete(attempt);
  }
}

async function runDeletions(life: Life): Promise<Marks> {
  const deletions = new Deletions(life);
  await deletions.service.play((actor) => deletions.play(actor));
  return await deletions.service.finish();
}

it(
  'a queue that is destroyed or half deleted runs the jobs that it still has, and new ones',
  seeded(SEEDS),
  async () => {
    const covers = [
      ...FAULTS,
      ...['destroyed', 'the destroyer died halfway', 'deleted by hand', 'made anew', 'a running job lost a znode'],
    ];
    await runLives({
      name: 'a queue that is destroyed or half deleted',
      file,
      covers,
      seeds: SEEDS,
      run: runDeletions,
    });
  },
);
