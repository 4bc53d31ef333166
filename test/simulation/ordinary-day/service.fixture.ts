/**
 * The programs that each instance runs: a latch, a lock, jobs, a queue, a schedule and a watch. They report their
 * ownerships, attempts and waits to the checks of harm. They also check that nobody holds beside another, that tokens
 * rise, and that nothing is lost.
 */
import { hasCode, type Stat } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  InterProcessMutex,
  JobQueue,
  LeaderLatch,
  type Ownership,
  schedule,
  string,
} from 'zookeeper-recipes-ts';
import type { Range } from '../../../simulator/src/machine/random.ts';
import type { Wait } from '../../support/simulator/harm/harm.ts';
import type { Day, Instance } from './day.fixture.ts';

const TICK_MS = 1000;
/** How long a lock is held, and how long a job, a message or a tick takes. */
const WORK_MS: Range = [200, 900];
/** Between the calls that add work. The workers keep up with that. */
const PRODUCE_MS: Range = [800, 1600];
const WRITE_MS: Range = [200, 400];

export class Service {
  readonly #day: Day;
  readonly #pauseMsMax: number;
  readonly #holders = new Map<string, Ownership>();
  /** Jobs and messages that were added, and whose work has not returned. */
  readonly #unfinished = new Set<string>();
  #lastTick: number | undefined;
  /** The highest version of `/config` that a write has reported. */
  #version = 0;
  readonly #waits: Readonly<Record<'lock' | 'job' | 'message' | 'tick', Wait>>;

  constructor(day: Day, pauseMsMax: number) {
    this.#day = day;
    this.#pauseMsMax = pauseMsMax;
    // The holder or worker before may need its whole time, and then meet the pause.
    const next = (what: string, isDue: () => boolean, everyMs = 0) =>
      day.harm.awaits(`the next ${what}`, { withinMs: pauseMsMax + WORK_MS[1] + everyMs, isDue });
    const has = (kind: string) => () => [...this.#unfinished].some((what) => what.startsWith(kind));
    this.#waits = {
      lock: next('grant of the lock', () => day.isWorking),
      job: next('job', has('job')),
      message: next('message', has('message')),
      tick: next('tick', () => day.isWorking, TICK_MS),
    };
  }

  /** Resolves when the day is over, and all work is done. */
  async run(instance: Instance): Promise<void> {
    const programs = [this.#lead, this.#lock, this.#runJobs, this.#runQueue, this.#runSchedule, this.#watch];
    await Promise.all(programs.map((program) => program.call(this, instance)));
  }

  async #lead(instance: Instance): Promise<void> {
    const latch = new LeaderLatch(instance.client, '/leader', { id: instance.name });
    let finish: (() => void) | undefined;
    latch.on('leader', (leadership) => (finish = this.#hold(instance, 'leadership', leadership)));
    latch.start();
    await this.#untilEvening(instance);
    finish?.();
    await latch.close();
  }

  async #lock(instance: Instance): Promise<void> {
    const mutex = new InterProcessMutex(instance.client, '/lock');
    while (this.#day.isWorking) {
      const held = await mutex.acquire();
      const finish = this.#hold(instance, 'lock', held);
      this.#waits.lock.served();
      await instance.pause(WORK_MS);
      finish();
      await this.#call(instance, 'release', held.release());
    }
  }

  async #runJobs(instance: Instance): Promise<void> {
    const queue = new JobQueue<string, void>(instance.client, '/jobs', { partitions: 4 });
    queue.on('error', (error) => this.#day.violation(`the jobs of ${instance.name} report ${error}`));
    const stop = queue.work(({ data, signal }) => this.#work(instance, 'job', data, signal), { concurrency: 2 });
    await this.#produce(instance, 'job', (what) => queue.add(what));
    await stop();
    await queue.close();
  }

  async #runQueue(instance: Instance): Promise<void> {
    const queue = new DistributedQueue(instance.client, '/queue', { serializer: string });
    const stop = new AbortController();
    const consume = async () => {
      for await (const { value, held, ack } of queue.consume({ signal: stop.signal })) {
        await this.#work(instance, 'message', value, held?.signal);
        await this.#call(instance, 'ack', ack());
      }
    };
    const consuming = consume().catch((error: unknown) => {
      if (error !== stop.signal.reason) this.#day.violation(`the consumer of ${instance.name} throws ${error}`);
    });
    await this.#produce(instance, 'message', (what) => queue.put(what));
    stop.abort();
    await consuming;
    await queue.close();
  }

  async #runSchedule(instance: Instance): Promise<void> {
    let working: Promise<void> | undefined;
    const work = ({ signal }: Ownership, date: Date) => {
      const tick = date.getTime();
      if (tick > (this.#lastTick ?? tick) + TICK_MS) this.#day.violation(`R-TICK: the tick before ${tick} was missed`);
      this.#lastTick = tick;
      // Stopping the schedule fires the signal.
      if (this.#day.isWorking) working = this.#work(instance, 'tick', `tick ${tick}`, signal);
      return working;
    };
    const stop = schedule(instance.client, '/schedule', { everyMs: TICK_MS, catchUp: 'all' }, work);
    await this.#untilEvening(instance);
    await working;
    await stop();
  }

  /** Each instance writes to one znode, and must see the writes of all. */
  async #watch(instance: Instance): Promise<void> {
    const { client, name } = instance;
    const day = this.#day;
    let seen = 0;
    const isDue = () => seen < this.#version;
    const wait = day.harm.awaits(`the watch of ${name}`, { withinMs: this.#pauseMsMax, isDue });
    const follow = async () => {
      for await (const { node } of client.watch('/config')) {
        const version = node?.stat.version ?? 0;
        if (version < seen) day.violation(`R-CACHE: ${name} sees version ${version} after ${seen}`);
        seen = version;
        wait.served();
      }
    };
    follow().catch((error: unknown) => day.violation(`the watch of ${name} throws ${error}`));
    while (day.isWorking) {
      // Beside other writers, the znode may not show whether a write without a reply was applied.
      const write = (): Promise<Stat> =>
        client.setData('/config', name).catch((error) => {
          if (!hasCode(error, 'CONNECTION_LOSS')) throw error;
          return write();
        });
      const { version } = await this.#call(instance, 'setData', write());
      this.#version = Math.max(this.#version, version);
      await instance.pause(WRITE_MS);
    }
    while (isDue()) await instance.pause(WRITE_MS);
  }

  /** @returns what to call before the release */
  #hold({ name, party }: Instance, what: string, held: Ownership): () => void {
    const before = this.#holders.get(what);
    if (before?.isHeld()) this.#day.violation(`R-MUTEX: ${name} gets the ${what} beside its holder`);
    if (held.token <= (before?.token ?? 0n)) this.#day.violation(`R-FENCE: the token of the ${what} does not rise`);
    this.#holders.set(what, held);
    this.#day.mark(what);
    return this.#day.harm.owns(party, `the ${what}`, held.signal).finish;
  }

  async #work(instance: Instance, kind: 'job' | 'message' | 'tick', what: string, signal?: AbortSignal): Promise<void> {
    const attempt = this.#day.harm.attempts(instance.party, `the ${what}`, signal);
    this.#waits[kind].served();
    await instance.pause(WORK_MS);
    attempt.finish();
    this.#unfinished.delete(what);
    this.#day.mark(kind);
  }

  /** Adds work all day, and then waits until nothing is left. */
  async #produce(instance: Instance, kind: string, add: (what: string) => Promise<unknown>): Promise<void> {
    for (let count = 1; this.#day.isWorking; count++) {
      const what = `${kind} ${instance.name}${count}`;
      this.#unfinished.add(what);
      await this.#call(instance, `adding a ${kind}`, add(what));
      await instance.pause(PRODUCE_MS);
    }
    while (this.#unfinished.size > 0) await instance.pause(WRITE_MS);
  }

  #call<T>({ name }: Instance, what: string, call: Promise<T>): Promise<T> {
    return call.finally(this.#day.harm.awaits(`${what} by ${name}`, { withinMs: this.#pauseMsMax }).end);
  }

  async #untilEvening(instance: Instance): Promise<void> {
    while (this.#day.isWorking) await instance.pause([500, 500]);
  }
}
