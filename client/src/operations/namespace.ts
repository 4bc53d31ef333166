/**
 * A namespace (Curator's `NamespaceImpl`): a path that is put in front of all paths of a client, so that it sees its
 * part of the tree as the whole.
 *
 * Invariant: only this class adds and removes the prefix, once in each direction (CURATOR-666). It matches whole
 * components: `/foobar` is not in the namespace `foo` (CURATOR-236).
 */

import { getOrCreate } from '../collections/get-or-create.ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import type { Watcher } from '../session/watch-registry.ts';
import { checkPath } from '../zookeeper/arguments.ts';

/**
 * Wrapped watchers, by watcher and namespace. The same function must get the same wrapper to count as one watch, as in
 * Curator.
 */
const wrappedWatchers = new WeakMap<Watcher, Map<string, Watcher>>();

export class Namespace {
  /** Path of the namespace's own znode; empty when there is no namespace. */
  readonly root: string;

  /**
   * @param name without a slash in front; `a/b` is two levels; null or empty for none
   * @throws InvalidArgumentError when `/name` is not a valid path
   */
  constructor(name: string | null) {
    if (name !== null && typeof name !== 'string') throw new InvalidArgumentError('namespace', 'not a string');
    if (name?.startsWith('/') || name?.endsWith('/')) {
      const remedy = JSON.stringify(name.split('/').filter(Boolean).join('/'));
      throw new InvalidArgumentError(
        'namespace',
        `${JSON.stringify(name)} begins or ends with a slash: write ${remedy}`,
      );
    }
    this.root = name === null || name === '' ? '' : checkPath(`/${name}`, 'namespace');
  }

  /**
   * The server's path for a user's.
   * @param sequential the server completes the name, so that it may be empty
   * @throws InvalidArgumentError
   */
  toServer(path: string, { sequential = false }: { sequential?: boolean } = {}): string {
    checkPath(path, 'path', { sequential });
    return path === '/' && !sequential && this.root !== '' ? this.root : this.root + path;
  }

  /** The user's path for a server's. A path outside the namespace is returned as it is. */
  toUser(path: string): string {
    if (this.root === '') return path;
    if (path === this.root) return '/';
    return path.startsWith(`${this.root}/`) ? path.slice(this.root.length) : path;
  }

  /** Wraps `watcher` so that it receives the user's paths. Returns the same wrapper each time. */
  toServerWatcher(watcher: Watcher): Watcher {
    if (this.root === '') return watcher;
    const byRoot = getOrCreate(wrappedWatchers, watcher, () => new Map());
    return getOrCreate(byRoot, this.root, () => (event) => watcher({ ...event, path: this.toUser(event.path) }));
  }
}
