/** What the service needs of a system. `on-zookeeper.ts` and `on-redis.ts` provide it. */

/** Our client, with no options; BullMQ and redlock on Redis. */
export const SYSTEMS = ['ours', 'redis'] as const;
export type SystemName = (typeof SYSTEMS)[number];

/** Rejects if its signal has interrupted it. */
export type Work = (signal: AbortSignal) => Promise<void>;

export interface System {
  /** How long a lock outlasts a silent holder. */
  readonly leaseMs: number;
  /** At any time since the start. */
  hasLostConnection(): boolean;
  /** Takes part in the election for good, and runs `work` in each term. */
  lead(work: Work): void;
  /** Waits for a lock, and holds it during `work`. */
  lock(name: string, work: Work): Promise<unknown>;
  /** Starts a worker. */
  queue(name: string, concurrency: number, workOf: (id: string) => Work): Queue;
  /** A tick is named by its time in ms. */
  schedule(everyMs: number, workOf: (tick: number) => Work): Promise<void>;
  /** All instances write, read and watch the same value. */
  write(value: string): Promise<unknown>;
  read(): Promise<unknown>;
  watch(onChange: () => void): Promise<void>;
}

export interface Queue {
  /** A known id adds nothing. */
  add(id: string): Promise<unknown>;
  /** The jobs that the servers don't count as done. */
  backlog(): Promise<number>;
}

/** Where an instance connects. */
export interface Placement {
  readonly hosts: string;
  /** The one of `hosts` on which it begins. */
  readonly firstHost: string;
}

/** Receives errors and changes of connection. They explain a figure, but are not counted. */
export type Remark = (text: unknown) => void;
