/** The round trips of `jobs.ts`. Behind a slow link, the time of a call tells their number, however busy the machine is. */
import { Contestant, type Server } from './jobs-rounds.ts';
import type { SystemName } from './jobs-systems.ts';
import { startRelay } from './relay.ts';

const ROUND_TRIP_MS = 60;
const KEY_LOAD = { workers: 1, concurrency: 1, jobs: 15, key: 'one' };

/** Whole numbers: the rest of the time is work. */
export interface Trips {
  /** From the end of a job to that of the next with its key. BullMQ has no keys, and runs plain jobs. */
  readonly nextOfKey: number;
  readonly addWithId: number;
  readonly counts: number;
}

export async function roundTripsOf(system: SystemName, { port }: Server): Promise<Trips> {
  using link = await startRelay([port], { tripMs: ROUND_TRIP_MS });
  await using contestant = await Contestant.start(system, { port: link.portFor(port) }, KEY_LOAD);
  const toTrips = (ms: number) => Math.round(ms / ROUND_TRIP_MS);
  return {
    nextOfKey: toTrips((await contestant.drain(KEY_LOAD)).gapMs),
    addWithId: toTrips(await contestant.time((producer, call) => producer.add({ ms: 0 }, `id-${call}`))),
    counts: toTrips(await contestant.time((producer) => producer.counts())),
  };
}
