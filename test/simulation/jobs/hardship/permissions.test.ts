/** Only the first worker may read or write the records of some jobs. The others meet them among their own. */

import { it } from 'vitest';
import { type Acl, hasCode, Permission } from 'zookeeper-client-ts';
import { type Life, runLives } from '../../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { QUEUE } from '../job-checker.fixture.ts';
import { jobLife } from './job-life.fixture.ts';
import { JobService, type Queue } from './job-service.fixture.ts';

const file = 'test/simulation/jobs/hardship/permissions.test.ts';
const SEEDS = 40;
const WORKERS = 3;
/** A guarded job is delayed, so that its ACL is usually there before a worker. */
const DELAY_MS = 200;

class Permissions {
  readonly run: RecipeWorld;
  readonly service: JobService;
  readonly #guarded = new Set<string>();

  constructor(life: Life) {
    this.run = new RecipeWorld({ ...jobLife(life), actors: WORKERS + 1, workMs: 8_000 });
    this.service = new JobService(this.run, {
      pauseMs: DELAY_MS,
      expects: (error, actor) => {
        if (!hasCode(error, 'NO_AUTH') || this.#isTrusted(actor)) return false;
        this.run.mark('a refusal was reported');
        return true;
      },
      // A worker learns only at the end of a run that it may not write. It may try once, and again if the job changes.
      nameOf: (actor, { id, data: { value } }) => {
        if (!this.#guarded.has(value) || this.#isTrusted(actor)) return value;
        const { tree } = this.run.server.database;
        const record = tree.find(`${QUEUE}/jobs/${id}`);
        this.run.mark('a guarded job ran in vain');
        return `${value} at ${actor.name}, ${record && `${tree.version(record)}.${tree.aversion(record)}`}`;
      },
    });
  }

  async play(actor: Actor): Promise<void> {
    const { run, service } = this;
    if (this.#isTrusted(actor)) await service.insist(() => actor.client.addAuth('digest', 'trusted:secret'));
    const queue = await service.open(actor);
    if (run.actors.indexOf(actor) === WORKERS) await service.produce(actor, () => this.#add(actor, queue));
    else
      await service.work(actor, queue, { concurrency: actor.between([1, 4]), maxCrashes: 100 }, () => {
        run.perhapsFreeze(actor);
        return actor.pause([0, 400]);
      });
    await queue.close();
  }

  #isTrusted(actor: Actor): boolean {
    return [0, WORKERS].includes(this.run.actors.indexOf(actor));
  }

  async #add(actor: Actor, queue: Queue): Promise<void> {
    const { service } = this;
    const isGuarded = actor.chance(0.3);
    const key = actor.chance(0.4) ? `K${actor.between([0, 3])}` : undefined;
    const task = service.newTask({ key, delayMs: isGuarded ? DELAY_MS : 0 });
    if (isGuarded) this.#guarded.add(task.data.value);
    const [added] = await service.add(queue, [task]);
    const acl: Acl[] = [{ perms: Permission.ALL, id: { scheme: 'auth', id: '' } }];
    if (actor.chance(0.5)) acl.push({ perms: Permission.READ, id: { scheme: 'world', id: 'anyone' } });
    if (isGuarded)
      await actor.client
        .setACL(`${QUEUE}/jobs/${added?.id}`, acl)
        .catch((error) => hasCode(error, 'NO_NODE') || Promise.reject(error));
    await actor.pause([0, 250]);
  }
}

async function runPermissions(life: Life): Promise<Marks> {
  const permissions = new Permissions(life);
  await permissions.service.play((actor) => permissions.play(actor));
  return await permissions.service.finish();
}

it(
  'a job that some workers may not read or write harms no other, and another worker does it',
  seeded(SEEDS),
  async () => {
    const covers = [...FAULTS, 'a refusal was reported', 'a guarded job ran in vain'];
    await runLives({ name: 'a job that some workers may not read', file, covers, seeds: SEEDS, run: runPermissions });
  },
);
