/** Producers press on a queue that has a hard quota. It comes before the first job or later, also below the usage. */

import { it } from 'vitest';
import { hasCode } from 'zookeeper-client-ts';
import { Draws } from '../../../../simulator/src/machine/random.ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { QUEUE } from '../job-checker.fixture.ts';
import { jobLife } from './job-life.fixture.ts';
import { JobService, type NewTask, Planned, type Queue } from './job-service.fixture.ts';

const file = 'test/simulation/jobs/hardship/quotas.test.ts';
const SEEDS = 40;
const WORKERS = 3;
const CONCURRENCY_MAX = 4;
const KEYS = 4;
const BULK_MAX = 30;
/**
 * Beyond the empty queue. The servers let a whole bulk pass if its first znode fits. Its records, and those of the jobs
 * before it, must leave room for the workers and a take.
 */
const ROOM = { count: 2 * (BULK_MAX + WORKERS + 4), bytes: 4_000 };
/** More than a job's record takes. */
const RECORD_BYTES = 200;
/** Without a quota, producers stop at this. */
const BACKLOG_MAX = 80;
const DELAY_MS_MAX = 1_000;
/** A worker that has deleted tickets may die. Another one then finds that at its next regular look. */
const LOOK_MS = 15_000;

class Quota {
  readonly run: RecipeWorld;
  readonly service: JobService;
  readonly #limit: 'count' | 'bytes';
  readonly #isLate: boolean;
  readonly #bulkMax: number;
  readonly #keyShare: number;
  readonly #workersJoinLate: boolean;
  readonly #hasFollowUp: (value: string) => boolean;
  #max: number | undefined;

  constructor(life: Life) {
    const draws = new Draws(life.seed, 'quota');
    this.#limit = draws.chance(0.5, 0) ? 'count' : 'bytes';
    this.#isLate = draws.chance(0.5, 1);
    this.#bulkMax = draws.chance(0.5, 2) ? BULK_MAX : 1;
    this.#keyShare = [0, 0.5, 1][draws.between([0, 2], 3)] ?? 0;
    this.#workersJoinLate = draws.chance(0.4, 4);
    const hasFollowUps = draws.chance(0.5, 5);
    this.#hasFollowUp = (value) => hasFollowUps && /[05]$/.test(value);
    this.run = new RecipeWorld({ ...jobLife(life), actors: WORKERS + 2, workMs: 8_000 });
    this.service = new JobService(this.run, {
      pauseMs: this.#limit === 'count' ? LOOK_MS : DELAY_MS_MAX + 3_000,
      mayLackZnodes: this.#limit === 'count',
      mayPass: (value) => this.#limit === 'count' && value.endsWith('+'),
      hasFollowUp: this.#hasFollowUp,
      expects: (error) => hasCode(error, 'QUOTA_EXCEEDED'),
    });
    this.run.afterEach((changed) => changed && this.service.checker.flaw && this.run.mark('tickets were missing'));
  }

  async play(actor: Actor): Promise<void> {
    const { run, service } = this;
    const index = run.actors.indexOf(actor);
    const queue = await service.open(actor);
    if (index >= WORKERS) await service.produce(actor, () => this.#press(actor, queue));
    else await Promise.all([index === 0 && this.#operate(actor, queue), this.#work(actor, queue)]);
    await queue.close();
  }

  async #work(actor: Actor, queue: Queue): Promise<void> {
    if (this.#workersJoinLate) await actor.pause([2_000, 3_000]);
    const options = {
      concurrency: actor.between([1, CONCURRENCY_MAX]),
      attempts: 2,
      retryPauseMs: 100,
      maxCrashes: 100,
    };
    await this.service.work(actor, queue, options, async ({ attempt }) => {
      this.run.perhapsFreeze(actor);
      await actor.pause([50, 350]);
      if (attempt === 1 && actor.chance(0.1)) throw new Planned('planned');
    });
  }

  async #press(actor: Actor, queue: Queue): Promise<void> {
    const { service } = this;
    await actor.pause(this.#bulkMax === 1 ? [10, 60] : [20, 200]);
    if (this.#max === undefined && (!this.#isLate || service.checker.stored.length >= BACKLOG_MAX)) return;
    const tasks = Array.from({ length: actor.between([1, this.#bulkMax]) }, () =>
      service.newTask({
        key: actor.chance(this.#keyShare) ? `K${actor.between([0, KEYS - 1])}` : undefined,
        delayMs: actor.chance(0.1) ? actor.between([1, DELAY_MS_MAX]) : 0,
      }),
    );
    await this.#offer(queue, tasks);
  }

  /** False if the queue refuses. */
  async #offer(queue: Queue, tasks: readonly NewTask[]): Promise<boolean> {
    try {
      await this.service.add(queue, tasks);
      return true;
    } catch (error) {
      if (!hasCode(error, 'QUOTA_EXCEEDED')) throw error;
      this.run.mark(`refused for its ${this.#limit}`);
      return false;
    }
  }

  /** In the end it adds a job, which a queue that has drained must accept. */
  #operate(actor: Actor, queue: Queue): Promise<void> {
    const { run, service } = this;
    const step = async () => {
      if (this.#max === undefined) await this.#setFirstQuota(actor, queue);
      await actor.pause([500, 500]);
      if (this.#max === undefined || !this.#lacksBytesForFollowUps(this.#max)) return;
      run.mark('only follow-ups were left');
      await service.insist(() => this.#setQuota(actor, run.server.database.tree.usageOf(QUEUE).bytes + RECORD_BYTES));
    };
    return service.produce(actor, step, async () => {
      const wait = run.awaits('room for a job', () => service.checker.isDrained, this.#limit === 'count' ? LOOK_MS : 0);
      do await step();
      while (!service.checker.isDrained || !(await this.#offer(queue, [service.newTask({ key: 'K1' })])));
      wait.end();
    });
  }

  /** Every job that can run has run, and must store a follow-up. Only the loss of a job could make room for that. */
  #lacksBytesForFollowUps(max: number): boolean {
    const { run, service } = this;
    if (this.#limit !== 'bytes' || !run.isServing) return false;
    const namesIn = (state: string) =>
      run.childrenOf(`${QUEUE}/${state}`).flatMap((number) => run.childrenOf(`${QUEUE}/${state}/${number}`));
    const blocked = new Set(namesIn('blocked'));
    const others = service.checker.stored.filter(({ ticket }) => !blocked.has(ticket));
    return (
      run.server.database.tree.usageOf(QUEUE).bytes + RECORD_BYTES > max &&
      namesIn('waiting').length + namesIn('delayed').length === 0 &&
      others.length > 0 &&
      others.every(({ value, hasEnded }) => !hasEnded && this.#hasFollowUp(value))
    );
  }

  async #setFirstQuota(actor: Actor, queue: Queue): Promise<void> {
    const { run } = this;
    await queue.resume();
    if (this.#isLate) await actor.pause([500, 3_000]);
    if (!run.isServing) await actor.pause([1_000, 1_000]);
    const usage = run.server.database.tree.usageOf(QUEUE)[this.#limit];
    const folders = this.#limit === 'count' ? 15 + 5 * run.childrenOf(`${QUEUE}/waiting`).length : 0;
    const max = Math.max(folders + ROOM[this.#limit], Math.floor((usage * actor.between([70, 110])) / 100));
    if (max < usage) run.mark('a quota below the usage');
    await this.service.insist(() => this.#setQuota(actor, max));
    // A fault may have delayed the quota while producers went on. It must still be the least one that the manual names.
    const unfinished = this.service.checker.stored.filter(({ hasEnded }) => !hasEnded).length;
    const least = folders + unfinished + KEYS + WORKERS * CONCURRENCY_MAX + 3;
    if (this.#limit !== 'count' || max >= least) return;
    run.mark('a quota came too late for its jobs');
    await this.service.insist(() => this.#setQuota(actor, least));
  }

  async #setQuota({ client }: Actor, max: number): Promise<void> {
    const folder = `/zookeeper/quota${QUEUE}`;
    const data = `count=-1,bytes=-1=;${this.#limit === 'count' ? 'count' : 'byte'}HardLimit=${max}`;
    await client.create(`${folder}/zookeeper_limits`, { parents: true, data, orSetData: true });
    await client
      .create(`${folder}/zookeeper_stats`, { data: 'count=0,bytes=0' })
      .catch((error) => hasCode(error, 'NODE_EXISTS') || Promise.reject(error));
    this.#max = max;
  }
}

async function runQuota(life: Life): Promise<Marks> {
  const quota = new Quota(life);
  await quota.service.play((actor) => quota.play(actor));
  return await quota.service.finish();
}

it('a queue at its quota loses no job, repeats none, and drains', seeded(SEEDS), async () => {
  const covers = [
    ...FAULTS,
    ...['refused for its count', 'refused for its bytes', 'a quota below the usage', 'tickets were missing'],
  ];
  await runLives({ name: 'a queue at its quota', file, covers, seeds: SEEDS, run: runQuota });
});
