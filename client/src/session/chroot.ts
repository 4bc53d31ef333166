/**
 * The path prefix from the connect string. It is added once to each request and removed once from each reply, so the
 * user never sees it. Only whole components are removed: `/app` is not a prefix of `/application`.
 */
export class Chroot {
  /** Empty for none. */
  readonly #prefix: string;

  /** @param path valid, `/` for none */
  constructor(path: string) {
    this.#prefix = path === '/' ? '' : path;
  }

  /**
   * The client's path as the server knows it.
   * @param sequential the server completes the path: the number goes below the chroot, not behind its name
   */
  toServer(path: string, { sequential = false }: { sequential?: boolean } = {}): string {
    if (this.#prefix === '') return path;
    return path === '/' && !sequential ? this.#prefix : this.#prefix + path;
  }

  /** The chroot's own znode; `/` for none. */
  get path(): string {
    return this.#prefix || '/';
  }

  /** Whether a server path lies inside the chroot. */
  contains(path: string): boolean {
    return path === this.#prefix || path.startsWith(`${this.#prefix}/`);
  }

  /** The server's path as the client knows it, or unchanged where it lies outside. */
  toClient(path: string): string {
    if (this.#prefix === '') return path;
    if (path === this.#prefix) return '/';
    return path.startsWith(`${this.#prefix}/`) ? path.slice(this.#prefix.length) : path;
  }
}
