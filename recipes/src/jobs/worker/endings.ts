/** Stores how a worker's runs have ended, also in a queue that has filled its quota. */
import { type CuratorFramework, hasCode } from 'zookeeper-client-ts';
import { pauseWhileOpen } from '../../waiting/pause.ts';
import type { JobRecord } from '../store/record.ts';
import { type Kept, type Outcome, type Run, RunEnd } from './run-end.ts';

/**
 * A job that is done gives up its data for room, and then its record. No other job ever loses either. One that will be
 * tried again gives up the report of its failure, so that its record does not grow.
 */
const LESS_THAN: Partial<Record<Outcome['kind'], Partial<Record<Kept, Kept>>>> = {
  done: { all: 'result', result: 'nothing' },
  retry: { all: 'data' },
  snoozed: { all: 'data' },
  left: { all: 'data' },
};
const ROOM_WAIT_MS = 500;

export class Endings {
  /** How many wait until other jobs have left room. */
  waiting = 0;
  readonly #client: CuratorFramework;
  readonly #onRoom: () => void;

  constructor(client: CuratorFramework, onRoom: () => void) {
    this.#client = client;
    this.#onRoom = onRoom;
  }

  /**
   * Resolves to the result of `RunEnd`.
   * @param mayWait asked before each wait for room
   */
  store(run: Run, ending: Outcome, mayWait: () => boolean, kept: Kept = 'all'): Promise<JobRecord | undefined> {
    const change = new RunEnd(run, ending, kept);
    return run.commits.commit(change).catch(async (error: unknown) => {
      if (!change.lacksRoom || !hasCode(error, 'QUOTA_EXCEEDED')) throw error;
      const less = LESS_THAN[ending.kind]?.[kept];
      if (less !== undefined) return await this.store(run, ending, mayWait, less);
      if (!mayWait()) throw error;
      this.waiting++;
      await pauseWhileOpen(this.#client, ROOM_WAIT_MS);
      this.waiting--;
      this.#onRoom();
      return await this.store(run, ending, mayWait);
    });
  }
}
