/**
 * A queue keeps no done job, and producers use a few ids again and again. J-RESULT: an ended job swallows no later add,
 * and whoever has added a job gets its result, unless a fault has kept it from asking.
 */

import { it } from 'vitest';
import { hasCode } from 'zookeeper-client-ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { jobLife } from './job-life.fixture.ts';
import { JobService, type Queue } from './job-service.fixture.ts';

const file = 'test/simulation/jobs/hardship/retention.test.ts';
const SEEDS = 40;
const WORKERS = 2;

async function addAndWait(run: RecipeWorld, service: JobService, actor: Actor, queue: Queue): Promise<void> {
  const number = actor.between([0, 3]);
  const task = service.newTask({ id: `id${number}`, key: number < 2 ? 'K1' : undefined });
  const { value } = task.data;
  const { fates } = service.checker;
  const endedBefore = new Set([...fates.keys()].filter((each) => fates.get(each) === 'completed'));
  const begunAt = run.world.nowMs;
  const [added] = await service.add(queue, [task]);
  const result = await added?.result().catch((error: unknown) => {
    if (!hasCode(error, 'JOB_NOT_FOUND')) throw error;
    if (actor.party.undisturbedMs > run.world.nowMs - begunAt) run.violation(`J-RESULT: ${value} has no result`);
    run.mark('came too late for a result');
  });
  if (result !== undefined && added?.outcome === 'added' && result !== value)
    run.violation(`J-RESULT: ${value} gets the result of ${result}`);
  if (result !== undefined && endedBefore.has(result))
    run.violation(`J-RESULT: ${value} is swallowed by ${result}, which had ended`);
  if (result === value) run.mark('got its result');
  await actor.pause(actor.chance(0.1) ? [1_000, 4_000] : [0, 100]);
}

async function runRetention(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...jobLife(life), actors: WORKERS + 3, workMs: 10_000 });
  const service = new JobService(run);
  await service.play(async (actor) => {
    const isWorker = run.actors.indexOf(actor) < WORKERS;
    // Producers are not told the limit.
    const queue = await service.open(actor, { keepDone: isWorker ? { count: 0 } : undefined });
    if (!isWorker) await service.produce(actor, () => addAndWait(run, service, actor, queue));
    else
      await service.work(actor, queue, { concurrency: 2, maxCrashes: 100 }, () => {
        run.perhapsFreeze(actor);
        return actor.pause([0, 150]);
      });
    await queue.close();
  });
  return await service.finish();
}

it('a job that is not kept frees its id at once, and its producer gets its result', seeded(SEEDS), async () => {
  const covers = [...FAULTS, 'got its result', 'ignored'];
  await runLives({ name: 'a job that is not kept', file, covers, seeds: SEEDS, run: runRetention });
});
