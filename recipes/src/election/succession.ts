/**
 * The priorities of `lead`, for one candidate. While it waits, it asks the worse ones to make way (`challenge.ts`). When
 * it is asked itself, it lists the line. If a better one is there, it steps down, or passes its turn without leading.
 *
 * What must always hold:
 * - Only the line grants a leadership. A priority only makes a candidate leave it, so there are never two leaders.
 * - A request decides nothing: anybody may have written to the znode.
 * - Nobody makes way if a contender that can't do so stands before all better ones. That one would lead for good.
 * - A candidate without a priority sends nothing and has no timer until it is asked.
 */

import { type CuratorFramework, hasCode, type Stat, type Zxid } from 'zookeeper-client-ts';
import { readLine } from '../ownership/contender-names.ts';
import type { OwnedZnode } from '../ownership/owned-znode.ts';
import type { Ownership } from '../ownership/ownership.ts';
import { done, type Next, RecipeLoop, sleepFor } from '../waiting/recipe-loop.ts';
import { challenge } from './challenge.ts';
import { Concessions } from './concessions.ts';
import { canMakeWay, priorityOf } from './priority.ts';

interface Candidate {
  readonly path: string;
  readonly priority: number;
  readonly report: (error: unknown) => void;
}

export class Succession {
  readonly #client: CuratorFramework;
  readonly #candidate: Candidate;
  readonly #concessions = new Concessions();
  /** The czxid of our latest znode that was written to. */
  #asked: Zxid | undefined;
  /** Fires when our znode waits no longer. */
  #waiting: AbortController | undefined;
  /** Answers for the latest leadership. */
  #answer: (() => void) | undefined;

  constructor(client: CuratorFramework, candidate: Candidate) {
    this.#client = client;
    this.#candidate = candidate;
  }

  onJoined(znode: OwnedZnode | undefined): void {
    const { path, priority } = this.#candidate;
    if (priority === 0 || znode === undefined) return;
    const waiting = new AbortController();
    const { signal } = waiting;
    this.#waiting = waiting;
    znode.onDoubt(() => znode.isGivenUp && waiting.abort());
    challenge(this.#client, { path, name: znode.name, signal }).catch((error) => this.#report(error, signal));
  }

  /** Call it at each read of our znode. */
  onRead({ czxid, mzxid }: Stat): void {
    if (mzxid === czxid) return;
    this.#asked = czxid;
    this.#answer?.();
  }

  isAsked({ token }: Ownership): boolean {
    return this.#asked === token;
  }

  /** Whether a candidate that was asked must leave the line, and not begin this leadership. Never rejects. */
  passes(leadership: Ownership, closing: AbortSignal): Promise<boolean> {
    return this.#makesWay(AbortSignal.any([leadership.signal, closing]), (now) =>
      this.#concessions.mayPass(now) ? undefined : done(false),
    );
  }

  /** Calls `stepDown` if this leader is to make way. */
  lead(leadership: Ownership, stepDown: () => void): void {
    this.#waiting?.abort();
    this.#concessions.onTurn(this.#client.clock.now());
    this.#answer = async () => {
      if (!this.isAsked(leadership)) return;
      const makesWay = await this.#makesWay(leadership.signal, (now) => {
        const waitMs = this.#concessions.waitMs(now);
        return waitMs > 0 ? sleepFor(waitMs) : undefined;
      });
      if (makesWay) stepDown();
    };
    this.#answer();
  }

  /** @param object what to do instead of making way for the better ones in the line, if anything */
  async #makesWay(signal: AbortSignal, object: (now: number) => Next<boolean> | undefined) {
    const [client, { path, priority }] = [this.#client, this.#candidate];
    const isBetter = (name: string) => priorityOf(name) > priority;
    const step = async (): Promise<Next<boolean>> => {
      const line = await readLine(client, path, { lineName: 'lock-', signal });
      const [better, now] = [line.filter(isBetter), client.clock.now()];
      const next = line.find((name) => isBetter(name) || !canMakeWay(name));
      const objection = next && isBetter(next) ? object(now) : done(false);
      if (objection === undefined) this.#concessions.note(now, better.length, client.zookeeper.sessionTimeoutMs);
      return objection ?? done(true);
    };
    try {
      return await new RecipeLoop(client, path).run(step, { signal });
    } catch (error) {
      this.#report(error, signal);
      return false;
    }
  }

  #report(error: unknown, signal: AbortSignal): void {
    if (!signal.aborted && !hasCode(error, 'CLIENT_CLOSED')) this.#candidate.report(error);
  }
}
