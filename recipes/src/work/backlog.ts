/**
 * The depth and age of a queue, for health checks and metrics. They are read from the server, because a consumer that
 * is stuck or behind does not see its queue grow.
 */

import type { CuratorFramework, Timer } from 'zookeeper-client-ts';
import { getOrCreate, inBackground, internalsOf, startOwnTimer } from 'zookeeper-client-ts/internal';
import { isQueueDepthWanted, publishQueueDepth, type QueueDepthMessage } from '../telemetry/diagnostics.ts';

/** The items that wait in a queue, for health checks. */
export interface QueueBacklog {
  /** How many items no consumer holds. */
  readonly waiting: number;
  /** When the first of them was stored, by the servers' clock. Undefined if none waits. */
  readonly oldestAt: Date | undefined;
}

/** What the metrics get of a queue. */
export type MeasuredBacklog = QueueBacklog & Pick<QueueDepthMessage, 'jobs'>;

interface MeasuredQueue {
  readonly recipe: string;
  readonly path: string;
  readonly read: () => Promise<MeasuredBacklog>;
  readonly hasConsumers: () => boolean;
}

const INTERVAL_MS = 5_000;
/** A long queue is measured less often, so that its lists take the same bytes per second. */
const INTERVAL_MS_PER_ITEM = 1;
/** A queue without consumers is measured for this long after its last use: programs may never close it. */
const UNUSED_MS_MAX = 600_000;

/** By client and path, one of the gauges that run. A program may make a queue object for each request. */
const running = new WeakMap<CuratorFramework, Map<string, BacklogGauge>>();

/** Publishes the backlog at intervals, while the queue is in use and somebody subscribes. */
export class BacklogGauge {
  readonly #client: CuratorFramework;
  readonly #queue: MeasuredQueue;
  #usedAt = 0;
  #timer: Timer | undefined;
  /** Present while the gauge runs. */
  #stopListening: (() => void) | undefined;
  #isClosed = false;

  constructor(client: CuratorFramework, queue: MeasuredQueue) {
    this.#client = client;
    this.#queue = queue;
  }

  onUse(): void {
    const client = this.#client;
    if (!isQueueDepthWanted() || this.#isClosed || client.lifecycle === 'STOPPED') return;
    const { path, hasConsumers } = this.#queue;
    const shared = getOrCreate(
      getOrCreate(running, client, () => new Map<string, BacklogGauge>()),
      path,
      () => this,
    );
    shared.#usedAt = this.#usedAt = client.clock.now();
    // A consumer may see no further use, so it can't rely on an object that may close.
    if (this.#stopListening !== undefined || (shared !== this && !hasConsumers())) return;
    this.#stopListening = client.on('lifecycle', () => {
      if (client.lifecycle === 'STOPPED') this.close();
    });
    this.#timer = inBackground(() => startOwnTimer(client.clock, 0, () => void this.#tick()));
  }

  /** Reads the backlog, and publishes it if the gauge runs. */
  async measure(): Promise<QueueBacklog> {
    const backlog = await this.#queue.read();
    const { recipe, path } = this.#queue;
    const { waiting: depth, oldestAt, jobs } = backlog;
    if (this.#stopListening !== undefined)
      publishQueueDepth(() => ({ recipe, path, depth, oldestAt, ...(jobs && { jobs }) }));
    return backlog;
  }

  close(): void {
    this.#isClosed = true;
    this.#stop();
  }

  /** Never rejects. */
  async #tick(): Promise<void> {
    const client = this.#client;
    const { recipe, path, hasConsumers } = this.#queue;
    const isUsed = hasConsumers() || client.clock.now() - this.#usedAt < UNUSED_MS_MAX;
    if (!isUsed || !isQueueDepthWanted()) return this.#stop();
    let intervalMs = INTERVAL_MS;
    try {
      if (client.connected) intervalMs = Math.max(intervalMs, (await this.measure()).waiting * INTERVAL_MS_PER_ITEM);
    } catch (error) {
      internalsOf(client).log('debug', () => ({
        line: `the depth of the queue ${path} can't be read: ${error}`,
        recipe,
        path,
      }));
    }
    if (!this.#isClosed)
      this.#timer = startOwnTimer(client.clock, intervalMs, () => void this.#tick(), Number.POSITIVE_INFINITY);
  }

  #stop(): void {
    if (this.#stopListening === undefined) return;
    this.#stopListening();
    this.#stopListening = undefined;
    this.#timer?.cancel();
    const { recipe, path } = this.#queue;
    const ofClient = running.get(this.#client);
    if (ofClient?.get(path) === this) ofClient.delete(path);
    publishQueueDepth(() => ({ recipe, path, depth: undefined }));
  }
}
