import { randomUUID } from 'node:crypto';
import { joinPath } from 'zookeeper-client-ts';
import type { Change, ServerStatus } from '../api.ts';
import type { Link } from '../ensemble/link.ts';
import { capitalized, counted } from '../wording.ts';
import { indexOfChild, ownerOf, type Summary } from '../znode/summary.ts';

/** The page keeps the history. This many changes wait for its next poll. */
const CHANGES_MAX = 2000;
/** More children than this in one step make one line. */
const NAMED_MAX = 5;
/** A znode with more steps than this in a period is busy. It gets one line for each period, until it calms down. */
const STEPS_MAX = 5;
const PERIOD_SECONDS = 10;

interface Tally {
  writes: number;
  created: number;
  deleted: number;
}

/** Turns differences between two reads into lines of the history. */
export class History {
  /** All changes of the followed znodes, by their versions: also those between two reads. */
  total = 0;
  readonly #link: Link;
  readonly #onChange: () => void;
  readonly #id = randomUUID();
  readonly #changes: Change[] = [];
  /** The steps of this period, and the changes that have no line yet. */
  readonly #period = new Map<string, Tally & { steps: number }>();
  /** In the last period. */
  readonly #busy = new Set<string>();
  #seconds = 0;
  #dropped = 0;
  #servers: readonly ServerStatus[] = [];
  #isCutOff = false;

  constructor(link: Link, onChange: () => void) {
    this.#link = link;
    this.#onChange = onChange;
  }

  get cursor(): string {
    return `${this.#id} ${this.#dropped + this.#changes.length}`;
  }

  since(cursor = `${this.#id} 0`): Change[] {
    const [id, position] = cursor.split(' ');
    const start = Number(position) - this.#dropped;
    if (id === this.#id && start >= 0) return this.#changes.slice(start);
    const at = this.#changes[0]?.at ?? Date.now();
    return [
      { at, topic: 'ensemble', text: 'The page was out of contact, and may have missed changes' },
      ...this.#changes,
    ];
  }

  add(change: Omit<Change, 'at'>, at = Date.now()): void {
    this.#changes.push({ at, ...change });
    if (this.#changes.length > 2 * CHANGES_MAX) this.#dropped += this.#changes.splice(0, CHANGES_MAX).length;
    this.#onChange();
  }

  onLinkChange(): void {
    const { outage, monitor } = this.#link;
    const isCutOff = outage !== undefined;
    if (isCutOff !== this.#isCutOff)
      this.add({ topic: 'ensemble', text: isCutOff ? 'The connection was lost' : 'The connection is back' });
    this.#isCutOff = isCutOff;
    for (const { address, role } of monitor.status.servers) {
      const old = this.#servers.find((server) => server.address === address)?.role ?? role;
      if (old !== role) this.add({ topic: 'ensemble', text: `${address} is ${role}; it was ${old}` });
    }
    this.#servers = monitor.status.servers;
  }

  /** Creations and deletions come from the parent's list. */
  onRead(path: string, old: Summary, now: Summary, lastOwnerOf: (path: string) => string | undefined): void {
    if (old.problem !== undefined || now.problem !== undefined) return;
    const add = (text: string): void => this.add({ topic: 'znode', path, text });
    let [writes, childChanges] = [0, 0];
    if (old.stat !== undefined && now.stat !== undefined) {
      if (old.stat.czxid === now.stat.czxid) {
        writes = Math.max(0, now.stat.version - old.stat.version);
        childChanges = now.stat.cversion - old.stat.cversion;
        if (now.stat.aversion !== old.stat.aversion) add('ACL changed');
      } else add('Deleted and created again');
    }
    const [created, deleted] = [without(now.children, old.children), without(old.children, now.children)];
    // Below a value, the children that come and go unseen are the marks of its writes.
    const isValue = writes > 0 || (now.stat?.version !== 0 && old.children.length + now.children.length === 0);
    const unseen = isValue ? 0 : Math.max(0, childChanges - created.length - deleted.length) >> 1;
    const step = { writes, created: created.length + unseen, deleted: deleted.length + unseen };
    const count = writes + step.created + step.deleted;
    this.total += count;
    if (count === 0 || this.#holdsBack(path, step)) return;
    if (unseen > 0 || count - writes > NAMED_MAX) return add(capitalized(textOf(step)));
    if (writes > 0)
      add(
        `Data changed${writes > 1 ? ` ${writes} times` : ''}: version ${now.stat?.version}, ${now.stat?.dataLength} B`,
      );
    for (const child of deleted.map((name) => joinPath(path, name))) {
      // Anybody may have deleted it, so the owner is not named as the author.
      const owner = this.#link.describe(lastOwnerOf(child));
      this.add({ topic: 'znode', path: child, text: owner ? `Deleted; it belonged to ${owner}` : 'Deleted' });
    }
    for (const name of created) void this.#addCreation(joinPath(path, name));
  }

  /** Call it once a second. */
  tick(): void {
    if (++this.#seconds % PERIOD_SECONDS !== 0) return;
    this.#busy.clear();
    for (const [path, tally] of this.#period) {
      if (tally.steps > STEPS_MAX) this.#busy.add(path);
      const text = textOf(tally);
      if (text !== '') this.add({ topic: 'znode', path, text: `In ${PERIOD_SECONDS} s: ${text}` });
    }
    this.#period.clear();
  }

  #holdsBack(path: string, step: Tally): boolean {
    const tally = this.#period.get(path) ?? { steps: 0, writes: 0, created: 0, deleted: 0 };
    this.#period.set(path, tally);
    if (++tally.steps <= STEPS_MAX && !this.#busy.has(path)) return false;
    tally.writes += step.writes;
    tally.created += step.created;
    tally.deleted += step.deleted;
    return true;
  }

  /** ZooKeeper records the creator only of ephemeral znodes. */
  async #addCreation(path: string): Promise<void> {
    const at = Date.now();
    const stat = await this.#link.client.zookeeper.exists(path).catch(() => undefined);
    this.add({ topic: 'znode', path, text: 'Created', by: this.#link.describe(ownerOf(stat)) }, at);
  }
}

const without = (names: readonly string[], others: readonly string[]): string[] =>
  names === others ? [] : names.filter((name) => indexOfChild(others, name) < 0);

const textOf = ({ writes, created, deleted }: Tally): string =>
  [
    writes && counted(writes, 'write'),
    created && `${counted(created, 'child', 'children')} created`,
    deleted && `${counted(deleted, 'child', 'children')} deleted`,
  ]
    .filter(Boolean)
    .join(', ');
