/**
 * Logs whom a long wait is for. A holder that was killed keeps its znode until its session times out, and its successor
 * would seem to hang. The line costs no request, and a client logs it once for each path.
 */

import type { CuratorFramework, Timer } from 'zookeeper-client-ts';
import { getOrCreate, internalsOf, namesFolder, startOwnTimer } from 'zookeeper-client-ts/internal';

const NOTICE_AFTER_MS = 3_000;
/** Paths are unbounded in number. Beyond this count, a line may be repeated. */
const PATHS_MAX = 1_000;
/** One holder may block thousands of names. */
const LINES_A_MINUTE_MAX = 20;

export interface Wait {
  /** `behind web-1:123` */
  readonly what: string;
  /** No other session's timeout would end the wait: the znode is this client's, or is not ephemeral. */
  readonly hasNoHint?: boolean;
}

/** What a client has logged. */
interface Noticed {
  readonly paths: Set<string>;
  minuteEnd: number;
  linesInMinute: number;
}

const noticedOf = new WeakMap<CuratorFramework, Noticed>();

export class WaitNotice {
  readonly #client: CuratorFramework;
  readonly #path: string;
  #timer: Timer | undefined;
  #describe: () => Wait = () => ({ what: '' });

  constructor(client: CuratorFramework, path: string) {
    this.#client = client;
    this.#path = path;
  }

  /** Notes who blocks the waiter now. The time counts from the first call. */
  waitFor(describe: () => Wait): void {
    this.#describe = describe;
    if (this.#timer !== undefined || noticedOf.get(this.#client)?.paths.has(this.#path)) return;
    this.#timer = startOwnTimer(this.#client.clock, NOTICE_AFTER_MS, () => this.#log());
  }

  stop(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }

  #log(): void {
    const [client, path] = [this.#client, this.#path];
    this.#timer = undefined;
    const now = client.clock.now();
    const noticed = getOrCreate(noticedOf, client, () => ({
      paths: new Set<string>(),
      minuteEnd: now,
      linesInMinute: 0,
    }));
    const { paths } = noticed;
    // Without a connection, the predecessor may be long gone. The waiter checks again when the connection is back.
    if (paths.has(path) || !client.connected) return;
    if (now >= noticed.minuteEnd) [noticed.minuteEnd, noticed.linesInMinute] = [now + 60_000, 0];
    if (++noticed.linesInMinute > LINES_A_MINUTE_MAX) return;
    if (paths.size === PATHS_MAX) paths.clear();
    paths.add(path);
    internalsOf(client).log('notice', () => {
      const { what, hasNoHint } = this.#describe();
      const seconds = Math.ceil(client.zookeeper.sessionTimeoutMs / 1_000);
      // The host of a folder sees a death at once.
      const fate = namesFolder(client.zookeeper.connectString) ? 'is frozen' : 'has died';
      const hint = hasNoHint ? '' : `; if that process ${fate}, for up to ${seconds} s`;
      return { line: `waiting at ${path} ${what}${hint}`, path, event: 'waiting' };
    });
  }
}
