/**
 * A slow client would lose every race for a job that a quick one changes all the time. So a change that has lost twice
 * asks for the right of way, and younger changes leave its job and its key alone for a moment. The oldest gives way to
 * none, so each change ends.
 *
 *     keys       data: [{"by":"<client>-<change>","since":…,"until":…,"subjects":["<path of a record or key>"]}], or none
 *
 * Times are by the servers' clock. These are only requests: the versions in each transaction keep the queue right.
 */

import type { CuratorFramework, ZnodeData } from 'zookeeper-client-ts';
import { internalsOf, tryTransaction } from 'zookeeper-client-ts/internal';
import { Reader } from '../../requests/reader.ts';
import type { ServerTime } from '../../work/server-time.ts';
import { type JobLayout, writeOp } from '../store/layout.ts';
import { randomName } from '../store/ticket.ts';

/** What a change asks for. */
export interface RightOfWayRequest {
  /** When the change first met a rival. */
  readonly since: number;
  readonly subjects: readonly string[];
}

interface Request extends RightOfWayRequest {
  readonly by: string;
  readonly until: number;
}

/** A client that freezes after it has asked holds nobody up for longer. */
const ASKED_MS = { min: 25, max: 2_000 };
/** An attempt reads several times, and a rival's may be under way. */
const ATTEMPTS_ASKED = 4;
const SUBJECTS_MAX = 16;
/** The oldest ones stay. */
const REQUESTS_MAX = 32;

export class RightOfWayRequests {
  readonly #client: CuratorFramework;
  readonly #time: ServerTime;
  #name: string | undefined;

  constructor(client: CuratorFramework, time: ServerTime) {
    this.#client = client;
    this.#time = time;
  }

  /** What other clients have asked for. */
  requestsIn(layout: JobLayout, znode: ZnodeData | undefined): RightOfWayRequest[] {
    return this.#parse(znode)
      .filter(({ by }) => !by.startsWith(`${this.#name}-`))
      .map(({ since, subjects }) => ({ since, subjects: subjects.map((subject) => layout.pathOf(subject)) }));
  }

  /**
   * Resolves to a function that withdraws the request. A refusal only leaves the race as it was.
   * @param change a later request with the same name replaces this one
   */
  async ask(
    layout: JobLayout,
    change: string,
    asked: RightOfWayRequest,
    attemptMs: number,
  ): Promise<() => Promise<void>> {
    this.#name ??= randomName(internalsOf(this.#client).random);
    const by = `${this.#name}-${change}`;
    const forMs = Math.min(Math.max(ATTEMPTS_ASKED * attemptMs, ASKED_MS.min), ASKED_MS.max);
    const subjects = [...new Set(asked.subjects)].flatMap((path) => layout.nameOf(path) ?? []).slice(0, SUBJECTS_MAX);
    await this.#rewrite(layout, by, () => [
      { by, since: asked.since, until: Math.ceil(this.#time.latest + forMs), subjects },
    ]);
    return () => this.#rewrite(layout, by, () => []);
  }

  /** The second try takes any version, or a slow client would lose this race too. Whoever is overwritten asks again. */
  async #rewrite({ keys }: JobLayout, by: string, own: () => Request[]): Promise<void> {
    for (const isLastTry of [false, true]) {
      const znode = await new Reader(this.#client).data(keys);
      const all = [...this.#parse(znode).filter((request) => request.by !== by), ...own()];
      const requests = all.sort((a, b) => a.since - b.since).slice(0, REQUESTS_MAX);
      const text = requests.length === 0 ? '' : JSON.stringify(requests);
      const write = writeOp(keys, text, isLastTry ? undefined : znode?.stat.version);
      const outcome = await tryTransaction(this.#client, [write]);
      if (outcome.kind === 'applied' || outcome.code !== 'BAD_VERSION') return;
    }
  }

  /** The requests that still hold. The servers' clock may have stepped back since. */
  #parse(znode: ZnodeData | undefined): Request[] {
    if (!znode?.data.length) return [];
    const now = this.#time.earliest;
    const holds = ({ by, until, subjects }: Request) =>
      typeof by === 'string' && Array.isArray(subjects) && until > now && until < now + 2 * ASKED_MS.max;
    try {
      return JSON.parse(znode.data.toString()).filter(holds);
    } catch {
      // Somebody else has written there, which asks for nothing.
      return [];
    }
  }
}
