/**
 * Warns when a contender shares its path with something else: another kind of recipe, an older program, or unknown
 * znodes.
 */
import type { CuratorFramework } from 'zookeeper-client-ts';
import { warnOfMistake } from 'zookeeper-client-ts/internal';
import { reportUnknownChildren } from '../children/unknown-children.ts';
import { kindOf, type LineName, lineNameOf, SEMAPHORE_MUTEX, UnknownContenderError } from './contender-names.ts';
import type { KnownList } from './known-list.ts';
import type { PlainNameOption } from './plain-contender.ts';

interface Own extends PlainNameOption {
  readonly lineName: LineName;
  readonly data?: Uint8Array | string | undefined;
  readonly report: (error: unknown) => void;
}

/** The folders of a semaphore at the same path. They are expected there. */
const SEMAPHORE_FOLDERS: readonly string[] = ['locks', 'leases'];

/**
 * The paths at which each client has warned of an older program. The warning names a znode, so its text never repeats.
 */
const warnedPaths = new WeakMap<CuratorFramework, Set<string>>();

export class ContenderWarnings {
  readonly #client: CuratorFramework;
  readonly #path: string;
  readonly #own: Own;

  constructor(client: CuratorFramework, path: string, own: Own) {
    this.#client = client;
    this.#path = path;
    this.#own = own;
  }

  checkList({ strangers: children, kinds }: KnownList): void {
    const strangers = children.filter((name) => !SEMAPHORE_FOLDERS.includes(name));
    reportUnknownChildren(this.#own.report, UnknownContenderError, this.#path, strangers);
    // The list includes our own kind. A plain name says nothing about its kind.
    if (this.#own.plainName === undefined) this.#warnOfKinds(kinds);
  }

  /** Checks the contender that ours waits for. */
  checkAhead(name: string, data: Uint8Array): void {
    if (this.#own.plainName === undefined && !name.startsWith('_c_')) this.#warnOfOlderProgram(name);
    // Only the data distinguish a semaphore mutex from a mutex.
    const isOfSemaphore = data.length === SEMAPHORE_MUTEX.length && Buffer.from(SEMAPHORE_MUTEX).equals(data);
    if (isOfSemaphore === (this.#own.data === SEMAPHORE_MUTEX)) return;
    const other = isOfSemaphore ? this.#own.lineName : lineNameOf(name);
    this.#warnOfKinds([kindOf[other], 'a semaphore mutex']);
  }

  #warnOfKinds(kinds: readonly string[]): void {
    if (kinds.length === 1) return;
    const all = kinds.toSorted().join(', and ');
    warnOfMistake(`${this.#path} is used by ${all}: they take turns, as if they were one kind`);
  }

  #warnOfOlderProgram(name: string): void {
    const paths = warnedPaths.get(this.#client) ?? new Set();
    if (paths.has(this.#path)) return;
    warnedPaths.set(this.#client, paths.add(this.#path));
    warnOfMistake(
      `waiting at ${this.#path} for ${name}, which another library has created. Libraries that order such znodes by their whole ` +
        `names can wait for us forever, while we wait for them. To use their kind of name, give your mutex or election { plainName: '${lineNameOf(name)}' }`,
    );
  }
}
