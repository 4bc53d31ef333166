/** The shapes of the group `fleet` of `jobs.ts`. They follow each other on one queue, whose workers keep running. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Fleet, fill, type Served, scaled, timedMs } from './jobs-rounds.ts';
import { type Producer, sharedNow } from './jobs-systems.ts';

export const FLEET_WORKERS = Number(process.env.WORKERS ?? 50);
/** The mean time between two jobs. */
const GAP_MS = 20;
const BUSY_SHARE = 0.6;
const SHORT_JOB_MS = 5;
const RESTART_GAP_MS = 300;
const QUIET_MS = 4_000;
const BURST_JOBS = 20;
/** Paused workers have read the events of a backlog after this time. */
const FILLED_MS = 600;

const SHAPES = {
  busy: async (fleet: Fleet) => [await busy(fleet)],
  restarts: async (fleet: Fleet) => [await restarts(fleet)],
  bursts: async (fleet: Fleet) => [await burst(fleet), await burst(fleet)],
  backlog: async (fleet: Fleet) => [await backlog(fleet)],
};
export type Shape = keyof typeof SHAPES;
// `keys` forgets their type.
export const FLEET_SHAPES = (Object.keys(SHAPES) as Shape[]).filter((shape) => shape.match(process.env.SHAPES ?? ''));

export async function runShapes(fleet: Fleet): Promise<ReadonlyMap<Shape, readonly Served[]>> {
  const served = new Map<Shape, Served[]>();
  for (const shape of FLEET_SHAPES) served.set(shape, await SHAPES[shape](fleet));
  return served;
}

function busy({ producer, measure }: Fleet): Promise<Served> {
  const draw = exponential();
  const meanMs = BUSY_SHARE * FLEET_WORKERS * GAP_MS;
  const arrivals = Array.from({ length: scaled(500) }, () => ({ ms: draw(meanMs), gapMs: draw(GAP_MS) }));
  return measure(arrivals.length, () => addOnTime(producer, arrivals));
}

function restarts({ producer, measure, restart }: Fleet): Promise<Served> {
  const length = Math.min(scaled(10), FLEET_WORKERS);
  const jobs = (length * RESTART_GAP_MS) / GAP_MS;
  const arrivals = Array.from({ length: jobs }, () => ({ ms: SHORT_JOB_MS, gapMs: GAP_MS }));
  const inTurn = (_: unknown, worker: number) => sleep(worker * RESTART_GAP_MS).then(() => restart(worker));
  return measure(jobs, () => Promise.all([addOnTime(producer, arrivals), ...Array.from({ length }, inTurn)]));
}

async function burst({ producer, measure }: Fleet): Promise<Served> {
  await sleep(QUIET_MS);
  const toJob = (_: unknown, index: number) => ({ ms: timedMs(index), addedAt: sharedNow() });
  return measure(BURST_JOBS, () => producer.addBulk(Array.from({ length: BURST_JOBS }, toJob)));
}

async function backlog({ producer, measure }: Fleet): Promise<Served> {
  const jobs = scaled(60 * FLEET_WORKERS);
  await producer.pause();
  await fill(producer, { jobs, isTimed: true });
  await sleep(FILLED_MS);
  return measure(jobs, () => producer.resume());
}

/** A job's length, and the time until the next job. */
interface Arrival {
  readonly ms: number;
  readonly gapMs: number;
}

/** Keeps the gaps however long `add` takes, so that a slow system gets no lighter load. */
function addOnTime(producer: Producer, arrivals: readonly Arrival[]): Promise<unknown> {
  let dueMs = 0;
  return Promise.all(
    arrivals.map(({ ms, gapMs }) => {
      const due = sleep(dueMs);
      dueMs += gapMs;
      return due.then(() => producer.add({ ms, addedAt: sharedNow() }));
    }),
  );
}

/** Draws exponential values of at most four times their mean. The seed is fixed, so all systems get the same load. */
function exponential(): (mean: number) => number {
  const modulus = 2 ** 31 - 1;
  let state = 7;
  return (mean) => {
    state = (state * 48_271) % modulus;
    return mean * Math.min(-Math.log(state / modulus), 4);
  };
}
