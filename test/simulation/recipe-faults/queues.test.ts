/**
 * Queues among producers and consumers that are frozen, killed and cut off, over servers that restart. SIM_SEEDS and SIM_SEED: see
 * `seeds.fixture.ts`.
 */
import { describe, it } from 'vitest';
import { CreateMode, hasCode, isRetryable, SessionFailedError } from 'zookeeper-client-ts';
import {
  type ConsumeOptions,
  type Delivery,
  DistributedDelayQueue,
  DistributedIdQueue,
  DistributedPriorityQueue,
  DistributedQueue,
  OwnershipLostError,
  type PutOptions,
  type QueueMessage,
  SimpleDistributedQueue,
  string,
} from 'zookeeper-recipes-ts';
import { encodeItems } from '../../../recipes/src/queue/item/item-format.ts';
import type { Activity } from '../../support/simulator/harm/harm.ts';
import { type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { type Marks, seeded } from '../../support/simulator/seeds.fixture.ts';
import { Holdings } from './holdings.fixture.ts';
import { consumeAll, DELAY_MS_MAX, JOBS, Jobs, type Producer, produce } from './recipe-jobs.fixture.ts';
import { type Actor, FAULTS, RecipeWorld } from './recipe-world.fixture.ts';

const file = 'test/simulation/recipe-faults/queues.test.ts';
const PRODUCERS = 2;

/** A queue of some kind, by what all kinds have in common. */
interface KindOfQueue extends Producer {
  consume(options: ConsumeOptions): AsyncIterable<QueueMessage<string>>;
}

type NewQueue = (run: RecipeWorld, actor: Actor) => KindOfQueue;

const newQueue: NewQueue = (_run, actor) => {
  const queue = new DistributedQueue(actor.client, JOBS, { serializer: string });
  return {
    put: (value, options) => queue.put(value, options),
    consume: (options) => queue.consume(options),
    close: () => queue.close(),
  };
};

const newIdQueue: NewQueue = (run, actor) => {
  const limits = actor.chance(0.5) ? { maxItems: 6, uniqueIds: true } : {};
  const queue = new DistributedIdQueue(actor.client, JOBS, { serializer: string, ...limits });
  run.mark('ids');
  return {
    put: (value, options) => queue.put(value, value, options),
    remove: (value) => queue.remove(value),
    consume: (options) => queue.consume(options),
    close: () => queue.close(),
  };
};

/** @param keys what the order of each value is by */
const newPriorityQueue =
  (keys = new Map<string, number>()): NewQueue =>
  (run, actor) => {
    const queue = new DistributedPriorityQueue(actor.client, JOBS, { serializer: string, minItemsBeforeRefresh: 1 });
    run.mark('priorities');
    return {
      put: (value, options) => {
        const priority = actor.between([-3, 3]);
        keys.set(value, priority);
        return queue.put(value, priority, options);
      },
      consume: (options) => queue.consume(options),
      close: () => queue.close(),
    };
  };

/** @param keys what the order of each value is by: when it is due */
const newDelayQueue =
  (keys = new Map<string, number>()): NewQueue =>
  (run, actor) => {
    const now = () => actor.process.clock.wallTime();
    const queue = new DistributedDelayQueue(actor.client, JOBS, { serializer: string });
    run.mark('due times');
    const isDue = (value: string) => (keys.get(value) ?? 0) <= now();
    return {
      put: (value, options) => {
        const dueAt = now() + actor.between([0, DELAY_MS_MAX]);
        keys.set(value, dueAt);
        return queue.put(value, dueAt, options);
      },
      async *consume(options) {
        for await (const message of queue.consume(options)) {
          if (!isDue(message.value)) run.violation(`R-QUEUE: ${message.value} is delivered before it is due`);
          yield message;
        }
      },
      close: () => queue.close(),
    };
  };

async function runQueue(life: Life, delivery: Delivery, newQueueOf: NewQueue): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 4 });
  const jobs = new Jobs(run);
  const holdings = new Holdings(run, { folder: `${JOBS}-locks`, due: (names) => names, thing: ({ path }) => path });
  const settle = async (actor: Actor, message: QueueMessage<string>, activity: Activity): Promise<void> => {
    const holding = message.held && holdings.granted(actor, message.held);
    await actor.pause([0, 100]);
    const isOurs = holding === undefined || holdings.work(holding, 10);
    if (holding !== undefined) holdings.releasing(holding);
    try {
      if (!isOurs) return await message.held?.release();
      // It would be delivered again.
      if (delivery === 'at-least-once' && actor.chance(0.1)) {
        activity.giveUp();
        jobs.requeued(message.value);
        return await message.requeue();
      }
      await message.ack();
      jobs.acknowledged.add(message.value);
    } catch (error) {
      const isPromised = error instanceof OwnershipLostError || error instanceof SessionFailedError;
      if (!isPromised && !isRetryable(error)) throw error;
      run.mark('settled to no known end');
    }
  };
  jobs.produceBy(PRODUCERS);
  await run.play(async (actor) => {
    const queue = newQueueOf(run, actor);
    if (jobs.producing.has(actor)) return produce(jobs, actor, queue);
    const onMessages = async (signal: AbortSignal) => {
      for await (const message of queue.consume({ delivery, prefetch: actor.between([1, 4]), signal })) {
        await settle(actor, message, jobs.deliver(actor, message.value, delivery));
      }
    };
    await consumeAll(jobs, actor, { onMessages, isOver: () => jobs.isDrained });
    await queue.close();
  });
  jobs.check(delivery);
  await holdings.checkOrphans();
  await run.close();
  return run.marks;
}

const LIMIT = { maxAttempts: 3, retryPauseMs: 300 };
const ERRORS = '/errors';

/** Some messages fail each time: they are tried as often as the limit says, with pauses, by whoever it is, and end at the error path. */
async function runAttempts(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 4 });
  const jobs = new Jobs(run);
  /** The attempts that are known to have been counted, and those that may have been. */
  const attempts = new Map<string, { counted: number; begun: number; readonly by: Set<Actor> }>();
  const isBad = (value: string) => value.endsWith('3');
  const attempt = async (actor: Actor, message: QueueMessage<string>, activity: Activity): Promise<void> => {
    const { value, held } = message;
    const known = attempts.get(value) ?? { counted: 0, begun: 0, by: new Set() };
    attempts.set(value, known);
    if (known.counted >= LIMIT.maxAttempts) run.violation(`R-QUEUE: ${value} is tried again after its last attempt`);
    await actor.pause([0, 100]);
    const isInterrupted = held?.signal.aborted || actor.chance(0.1);
    if (isInterrupted || isBad(value)) activity.giveUp();
    else activity.finish();
    if (isInterrupted) {
      run.mark('interrupted');
      return await held?.release();
    }
    try {
      if (isBad(value)) {
        known.begun++;
        await message.requeue();
        known.counted++;
        known.by.add(actor);
        if (known.by.size > 1) run.mark('tried by several');
      } else {
        await message.ack();
        jobs.acknowledged.add(value);
      }
    } catch (error) {
      const isPromised = error instanceof OwnershipLostError || error instanceof SessionFailedError;
      if (!isPromised && !isRetryable(error)) throw error;
      await held?.release();
    }
  };
  jobs.produceBy(PRODUCERS);
  await run.play(async (actor) => {
    const queue = new DistributedQueue(actor.client, JOBS, { serializer: string, errorPath: ERRORS });
    if (jobs.producing.has(actor)) return produce(jobs, actor, queue);
    const onMessages = async (signal: AbortSignal) => {
      for await (const message of queue.consume({ ...LIMIT, prefetch: actor.between([1, 4]), signal })) {
        await attempt(actor, message, jobs.deliver(actor, message.value, 'at-least-once', message.held?.signal));
      }
    };
    await consumeAll(jobs, actor, { onMessages, isOver: () => jobs.isDrained });
    await queue.close();
  });
  jobs.check('at-least-once');
  const { tree } = run.server.database;
  const failed = run.childrenOf(ERRORS).map((name) => {
    const node = tree.find(`${ERRORS}/${name}`);
    // One payload, behind the head of the item format.
    return Buffer.from((node && tree.data(node)) ?? [])
      .toString('latin1')
      .slice(9, -1);
  });
  for (const [value, { begun }] of attempts) {
    const times = failed.filter((each) => each === value).length;
    if (times !== (isBad(value) ? 1 : 0)) run.violation(`R-QUEUE: ${value} is ${times} times at the error path`);
    if (isBad(value) && begun < LIMIT.maxAttempts) run.violation(`R-QUEUE: ${value} was tried ${begun} times`);
    if (isBad(value)) run.mark('failed in the end');
  }
  await run.close();
  return run.marks;
}

/** A container whose end shows a sweep, where the queue's paths stay. */
const WITNESS = '/witness';

/**
 * The server sweeps its containers often, beside a producer that works as Java's does: it never creates the path.
 * @param paths `stored`: the paths are containers at the start, and the queue has no options
 */
async function runSweeps(life: Life, paths: 'persistent' | 'stored' | 'temporary'): Promise<Marks> {
  const keepsPaths = paths === 'persistent';
  const isCalm = life.seed % 3 === 0;
  const settings = ['znode.container.checkIntervalMs=700'];
  const run = new RecipeWorld({
    ...life,
    actors: 2 + (life.seed % 4),
    isCalm,
    settings,
    hasOldClients: life.seed % 5 === 0,
    // An aged container is born with a count of children, so the server would sweep it before it has had one.
    versionEnds: [],
  });
  const jobs = new Jobs(run);
  const isMissing = (path: string) => run.server.database.tree.find(path) === undefined;
  const [had, swept] = [new Set<string>(), new Set<string>()];
  const unmade = () => [JOBS, `${JOBS}-locks`].filter((path) => !had.has(path) && !swept.has(path));
  const hasBegun = () => paths !== 'stored' || unmade().length === 0;
  const isGone = () => run.isWorking && hasBegun() && isMissing(JOBS);
  const areLocksGone = () => run.isWorking && jobs.delivered.size > 0 && isMissing(`${JOBS}-locks`);
  if (isCalm) run.harm.awaits('a folder', { isDue: () => isGone() || areLocksGone(), withinMs: 1_200 });
  else run.awaits("the queue's folder", isGone);
  run.afterEachTransaction(() => {
    for (const path of [JOBS, `${JOBS}-locks`, WITNESS]) {
      if (!isMissing(path)) had.add(path);
      else if (!had.delete(path)) continue;
      else {
        const isPersistent = keepsPaths || (paths === 'stored' && swept.has(path));
        if (isPersistent && path !== WITNESS) run.violation(`R-QUEUE: the persistent ${path} is gone`);
        if (path === (keepsPaths ? WITNESS : JOBS)) run.mark('swept');
        swept.add(path);
      }
    }
  });
  jobs.produceBy(1);
  await run.play(async (actor) => {
    // The consumers start when the containers are there.
    while (!hasBegun() && run.isWorking) {
      if (jobs.producing.has(actor)) await createContainer(actor, unmade()[0]);
      await actor.pause([1, 20]);
    }
    if (jobs.producing.has(actor)) return produceAsJava(jobs, actor, keepsPaths);
    const keepPaths = paths === 'temporary' ? false : undefined;
    const queue = new DistributedQueue(actor.client, JOBS, { serializer: string, keepPaths });
    queue.on('error', () => undefined);
    queue.onMessage(async (value, { held }) => {
      const activity = jobs.deliver(actor, value, 'at-least-once', held?.signal);
      await actor.pause([0, 100]);
      const fails = actor.chance(0.1);
      if (fails || held?.signal.aborted) activity.giveUp();
      else activity.finish();
      if (!fails) return;
      // An interrupted call gets no pause.
      if (!held?.signal.aborted) jobs.requeued(value);
      throw new Error('the callback fails');
    });
    while (!jobs.isDrained) await actor.pause([100, 200]);
    await queue.close();
  });
  jobs.check('at-least-once');
  await run.close();
  return run.marks;
}

async function createContainer({ client }: Actor, path: string): Promise<void> {
  // Without retries, which could replace a path that was swept meanwhile.
  await client.zookeeper.create(path, { mode: CreateMode.CONTAINER }).catch((error: unknown) => {
    if (!hasCode(error, 'NODE_EXISTS') && !isRetryable(error)) throw error;
  });
}

async function produceAsJava(jobs: Jobs, actor: Actor, hasWitness: boolean): Promise<void> {
  const { run } = jobs;
  for (let count = 1; run.isWorking; count++) {
    await actor.pause(actor.chance(0.2) ? [1000, 3000] : [0, 20]);
    const value = `${actor.name}-${count}`;
    try {
      // Without retries, which could store it twice.
      await actor.client.zookeeper.create(`${JOBS}/queue-`, {
        data: encodeItems([Buffer.from(value)]),
        mode: CreateMode.PERSISTENT_SEQUENTIAL,
      });
      jobs.stored.add(value);
      if (run.marks.has('swept')) run.mark('stored after a sweep');
      else if (hasWitness) await useWitness(actor);
    } catch (error) {
      if (!hasCode(error, 'NO_NODE') && !isRetryable(error)) throw error;
    }
  }
  jobs.producing.delete(actor);
}

async function useWitness({ client }: Actor): Promise<void> {
  const child = `${WITNESS}/child`;
  await client.createContainers(WITNESS);
  await client.transaction([client.op.create(child), client.op.delete(child)]);
}

/** One consumer and no faults. `check` is told each value in its turn. */
async function runCalm(
  life: Life,
  newQueueOf: NewQueue,
  check: (run: RecipeWorld, jobs: Jobs, message: QueueMessage<string>) => void,
): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 3, isCalm: true, workMs: 6000 });
  const jobs = new Jobs(run);
  jobs.produceBy(PRODUCERS);
  await run.play(async (actor) => {
    const queue = newQueueOf(run, actor);
    if (jobs.producing.has(actor)) return produce(jobs, actor, queue);
    const delivery = actor.chance(0.5) ? 'at-least-once' : 'at-most-once';
    const onMessages = async (signal: AbortSignal) => {
      for await (const message of queue.consume({ delivery, prefetch: actor.between([1, 4]), signal })) {
        check(run, jobs, message);
        jobs.deliver(actor, message.value, 'at-most-once');
        // Slower than the producers, so that there is always something to choose from.
        await actor.pause([50, 150]);
        await message.ack();
      }
    };
    await consumeAll(jobs, actor, { onMessages, isOver: () => jobs.isDelivered });
    await queue.close();
  });
  await run.close();
  return run.marks;
}

function runOrder(life: Life): Promise<Marks> {
  let last = '';
  return runCalm(life, newQueue, (run, _jobs, { path }) => {
    if (path <= last) run.violation(`R-QUEUE: ${path} after ${last}`);
    last = path;
    run.mark('delivered in order');
  });
}

interface Ranked {
  readonly newQueueOf: (keys: Map<string, number>) => NewQueue;
  /** How long a consumer may not know of what was put: what it has fetched before comes first. */
  readonly unnoticedMs: number;
}

const BY_PRIORITY: Ranked = { newQueueOf: newPriorityQueue, unnoticedMs: 1000 };
/** Its consumers look once a second. */
const BY_DUE_TIME: Ranked = { newQueueOf: newDelayQueue, unnoticedMs: 2000 };

/** Lower keys come first, of what the consumer must know of, and may have. */
function runRanks(life: Life, { newQueueOf, unnoticedMs }: Ranked): Promise<Marks> {
  const keys = new Map<string, number>();
  /** When it was first seen to be stored, by the wall clock. */
  const since = new Map<string, number>();
  return runCalm(life, newQueueOf(keys), (run, jobs, { value }) => {
    const now = run.actors[0]?.process.clock.wallTime() ?? 0;
    for (const stored of jobs.stored) if (!since.has(stored)) since.set(stored, now);
    const keyOf = (each: string) => keys.get(each) ?? 0;
    const waiting = [...since].filter(([other]) => other !== value && !jobs.delivered.has(other));
    // A priority, unlike the time when something is due, has always come.
    const late = waiting.filter(([other, at]) => Math.max(at, keyOf(other)) < now - unnoticedMs);
    const overtaken = late.filter(([other]) => keyOf(other) < keyOf(value));
    if (overtaken.length > 0)
      run.violation(`R-QUEUE: ${value} (${keyOf(value)}) before ${overtaken.map(([other]) => other).join(' ')}`);
    if (waiting.some(([other]) => keyOf(other) > keyOf(value))) run.mark('first of several');
  });
}

/** Items of a queue without locks are handed to one taker, or to nobody that knows. */
async function runSimpleQueue(life: Life): Promise<Marks> {
  const run = new RecipeWorld({ ...life, actors: 4 });
  const jobs = new Jobs(run);
  jobs.produceBy(PRODUCERS);
  /** Takes of which nobody knows what became. */
  let unknown = 0;
  await run.play(async (actor) => {
    const queue = new SimpleDistributedQueue(actor.client, JOBS);
    if (jobs.producing.has(actor)) {
      const put = (value: string, options: PutOptions) => queue.offer(Buffer.from(value), options);
      return produce(jobs, actor, { put, close: () => queue.close() });
    }
    while (!jobs.isDrained) {
      unknown++;
      try {
        const data = await queue.poll({ timeoutMs: actor.between([0, 500]) });
        unknown--;
        if (data === undefined) run.mark('nothing there');
        else jobs.deliver(actor, data.toString(), 'at-most-once');
      } catch (error) {
        if (!isRetryable(error)) throw error;
        run.mark('nobody knows who has it');
      }
      await actor.pause([0, 100]);
    }
    await queue.close();
  });
  const missing = [...jobs.stored].filter((value) => !jobs.delivered.has(value));
  if (missing.length > unknown) run.violation(`R-QUEUE: never delivered: ${missing.join(' ')}; unknown: ${unknown}`);
  await run.close();
  return run.marks;
}

describe('in every seed', seeded(), () => {
  it('a queue delivers everything at least once, to one consumer at a time, and nothing after its acknowledgement', async () => {
    const covers = [
      ...FAULTS,
      'frozen while holding',
      'stored',
      'delivered again',
      'settled to no known end',
      'lost while holding',
    ];
    const run = (life: Life) => runQueue(life, 'at-least-once', newQueue);
    await runLives({ name: 'a queue delivers everything at least once', file, covers, run });
  });

  it('a queue delivers nothing twice where it shall be at most once', async () => {
    const covers = [...FAULTS, 'stored', 'taken along'];
    const run = (life: Life) => runQueue(life, 'at-most-once', newQueue);
    await runLives({ name: 'a queue delivers nothing twice', file, covers, run });
  });

  it('a queue with a limit of attempts tries each message as often as it may, and loses none', async () => {
    const covers = [...FAULTS, 'stored', 'delivered again', 'interrupted', 'tried by several', 'failed in the end'];
    await runLives({ name: 'a queue with a limit of attempts', file, covers, run: runAttempts });
  });

  it('consumers restore a swept queue for a producer that never creates it', { tags: ['long'] }, async () => {
    const covers = [...FAULTS, 'swept', 'stored after a sweep', 'delivered again'];
    await runLives({ name: 'consumers restore a swept queue', file, covers, run: (life) => runSweeps(life, 'stored') });
  });

  it('consumers restore a swept queue that is temporary', { tags: ['long'] }, async () => {
    const covers = [...FAULTS, 'swept', 'stored after a sweep', 'delivered again'];
    const run = (life: Life) => runSweeps(life, 'temporary');
    await runLives({ name: 'consumers restore a swept queue that is temporary', file, covers, run });
  });

  it('a new queue keeps its paths across sweeps, and delivers everything', { tags: ['long'] }, async () => {
    const covers = [...FAULTS, 'swept', 'stored after a sweep', 'delivered again'];
    await runLives({ name: 'a new queue keeps its paths', file, covers, run: (life) => runSweeps(life, 'persistent') });
  });

  it('a queue keeps its order', async () => {
    await runLives({ name: 'a queue keeps', file, covers: ['delivered in order'], run: runOrder });
  });

  it('so does one with ids, from which items can be taken out, one with priorities, and one with due times', async () => {
    const kinds = [newIdQueue, newPriorityQueue(), newDelayQueue()];
    const covers = [...FAULTS, 'stored', 'delivered again', 'removed', 'ids', 'priorities', 'due times'];
    const run = (life: Life) => runQueue(life, 'at-least-once', kinds[life.seed % kinds.length] ?? newIdQueue);
    await runLives({ name: 'so does one with ids', file, covers, run });
  });

  it('a queue with priorities or due times delivers in their order', async () => {
    const run = (life: Life) => runRanks(life, life.seed % 2 === 0 ? BY_PRIORITY : BY_DUE_TIME);
    await runLives({ name: 'a queue with priorities', file, covers: ['first of several'], run });
  });

  it('a simple queue hands each item to one taker', async () => {
    const covers = [...FAULTS, 'stored', 'nothing there', 'nobody knows who has it'];
    await runLives({ name: 'a simple queue', file, covers, run: runSimpleQueue });
  });
});
