/** Producers and workers that use every feature of a job queue at once. The seed decides the mix. */

import { internalsOf } from 'zookeeper-client-ts/internal';
import { type Job, JobCancelledError, type JobLimits, type JobOptions, JobQueue } from 'zookeeper-recipes-ts';
import { Draws } from '../../../../simulator/src/machine/random.ts';
import type { Life } from '../../../support/simulator/policies.fixture.ts';
import type { Marks } from '../../../support/simulator/seeds.fixture.ts';
import { type Actor, isDead, RecipeWorld } from '../../recipe-faults/recipe-world.fixture.ts';
import { jobLife } from '../hardship/job-life.fixture.ts';
import { JobService, Planned, pauseOrAbort, type Queue, valueOfJob } from '../hardship/job-service.fixture.ts';
import type { Task } from '../job-checker.fixture.ts';
import { DEAD_LETTERS, EndingChecker, runOf } from './ending-checker.fixture.ts';
import { LimitChecker } from './limit-checker.fixture.ts';
import { EXTENSION, QueueTree, type StoredJob } from './queue-tree.fixture.ts';
import { BOOKED_AHEAD_MS, RateChecker } from './rate-checker.fixture.ts';
import { ScheduleChecker } from './schedule-checker.fixture.ts';
import { checkTenants } from './tenant-checker.fixture.ts';
import { UpdateChecker } from './update-checker.fixture.ts';

const WORKERS = 3;
const ATTEMPTS = 2;
const DELAY_MS_MAX = 1_000;
/** No run lasts so long. A job that waited for such a delay would never start. */
const TOMORROW_MS = 86_400_000;
const TIME_LIMIT_MS = 200;
/** So many unfinished jobs keep each limit busy, and drain in time at the slowest rate. */
const BACKLOG_MAX = 24;
const KEYS = ['K0', 'K0', 'K1', 'K2', undefined];
const TIMINGS = [{ everyMs: 300 }, { everyMs: 500 }, { everyMs: 1_500 }, { cron: '* * * * * *' }] as const;

type Dice = Pick<Actor, 'between' | 'chance'>;
const oneOf = <Item>(dice: Dice, items: readonly Item[]): Item => items[dice.between([0, items.length - 1])] as Item;

/** Whether keys are tenants. Unless they never are, the programs also use bursts, updates and `where`. */
type Tenancy = 'never' | 'sometimes' | 'always';

function drawLimits(dice: Dice, tenancy: Tenancy): JobLimits {
  const perhaps = <Value>(value: Value) => (dice.chance(0.5) ? value : undefined);
  const drawBurst = () => (tenancy === 'never' ? undefined : oneOf(dice, [1, 2, 3, 6]));
  const ordered = tenancy === 'never' || (tenancy === 'sometimes' && dice.chance(0.5));
  const rateOf = (maxes: readonly number[]) => perhaps({ max: oneOf(dice, maxes), perMs: 1_000, burst: drawBurst() });
  return {
    rate: rateOf([3, 8, 20, 80]),
    concurrency: perhaps(dice.between([1, 5])),
    perKey: {
      concurrency: oneOf(dice, [undefined, 1, 2, 2, 3]),
      rate: rateOf([3, 10]),
      fair: dice.chance(0.4),
      ordered,
    },
  };
}

class Programs {
  readonly service: JobService;
  readonly #run: RecipeWorld;
  readonly #tree: QueueTree;
  readonly #endings: EndingChecker;
  readonly #schedules: ScheduleChecker;
  readonly #updates: UpdateChecker;
  readonly #tenancy: Tenancy;
  readonly #limits: JobLimits;
  readonly #mix: Readonly<Record<'changesLimits' | 'pauses' | 'retriesDone', boolean>>;
  /** Until then the producers use nothing that needs layout 2. */
  readonly #extendsAt: number;
  readonly #concurrencies: readonly number[];
  readonly #producing: Set<Actor>;
  /** By value. */
  readonly #options = new Map<string, JobOptions>();
  /** By the name of a run: the serial of its job. */
  readonly #serials = new Map<string, string>();
  /** The calls of `removeAll` that may still take unfinished jobs. */
  #removals = 0;
  #isWoundUp = false;

  constructor(run: RecipeWorld, tenancy: Tenancy) {
    const draws = new Draws(run.world.seed, 'features');
    let count = 0;
    const dice: Dice = { between: (range) => draws.between(range, count++), chance: (p) => draws.chance(p, count++) };
    this.#run = run;
    this.#tenancy = tenancy;
    this.#limits = drawLimits(dice, tenancy);
    this.#mix = {
      changesLimits: dice.chance(0.4) || tenancy === 'sometimes',
      pauses: dice.chance(0.3),
      retriesDone: dice.chance(0.2),
    };
    this.#extendsAt = dice.chance(tenancy === 'always' ? 0.6 : 0.3) ? dice.between([1_000, 5_000]) : 0;
    this.#concurrencies = Array.from({ length: WORKERS }, () => dice.between([1, 4]));
    this.#producing = new Set(run.actors.slice(WORKERS));
    const tree = new QueueTree(run);
    this.#tree = tree;
    this.#endings = new EndingChecker(run, tree);
    this.#schedules = new ScheduleChecker(run, tree);
    this.#updates = new UpdateChecker(run, tree);
    checkTenants(run, tree);
    new LimitChecker(run, tree);
    new RateChecker(run, tree, (actor) => this.#concurrencyOf(actor));
    const { retriesDone } = this.#mix;
    this.service = new JobService(run, {
      // Starts that a dead worker has booked are lost.
      pauseMs: BOOKED_AHEAD_MS,
      isPaused: () => tree.state.isPaused || this.#hasOnlyReminders || this.#awaitsTenants,
      // The `LimitChecker` knows what each key allows.
      sharesKeys: true,
      mayPass: () => true,
      retriesDone,
      hasFollowUp: (value) => !retriesDone && /\.\d*[05]$/.test(value),
      nameOf: (_, job) => `${valueOfJob(job)} (${this.#serials.get(runOf(valueOfJob(job), job.token))})`,
      mayAbort: (job) => this.#isCancelled(job) || this.#hasTimeLimit(job),
      expects: (error) => /^TooManyCrashes|timeLimitMs/.test(String(error)),
    });
    tree.afterEachStep(({ started, written }) => {
      for (const { job, token, ticket } of started) this.#serials.set(runOf(job.value, token), ticket.serial);
      for (const [job, earlier] of written) this.#checkOptions(job, earlier);
      for (const { job, activity } of this.service.attempts) if (this.#isCancelled(job)) activity.finish();
      for (const job of tree.unfinished)
        if ((this.#removals > 0 && this.#isRemovable(job)) || job.schedule !== undefined)
          this.service.mayBeGone.add(job.value);
    });
  }

  /** What should be gone in the end, and is not. */
  get leftovers(): string[] {
    const folders = ['seats', 'cancels', 'schedules'];
    return folders.flatMap((folder) =>
      this.#run.childrenOf(`${EXTENSION}/${folder}`).map((name) => `${folder}/${name}`),
    );
  }

  /** The limits and the unfinished jobs, to explain a failure. */
  describe(): string {
    const tree = this.#tree;
    const toLine = (job: StoredJob) =>
      `${job.ticket.name} of ${job.key}: ${tree.ticketStateOf(job) ?? 'running'}, due in ${job.ticket.dueAt - this.#run.serverTime} ms`;
    const permits = this.leftovers.map((name) => `${name} ${tree.text(`${EXTENSION}/${name}`)}`);
    return [tree.text(`${EXTENSION}/settings`), ...permits, ...tree.unfinished.map(toLine)].join('\n');
  }

  async play(actor: Actor): Promise<void> {
    const index = this.#run.actors.indexOf(actor);
    // Nothing may depend on a client's wall clock.
    actor.process.clock.jumpWallClock(actor.between([-3_600_000, 0]));
    // The programs lift limits all the time, and each would print a warning.
    internalsOf(actor.client).log = () => undefined;
    const queue = await this.service.open(actor);
    queue.on('done', (job, result) => this.#endings.onEvent('done', job, result));
    queue.on('retrying', (job, error) => this.#endings.onEvent('retrying', job, error));
    queue.on('failed', (job, error) => this.#endings.onEvent('failed', job, error));
    if (index >= WORKERS) await this.#produce(actor, queue);
    // The first actor never dies.
    else await Promise.all([this.#work(actor, queue), index === 0 && this.#windUp(actor, queue)]);
    await queue.close();
  }

  // Working.

  get #isOver(): boolean {
    return this.#isWoundUp && this.service.isOver && this.leftovers.length === 0;
  }

  /** Until the first `configure`, a reminder rightly holds up its key. */
  get #awaitsTenants(): boolean {
    return this.#tenancy === 'always' && this.#tree.state.limits.perKey === undefined;
  }

  get #hasOnlyReminders(): boolean {
    const { unfinished } = this.#tree;
    return (
      unfinished.length > 0 && unfinished.every(({ ticket }) => ticket.dueAt > this.#run.serverTime + TOMORROW_MS / 2)
    );
  }

  #drawDelayMs(actor: Actor, range: [number, number]): number {
    const mayBeLong = this.#tenancy === 'always' && this.#run.isWorking;
    return mayBeLong && actor.chance(0.4) ? TOMORROW_MS : actor.between(range);
  }

  #concurrencyOf(actor: Actor): number {
    return this.#concurrencies[this.#run.actors.indexOf(actor)] ?? 0;
  }

  #isCancelled(job: Job<Task>): boolean {
    return this.#endings.cancelledRuns.has(runOf(valueOfJob(job), job.token));
  }

  #hasTimeLimit({ data }: Job<Task>): boolean {
    return this.#options.get(data.value)?.timeLimitMs !== undefined;
  }

  async #work(actor: Actor, queue: Queue): Promise<void> {
    const run = this.#run;
    const deadLetters = new JobQueue(actor.client, DEAD_LETTERS, { partitions: 1 });
    const concurrency = this.#concurrencyOf(actor);
    const options = {
      concurrency,
      attempts: ATTEMPTS,
      retryPauseMs: [100, 0],
      jitter: 0.5,
      maxCrashes: 1 + (run.world.seed % 2),
      deadLetters,
    };
    while (!this.#isOver) {
      const until = run.world.nowMs + actor.between([1_000, 20_000]);
      const mustStop = () => this.#isOver || (run.isWorking && run.world.nowMs >= until);
      await this.service.work(actor, queue, options, (job) => this.#perform(actor, job), mustStop);
    }
    await deadLetters.close();
  }

  async #perform(actor: Actor, job: Job<Task>): Promise<void> {
    const run = this.#run;
    this.#updates.onStart(job);
    if (actor.chance(0.3)) {
      const name = runOf(valueOfJob(job), job.token);
      this.#endings.reportingRuns.add(name);
      job.progress(name);
    }
    run.perhapsFreeze(actor);
    if (this.#hasTimeLimit(job)) await pauseOrAbort(actor, actor.between([0, 2 * TIME_LIMIT_MS]), job.signal);
    else await actor.pause(actor.chance(0.15) ? [300, 900] : [0, 150]);
    while (this.#tenancy !== 'never' && actor.chance(0.4)) await this.#updates.update(job, oneOf(actor, [0, 0, 1_500]));
    // Half of the programs don't look at their signal. The others would wait for ever if a cancel did not fire it.
    if (actor.chance(0.5)) {
      if (this.#isCancelled(job))
        await pauseOrAbort(actor, 3_600_000, job.signal).finally(() => {
          if (job.signal.reason instanceof JobCancelledError) run.mark('signal fired by a cancel');
        });
      job.signal.throwIfAborted();
    }
    if (actor.chance(0.2)) throw new Planned();
    if (!actor.chance(0.1)) return;
    run.mark('snoozed');
    throw job.snooze(job.schedule ? actor.between([0, 300]) : this.#drawDelayMs(actor, [0, 300]));
  }

  /** After the faults: each schedule must go on. Only then it is removed, so that the queue can drain. */
  async #windUp(actor: Actor, queue: Queue): Promise<void> {
    const run = this.#run;
    const schedules = this.#schedules;
    while (run.isWorking || !run.isServing || ![...this.#producing].every(isDead)) await actor.pause([200, 400]);
    if (this.#awaitsTenants) await this.service.insist(() => queue.configure(this.#limits));
    const since = run.serverTime;
    // The last call of a producer may arrive after its end.
    while (!this.#isOver) {
      if (this.#tree.state.isPaused) await this.service.insist(() => queue.resume());
      for (const name of schedules.names.filter((each) => schedules.lastTickOf(each) > since)) {
        run.mark('ticked after the faults');
        await this.service.insist(() => queue.removeSchedule(name));
      }
      for (const { ticket } of this.#hasOnlyReminders ? this.#tree.unfinished : []) {
        run.mark('all due jobs passed a reminder');
        await this.service.insist(() => queue.promote(ticket.id));
      }
      this.#isWoundUp = true;
      await actor.pause([200, 400]);
    }
  }

  // Producing.

  /** J-ATTEMPTS and J-JOIN: the options of one job hold. */
  #checkOptions({ value, ticket, end, error, schedule }: StoredJob, earlier: StoredJob | undefined): void {
    const run = this.#run;
    const { attempts = ATTEMPTS, ifKnown } = this.#options.get(schedule?.name ?? value) ?? {};
    const isUsedUp = ticket.attempts >= attempts;
    const hasFailedByItself = end?.state === 'failed' && !/^(JobCancelled|TooManyCrashes)/.test(error?.name ?? '');
    if (end === undefined ? isUsedUp : hasFailedByItself && !isUsedUp)
      run.violation(`J-ATTEMPTS: ${value} has had ${ticket.attempts} of ${attempts}, and is ${end?.state}`);
    if (hasFailedByItself && attempts !== ATTEMPTS) run.mark('failed after its own attempts');
    if (error?.name === 'OperationTimeoutError') run.mark('past its own time limit');
    if (earlier === undefined || earlier.value === value) return;
    if (earlier.end === undefined && earlier.isCancelled) run.mark('added in place of a cancelled run');
    if (earlier.end === undefined && earlier.seat !== undefined) run.mark('replaced in its seat');
    if (ifKnown !== 'join') return;
    if (earlier.end === undefined && !earlier.isCancelled) run.violation(`J-JOIN: ${value} replaces ${earlier.value}`);
    run.mark('joined after the end');
  }

  get #mayExtend(): boolean {
    return this.#run.world.nowMs >= this.#extendsAt;
  }

  async #produce(actor: Actor, queue: Queue): Promise<void> {
    const { changesLimits, pauses } = this.#mix;
    let isConfigured = false;
    const step = async () => {
      await actor.pause([0, 200]);
      if (!isConfigured && this.#mayExtend) {
        await queue.configure(this.#limits);
        isConfigured = true;
      }
      if (changesLimits && isConfigured && actor.chance(0.06)) await queue.configure(drawLimits(actor, this.#tenancy));
      if (pauses && actor.chance(this.#tree.state.isPaused ? 0.3 : 0.04))
        await (this.#tree.state.isPaused ? queue.resume() : queue.pause());
      if (actor.chance(0.05)) return await this.#editAll(actor, queue);
      this.#run.perhapsFreeze(actor);
      if (isConfigured && actor.chance(0.15)) return await this.#editSchedule(actor, queue);
      const isFull = this.#tree.unfinished.length >= BACKLOG_MAX;
      await (isFull || actor.chance(0.4) ? this.#edit(actor, queue) : this.#add(actor, queue));
    };
    await this.service.produce(actor, step);
    this.#producing.delete(actor);
  }

  async #add(actor: Actor, queue: Queue, ids = this.#drawIds(actor)): Promise<void> {
    const own = [{ attempts: 1 }, { attempts: 3, retryPauseMs: [0, 200] }, { timeLimitMs: TIME_LIMIT_MS }];
    const tasks = ids.map((id) => {
      const task = this.service.newTask({
        id,
        key: oneOf(actor, KEYS),
        ifKnown: oneOf(actor, ['replace', 'replace', 'join', 'join', 'ignore'] as const),
        delayMs: actor.chance(0.15) ? this.#drawDelayMs(actor, [1, DELAY_MS_MAX]) : 0,
        priority: actor.between([-1, 1]),
        ...(this.#mayExtend && actor.chance(0.3) && oneOf(actor, own)),
      });
      this.#options.set(task.data.value, task);
      if (id !== undefined) this.service.mayBeGone.add(task.data.value);
      return task;
    });
    await this.service.add(queue, tasks);
  }

  /** They differ, because the tree never shows a job that its own transaction replaces. */
  #drawIds(actor: Actor): (string | undefined)[] {
    const first = actor.between([0, 7]);
    const toId = (_: unknown, index: number) => (actor.chance(0.5) ? `id${(first + index) % 8}` : undefined);
    return Array.from({ length: actor.between([1, 4]) }, toId);
  }

  /** It looks into the tree, so that each edit often meets a job in each state. */
  async #edit(actor: Actor, queue: Queue): Promise<void> {
    const run = this.#run;
    const tree = this.#tree;
    const { jobs, claims } = tree.state;
    const isRunning = claims.length > 0 && actor.chance(0.3);
    const job = isRunning ? oneOf(actor, claims).job : oneOf<StoredJob | undefined>(actor, [...jobs.values()]);
    if (job === undefined) return;
    const { id } = job.ticket;
    const state = job.end?.state ?? tree.ticketStateOf(job) ?? 'running';
    const method = oneOf(actor, ['cancel', 'cancel', 'remove', 'retry', 'promote', 'add'] as const);
    const isNamed = /^id\d$/.test(id);
    if (method === 'add') return isNamed ? await this.#add(actor, queue, [id]) : undefined;
    if (method === 'cancel' && !this.#mayExtend && state === 'running') return;
    if (method === 'remove') this.service.mayBeGone.add(job.value);
    if (method === 'promote') this.#schedules.promoted.add(id);
    const since = tree.zxid;
    if (!(await queue[method](id))) return;
    run.mark(method === 'cancel' ? `cancelled while ${state}` : method);
    if (method !== 'cancel') return;
    this.#endings.onCancelResolved(id, since);
    if (isNamed && actor.chance(0.3)) await this.#add(actor, queue, [id]);
  }

  readonly #isRemovable = ({ key }: Pick<StoredJob, 'key'>): boolean => this.#tenancy === 'never' || key === 'K1';

  async #editAll(actor: Actor, queue: Queue): Promise<void> {
    const run = this.#run;
    const where = this.#tenancy === 'never' ? undefined : this.#isRemovable;
    const options = { olderThanMs: oneOf(actor, [0, 1_000]), where };
    if (actor.chance(0.5)) {
      const state = this.#mix.retriesDone && actor.chance(0.7) ? 'done' : 'failed';
      if ((await queue.retryAll(state, options)) > 0) run.mark(`retryAll ${state}`);
      return;
    }
    const state = oneOf(actor, ['waiting', 'delayed', 'failed', 'done'] as const);
    const takesUnfinished = Number(state === 'waiting' || state === 'delayed');
    this.#removals += takesUnfinished;
    if (takesUnfinished)
      for (const job of this.#tree.unfinished) if (this.#isRemovable(job)) this.service.mayBeGone.add(job.value);
    // After an unknown outcome the count stays, because the transaction may still arrive.
    if ((await queue.removeAll(state, options)) > 0) run.mark(`removeAll ${state}`);
    this.#removals -= takesUnfinished;
  }

  async #editSchedule(actor: Actor, queue: Queue): Promise<void> {
    const run = this.#run;
    const name = oneOf(actor, ['S0', 'S1']);
    const isKnown = this.#schedules.names.includes(name);
    if (actor.chance(0.3)) {
      if (await queue.removeSchedule(name)) run.mark('schedule removed');
      return;
    }
    const options = name === 'S0' ? {} : { attempts: 1, priority: -1 };
    this.#options.set(name, options);
    const hasChanged = await queue.setSchedule(
      name,
      oneOf(actor, TIMINGS),
      { value: oneOf(actor, ['a', 'b']) },
      options,
    );
    if (hasChanged) run.mark(isKnown ? 'schedule changed' : 'schedule set');
  }
}

export async function runPrograms(life: Life, tenancy: Tenancy): Promise<Marks> {
  const run = new RecipeWorld({ ...jobLife(life), actors: WORKERS + 2, workMs: 10_000 });
  const programs = new Programs(run, tenancy);
  try {
    await programs.service.play((actor) => programs.play(actor));
  } catch (cause) {
    const isLate = /not done: /.test(String(cause)) && !/ at [\d.]+ ms: /.test(String(cause));
    const leak = isLate ? `J-LEAK: [${programs.leftovers}] stay: ` : '';
    throw new Error(`${leak}${cause}\n${programs.describe()}`, { cause });
  }
  return await programs.service.finish();
}
