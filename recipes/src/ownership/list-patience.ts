/**
 * When a list of names steps aside. It waits in all its lines, so it holds up its free names. If the line that it waits
 * for does not move, it leaves the others, and joins all again once it is first there. That also ends a deadlock with a holder that
 * asks for another of its names.
 *
 * What must always hold:
 * - A list keeps all its places for as long as the line moves, however long that line is.
 * - A list that comes back is patient for as long as it has waited in all. So slow holders do not starve it.
 * - Holders that nest can block it each time, and would then stall for ever longer. So it gives up in the end.
 */
import { type CuratorFramework, joinPath } from 'zookeeper-client-ts';
import { getOrCreate, unlessAborted } from 'zookeeper-client-ts/internal';
import { AcquireTimeoutError } from '../call/acquire-timeout.ts';
import type { ContenderPatience } from './contender.ts';
import type { Line } from './line.ts';
import type { LockNode } from './lock-node.ts';

/** How long a line may stand still before a list first steps aside. */
const PATIENCE_MS = 500;
const LOOK_MS = 250;
/** Each of these contenders has blocked the list for longer than all of its wait before. */
const BLOCKERS_MAX = 6;

/** The first contender of a line, and when this client first saw it there. */
interface Front {
  readonly name: string | undefined;
  readonly since: number;
}

/** The lists of a client share one look at a line. */
const looks = new WeakMap<Line, { at: number; front?: Front; reading?: Promise<Front> }>();

/** That of one call. */
export class ListPatience implements ContenderPatience {
  readonly #client: CuratorFramework;
  readonly #beganAt: number;
  /** The contenders for which it has stepped aside. */
  readonly #blockers = new Set<string>();
  #patienceMs = PATIENCE_MS;
  #joinedAt: number;
  /** How many of them have outlasted all its patience. */
  #outlasted = 0;
  #lookAt: number;
  #lookedAt: LockNode | undefined;

  constructor(client: CuratorFramework) {
    this.#client = client;
    this.#beganAt = client.clock.now();
    this.#joinedAt = this.#beganAt;
    this.#lookAt = this.#beganAt + LOOK_MS;
  }

  get pauseMs(): number {
    return Math.max(0, Math.ceil(this.#lookAt - this.#client.clock.now()));
  }

  noteReturn(): void {
    const now = this.#client.clock.now();
    this.#joinedAt = now;
    this.#patienceMs = Math.max(PATIENCE_MS, now - this.#beganAt);
    this.#lookAt = now + LOOK_MS;
  }

  /** @throws AcquireTimeoutError if the list has stepped aside too often */
  async isOver(node: LockNode, signal: AbortSignal): Promise<boolean> {
    // Otherwise many lists with one stuck name would hold up a busy name one after the other.
    const isNextLine = this.#lookedAt !== undefined && this.#lookedAt !== node;
    if (this.pauseMs > 0 && !isNextLine) return false;
    this.#lookedAt = node;
    const { clock } = this.#client;
    const { name, since } = await unlessAborted(this.#frontOf(node), signal);
    const now = clock.now();
    this.#lookAt = now + LOOK_MS;
    if (name === undefined || name === node.znode?.name) return false;
    if (!this.#blockers.has(name) && now - since < this.#patienceMs) return false;
    // The line may have stood still before this list came.
    if (!this.#blockers.has(name) && now - this.#joinedAt >= this.#patienceMs) this.#outlasted++;
    this.#blockers.add(name);
    if (this.#outlasted < BLOCKERS_MAX) return true;
    const cause = new Error(
      `${BLOCKERS_MAX} holders in a row have blocked a list for ever longer. They probably request another of its ` +
        'names inside their callbacks: let them request their names as one list too',
    );
    throw new AcquireTimeoutError(node.path, Math.round(now - this.#beganAt), cause);
  }

  #frontOf({ line, path }: LockNode): Promise<Front> {
    const client = this.#client;
    const look = getOrCreate(looks, line, () => ({ at: 0 }));
    if (look.reading !== undefined && client.clock.now() - look.at < LOOK_MS) return look.reading;
    const ifThere = async (name: string | undefined) =>
      name !== undefined && (await client.checkExists(joinPath(path, name))) !== undefined ? name : undefined;
    look.at = client.clock.now();
    look.reading = line.readFirst(ifThere).then((name) => {
      if (look.front === undefined || look.front.name !== name) look.front = { name, since: client.clock.now() };
      return look.front;
    });
    return look.reading;
  }
}
