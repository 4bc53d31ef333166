/** What `setTimeout`, `setInterval` and `setImmediate` return inside a guest. */
import { AsyncResource } from 'node:async_hooks';
import type { Timer } from 'zookeeper-client-ts';
import type { Guest } from '../guest/guest.ts';

/** Above the ids of Node's own timers. */
const FIRST_ID = 2 ** 40;

/** As an async resource it keeps the context of its maker, such as the locks that it holds. */
export class SimulatedTimer extends AsyncResource {
  readonly #guest: Guest;
  readonly #ms: number;
  readonly #repeats: boolean;
  readonly #run: () => void;
  #pending: Timer | undefined;
  #hasRef = true;
  #isClosed = false;
  #id: number | undefined;

  constructor(guest: Guest, { ms, repeats }: { readonly ms: number; readonly repeats: boolean }, run: () => void) {
    super('SimulatedTimer', { requireManualDestroy: true });
    this.#guest = guest;
    this.#ms = ms;
    this.#repeats = repeats;
    this.#run = run;
    this.refresh();
  }

  refresh(): this {
    if (this.#isClosed) return this;
    this.#pending?.cancel();
    this.#pending = this.#guest.after(this.#ms, () => {
      this.#pending = undefined;
      if (this.#repeats) this.refresh();
      this.runInAsyncScope(this.#run, this);
    });
    return this.#hasRef ? this : this.unref();
  }

  close(): this {
    this.#isClosed = true;
    this.#pending?.cancel();
    this.#pending = undefined;
    return this;
  }

  hasRef(): boolean {
    return this.#hasRef;
  }

  ref(): this {
    this.#hasRef = true;
    if (this.#pending !== undefined) this.#guest.handles.add(this.#pending);
    return this;
  }

  unref(): this {
    this.#hasRef = false;
    if (this.#pending !== undefined) this.#guest.handles.delete(this.#pending);
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  [Symbol.toPrimitive](): number {
    this.#id ??= FIRST_ID + this.#guest.timersById.size;
    this.#guest.timersById.set(this.#id, this);
    return this.#id;
  }
}
