import { type EnsembleOptions, type Identity, Link } from '../ensemble/link.ts';
import { Refusal } from '../refusal.ts';
import { Page } from '../view/page.ts';

const PAGES_MAX = 32;

/** One user with their pages. The pages share the login's connections, which exist only while a page is open. */
export class Login {
  /** Undefined for local visitors who have not signed in. */
  readonly user: string | undefined;
  readonly ensembles: readonly EnsembleOptions[];
  readonly pages = new Map<string, Page>();
  usedAt = Date.now();
  readonly #identity: Identity;
  #links: readonly Link[] | undefined;
  #writes = 0;
  /** Resolves when the running edits, or the closing of the connections, are over. */
  #settled: Promise<unknown> = Promise.resolve();

  constructor(user: string | undefined, ensembles: readonly EnsembleOptions[], identity: Identity) {
    this.user = user;
    this.ensembles = ensembles;
    this.#identity = identity;
  }

  /** Opens the page if it is new. @throws Refusal */
  page(id: string, roots: readonly string[]): Page {
    let page = this.pages.get(id);
    if (page !== undefined) return page;
    if (this.pages.size >= PAGES_MAX) throw new Refusal(429, `A login can have ${PAGES_MAX} open pages.`);
    this.#links ??= this.ensembles.map((ensemble) => new Link(ensemble, this.#identity));
    page = new Page(this.#links, roots, () => this.closePage(id));
    this.pages.set(id, page);
    return page;
  }

  closePage(id: string): void {
    const page = this.pages.get(id);
    this.pages.delete(id);
    // Closing the connections first saves a request for each watch.
    this.#disconnectIfUnused();
    page?.close();
  }

  /** Keeps the connections until a confirmed edit is complete, even if its page closes. */
  async finish(writing: Promise<unknown>): Promise<void> {
    this.#writes++;
    this.#settled = Promise.allSettled([this.#settled, writing]).then(() => undefined);
    try {
      await writing;
    } finally {
      this.#writes--;
      this.#disconnectIfUnused();
    }
  }

  async close(): Promise<void> {
    for (const id of this.pages.keys()) this.closePage(id);
    while (this.#writes > 0) await this.#settled;
    await this.#settled;
  }

  #disconnectIfUnused(): void {
    if (this.pages.size > 0 || this.#writes > 0 || this.#links === undefined) return;
    this.#settled = Promise.allSettled(this.#links.map((link) => link.close()));
    this.#links = undefined;
  }
}
