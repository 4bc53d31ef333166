/** What an instance has experienced. All times are of `sharedNow`, so the journals of several processes fit together. */

export type WorkKind = 'leadership' | 'lock' | 'job' | 'tick';

/** One term of a leader, one hold of a lock, or one attempt at a job or tick. */
export interface Run {
  readonly kind: WorkKind;
  /** Two runs of one kind and name must not overlap. */
  readonly name: string;
  /** Whether it lasts until the service finishes. */
  readonly isLong: boolean;
  readonly startedAt: number;
  end?: { readonly at: number; readonly kind: 'done' | 'aborted' };
}

/** A line for `--verbose`. */
export interface Entry {
  readonly at: number;
  readonly text: string;
}

export interface Journal {
  readonly runs: Run[];
  /** The jobs whose `add` has resolved. */
  readonly addedJobs: string[];
  /** When plain calls succeeded. */
  readonly callsAt: number[];
  /** When the watch reported a change. */
  readonly changesAt: number[];
  /** When a plain call, an `add` or a request for a lock rejected. An aborted hold is not among them. */
  readonly failuresAt: number[];
  readonly remarks: Entry[];
}

export const newJournal = (): Journal => ({
  runs: [],
  addedJobs: [],
  callsAt: [],
  changesAt: [],
  failuresAt: [],
  remarks: [],
});
