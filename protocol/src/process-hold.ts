/** A timer or a socket of Node. */
interface Handle {
  ref(): unknown;
  unref(): unknown;
}

/**
 * What keeps a process alive for a client or a server: its timers and sockets. When the tests of a process are over,
 * those that nobody closed must not hang the runner, so all of them can be released together.
 */
class ProcessHold {
  // These fields are private because jest clears the properties of objects in the global scope.
  readonly #handles = new Set<Handle>();
  #isReleased = false;

  add(handle: Handle): void {
    this.#handles.add(handle);
    if (this.#isReleased) handle.unref();
  }

  delete(handle: Handle): void {
    this.#handles.delete(handle);
  }

  set(holds: boolean): void {
    this.#isReleased = !holds;
    for (const handle of this.#handles) holds ? handle.ref() : handle.unref();
  }
}

/** One for all copies of the packages. */
const KEY = Symbol.for('curator-ts.process-hold');
const shared = globalThis as { [KEY]?: ProcessHold };
shared[KEY] ??= new ProcessHold();
const hold = shared[KEY];

/** The handle keeps the process alive until {@link letGo}, except while all are released. */
export function holdProcess<T extends Handle>(handle: T): T {
  hold.add(handle);
  return handle;
}

/** The handle has ended, or must not keep the process alive any more. */
export function letGo(handle: Handle | undefined): void {
  if (handle !== undefined) hold.delete(handle);
}

/** Sets whether open clients and servers, current and future, keep the process alive. By default they do. */
export function setHoldsProcess(holds: boolean): void {
  hold.set(holds);
}
