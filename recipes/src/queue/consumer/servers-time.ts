/** The time by the servers' clock. Retry pauses use it, so consumers with wrong clocks agree on when a pause ends. */
import { type Clock, type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { bookkeeping, randomUuid } from 'zookeeper-client-ts/internal';
import { MARK_PREFIX } from '../item/exactly-once.ts';

/** A longer round trip has waited out an outage, probably before the server got the request. */
const ROUND_TRIP_MS_MAX = 1_000;
/** Clocks drift, and the next leader has another one. */
const TRUSTED_MS = 60_000;

/** The time of one of our writes, continued by the monotonic clock. All results are ms since 1970. */
export class ServersTime {
  readonly #clock: Clock;
  readonly #writtenAt: number;
  readonly #receivedAt: number;
  readonly #roundTripMs: number;

  /** @param write the `ctime` or `mtime` that has just arrived, and when its write was sent by the monotonic clock */
  constructor(clock: Clock, write: { readonly time: number; readonly sentAt: number }) {
    this.#clock = clock;
    this.#writtenAt = write.time;
    this.#receivedAt = clock.now();
    this.#roundTripMs = Math.min(this.#receivedAt - write.sentAt, ROUND_TRIP_MS_MAX);
  }

  /** It is at least this late: for deciding whether a pause is over. */
  get earliest(): number {
    return this.#writtenAt + this.#clock.now() - this.#receivedAt;
  }

  /** It is at most this late: for beginning a pause. */
  get latest(): number {
    return this.earliest + this.#roundTripMs;
  }

  get isFresh(): boolean {
    return this.#clock.now() - this.#receivedAt < TRUSTED_MS;
  }
}

/**
 * For a consumer without locks: learns the time from a znode that exists only within one transaction. Where the queue
 * allows no such znode, the client's own clock has to do.
 */
export async function askServersTime(client: CuratorFramework, queuePath: string): Promise<ServersTime> {
  const { clock, op, random } = client;
  const keeper = bookkeeping(client);
  const path = joinPath(queuePath, `${MARK_PREFIX}${randomUuid(random)}`);
  try {
    // The server deletes containers that are empty.
    await keeper.createContainers(queuePath);
    const sentAt = clock.now();
    const [, written] = await keeper.transaction([
      op.create(path, { data: '', compressed: false }),
      op.setData(path, '', { compressed: false }),
      op.delete(path),
    ]);
    if (written?.kind === 'setData') return new ServersTime(clock, { time: written.stat.mtime, sentAt });
  } catch {
    // The caller's own requests meet any other lasting error, and report it.
  }
  return new ServersTime(clock, { time: clock.wallTime(), sentAt: clock.now() });
}
