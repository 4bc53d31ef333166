/** Two instances of a schedule, on a server whose clock starts at 2026-01-01T00:00Z. */
import { type CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import {
  type Ownership,
  oncePerPeriod,
  readSchedule,
  type ScheduleHandle,
  type ScheduleOptions,
  schedule,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

export const PATH = '/job';
export const RECORD = '/job-last-run';
export const STATE = '/job-schedule-state';
export const START = Date.parse('2026-01-01T00:00Z');
export const at = (second: number) => new Date(START + second * 1_000);

export type Work = (leadership: Ownership, tick: Date) => unknown;
export type Start = (client: CuratorFramework, work: Work, id: string) => ScheduleHandle;

export const startWith =
  (options: ScheduleOptions): Start =>
  (client, work, id) =>
    schedule(client, PATH, { ...options, id }, work);

/** Each form ticks every ten seconds. */
export const FORMS: Record<string, Start> = {
  oncePerPeriod: (client, work, id) => oncePerPeriod(client, PATH, 10_000, work, { id }),
  'a period': startWith({ everyMs: 10_000 }),
  'cron, skip': startWith({ cron: '*/10 * * * * *', catchUp: 'skip' }),
  'cron, all': startWith({ cron: '*/10 * * * * *', catchUp: 'all' }),
};

/** Instance `a` runs on the client that faults strike, and `b` on the other. */
export async function newService(start: Start) {
  const run = await connected({ retry: new RetryNTimes(0, 0) });
  const runs: string[] = [];
  const errors: unknown[] = [];
  for (const client of [run.client, run.other]) client.on('error', (error) => errors.push(error));
  const join = async (id: 'a' | 'b', work: Work = () => undefined) => {
    const perform = <T>(code: () => T) => (id === 'a' ? run.perform(code) : run.performElsewhere(code));
    const noted: Work = (leadership, tick) => {
      runs.push(`${id} ${(tick.getTime() - START) / 1_000}`);
      return work(leadership, tick);
    };
    const stop = await perform(() => start(id === 'a' ? run.client : run.other, noted, id));
    await run.runFor(100);
    return stop;
  };
  const read = () => run.performElsewhere(() => readSchedule(run.other, PATH));
  const stepClock = (ms: number) => run.world.running('s1')?.clock.jumpWallClock(ms);
  /** Like `runFor`, which has a limit of two minutes. */
  const pass = async (ms: number) => {
    for (let left = ms; left > 0; left -= 60_000) await run.runFor(Math.min(left, 60_000));
  };
  return { run, runs, errors, join, read, stepClock, pass };
}

/** Work that lasts until the test finishes it. */
export function slowWork() {
  let finish: (() => void) | undefined;
  return {
    work: () => (finish === undefined ? new Promise<void>((resolve) => (finish = resolve)) : undefined),
    hasBegun: () => finish !== undefined,
    finish: () => finish?.(),
  };
}
