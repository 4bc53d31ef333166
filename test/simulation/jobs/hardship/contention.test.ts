/** Quick producers replace, remove and add a few ids all the time, beside slow workers and a slow producer. */

import { it } from 'vitest';
import { Draws } from '../../../../simulator/src/machine/random.ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { QUEUE } from '../job-checker.fixture.ts';
import { jobLife } from './job-life.fixture.ts';
import { JobService, type Queue } from './job-service.fixture.ts';

const file = 'test/simulation/jobs/hardship/contention.test.ts';
const SEEDS = 40;
/** For a call, an ending, and a job that nobody else touches. It is far less than the contention lasts. */
const WITHIN_MS = 4_000;
const ROLES = ['worker', 'worker', 'slow producer', 'quick producer', 'quick producer'] as const;

class Contention {
  readonly run: RecipeWorld;
  readonly service: JobService;
  /** The contested ids, each with its key. */
  readonly #hot: readonly { readonly id: string; readonly key: string | undefined }[];
  readonly #onlyReplaces: boolean;

  constructor(life: Life) {
    const draws = new Draws(life.seed, 'contention');
    this.run = new RecipeWorld({ ...jobLife(life), actors: ROLES.length, workMs: 7_000 });
    this.service = new JobService(this.run);
    this.#hot = Array.from({ length: draws.between([1, 2], 0) }, (_, n) => ({
      id: `hot${n}`,
      key: draws.chance(0.5, 1, n) ? 'K1' : undefined,
    }));
    this.#onlyReplaces = draws.chance(0.5, 2);
    for (const [index, { name }] of this.run.actors.entries()) {
      const ms = draws.between([10, 30], 3, index);
      if (ROLES[index] !== 'quick producer') this.run.world.network.shape('s1', name, { delayMs: [ms, ms] });
    }
  }

  async play(actor: Actor): Promise<void> {
    const { run, service } = this;
    const queue = await service.open(actor);
    const role = ROLES[run.actors.indexOf(actor)];
    if (role === 'worker') await this.#work(actor, queue);
    else if (role === 'quick producer')
      await service.produce(actor, () => this.#contest(actor, queue).then(() => actor.pause([0, 10])));
    else await service.produce(actor, () => Promise.all([this.#contest(actor, queue), this.#addOther(actor, queue)]));
    await queue.close();
  }

  #work(actor: Actor, queue: Queue): Promise<void> {
    const { run } = this;
    return this.service.work(actor, queue, { concurrency: 4, maxCrashes: 100 }, async (job) => {
      if (job.id.startsWith('hot')) run.mark('a contested job ran');
      await actor.pause([0, 60]);
      const { tree } = run.server.database;
      const [claim] = run
        .childrenOf(`${QUEUE}/running`)
        .map((name) => `${QUEUE}/running/${name}`)
        .filter((path) => tree.czxid(tree.find(path) as never) === job.token && path.includes(job.id));
      const { sessionId } = actor.client;
      // The claims of a lost session stay until it expires.
      const isOurs = () => this.#lives(actor) && actor.client.sessionId === sessionId;
      if (claim !== undefined && !job.signal.aborted)
        this.#awaits(`the ending of ${job.id}`, () => isOurs() && run.server.database.tree.find(claim) !== undefined);
    });
  }

  #contest(actor: Actor, queue: Queue): Promise<unknown> {
    const { run, service } = this;
    const { id, key } = this.#hot[actor.between([0, this.#hot.length - 1])] ?? { id: '' };
    const call = this.#onlyReplaces ? 0 : actor.between([0, 4]);
    if (call === 3) return this.#call(actor, 'remove', async () => (await queue.remove(id)) && run.mark('remove'));
    if (call === 4) return this.#call(actor, 'promote', () => queue.promote(id));
    const task = service.newTask({ id, key, ifKnown: call === 2 ? 'ignore' : 'replace' });
    service.mayBeGone.add(task.data.value);
    return this.#call(actor, `add of ${id}`, () => service.add(queue, [task]));
  }

  async #addOther(actor: Actor, queue: Queue): Promise<void> {
    const { run, service } = this;
    const task = service.newTask({ key: actor.chance(0.3) ? 'K1' : undefined });
    const [added] = await this.#call(actor, 'add', () => service.add(queue, [task]));
    const tickets = () =>
      run.childrenOf(`${QUEUE}/waiting`).flatMap((number) => run.childrenOf(`${QUEUE}/waiting/${number}`));
    const isUnfinished = () => service.checker.fates.get(task.data.value) === 'unfinished';
    const isWaiting = () => tickets().some((name) => name.includes(added?.id ?? ''));
    this.#awaits(`the start of ${task.data.value}`, () => isUnfinished() && isWaiting());
    await actor.pause([50, 250]);
  }

  async #call<Result>(actor: Actor, what: string, call: () => Promise<Result>): Promise<Result> {
    const wait = this.#awaits(`the ${what} by ${actor.name}`, () => this.#lives(actor));
    return await call().finally(wait.end);
  }

  #awaits(what: string, isDue: () => boolean) {
    return this.run.harm.awaits(what, { withinMs: WITHIN_MS, isDue });
  }

  #lives({ process }: Actor): boolean {
    return process.state !== 'dead';
  }
}

async function runContention(life: Life): Promise<Marks> {
  const contention = new Contention(life);
  await contention.service.play((actor) => contention.play(actor));
  return await contention.service.finish();
}

it('contested jobs hold up no other job, and each call and ending ends', seeded(SEEDS), async () => {
  const covers = [...FAULTS, 'a contested job ran', 'replaced', 'replaced while running', 'ignored', 'remove'];
  await runLives({ name: 'contested jobs hold up no other job', file, covers, seeds: SEEDS, run: runContention });
});
