/**
 * Several ownerships that act as one, which ends when any of them ends. Multi locks and `acquireMany` return it.
 *
 * What must always hold: all parts are released in reverse order, even if one release fails. The first failure is then
 * thrown.
 */
import { outsideLocks, shareClasses } from 'zookeeper-client-ts/internal';
import type { CallLimit, LimitedCalls } from '../call/limited-call.ts';
import { askFirst, type OwnershipLostError, toEndError } from '../ownership/ownership.ts';
import type { Held } from './lock.ts';

/** Several ownerships that act as one, which ends when any of them ends. Multi locks and `acquireMany` return it. */
export class OwnershipGroup<Part extends Held = Held> implements Held {
  /** Those of a multi lock are in the order of its list. */
  readonly parts: readonly Part[];
  /** Fires with the reason of the first part that ends. */
  declare readonly signal: Held['signal'];
  readonly #path: string;
  readonly #calls: LimitedCalls | undefined;
  readonly #controller = new AbortController();
  #signal: AbortSignal | undefined;
  #released: Promise<void> | undefined;

  /** For recipes. @param path the recipe's path, for error messages */
  constructor(path: string, parts: readonly Part[], calls?: LimitedCalls) {
    this.#calls = calls;
    this.#path = path;
    this.parts = parts;
    // Signals are costly, and most holders read none.
    const get = () => (this.#signal ??= this.#followParts());
    Object.defineProperty(this, 'signal', { get, enumerable: true, configurable: true });
  }

  /** Whether all are held at this moment. */
  isHeld(): boolean {
    return this.#released === undefined && this.parts.every((part) => part.isHeld());
  }

  /** The parts, for logs. */
  toJSON(): Record<string, unknown> {
    return { parts: this.parts };
  }

  /** Fires the signal, then releases all parts in reverse order. May be called again. A limit ends only the wait. */
  release(options?: CallLimit): Promise<void> {
    // To ask the parts would count as a read of their signals.
    if (this.#signal !== undefined) this.#endIfAnyHas();
    this.#end(toEndError(this.#path, 'RELEASED'));
    this.#released ??= releaseAll(this.parts);
    return this.#calls?.close(options, this.#released, 'release') ?? this.#released;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.release();
  }

  #followParts(): AbortSignal {
    for (const { signal } of this.parts) signal.addEventListener('abort', () => this.#endIfAnyHas(), { once: true });
    this.#endIfAnyHas();
    return askFirst(this.#controller.signal, () => this.#endIfAnyHas());
  }

  #endIfAnyHas(): void {
    const ended = this.parts.find(({ signal }) => signal.aborted);
    if (ended !== undefined) this.#end(ended.signal.reason);
  }

  #end(reason: OwnershipLostError): void {
    outsideLocks(() => this.#controller.abort(reason));
  }
}

shareClasses({ OwnershipGroup });

/** Releases all, the last one first; rejects with the first failure when all have been tried. */
export async function releaseAll(parts: readonly Held[]): Promise<void> {
  const failures: unknown[] = [];
  for (const part of parts.toReversed()) await part.release().catch((error) => failures.push(error));
  if (failures.length > 0) throw failures[0];
}
