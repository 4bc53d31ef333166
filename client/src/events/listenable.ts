/** Gives everything that has `on` the other methods of Node's emitters, which `fromEvent` and `events.once` need. */

import { checkListener } from '../checks/option-checks.ts';
import { ChurnMap } from '../collections/churn-map.ts';

/** Event name → the arguments of its listeners. With an index signature, it would accept every misspelt name. */
export type EventArgumentsOf<Events> = Record<keyof Events, readonly unknown[]>;

/**
 * One of the names in `Events`; `Name` learns which. A constraint `Name extends keyof Events` would differ between the
 * recipes, and then a loop over several of them could not call `on`.
 */
export type EventName<Events, Name> = (Name & keyof Events) | keyof Events | ComputedName<Name>;

/** A plain `string`, which only the running program can check. `Parameters<…>` passes `PropertyKey`, and gets the names. */
type ComputedName<Name> = [string, Name] extends [Name, string] ? Name : never;

export type ListenerOf<Events extends EventArgumentsOf<Events>, Name extends PropertyKey> = (
  ...args: (Events & Record<PropertyKey, readonly unknown[]>)[Name]
) => void;

/** One call of `on` or `once`, until its listener is removed. */
interface Listening {
  readonly name: PropertyKey;
  readonly remove: () => void;
}

/**
 * Lets `off` find a listener. Each `on` passes its result through this, with the program's own function.
 * @param stop removes the listener from wherever `on` has added it
 */
export let removable: <Events extends EventArgumentsOf<Events>>(
  source: Listenable<Events>,
  name: PropertyKey,
  listener: unknown,
  stop: () => void,
) => () => void;

/** @inline */
export abstract class Listenable<Events extends EventArgumentsOf<Events>> {
  /** By the listener, oldest first. */
  #listenings: ChurnMap<unknown, Listening[]> | undefined;

  static {
    removable = (source, name, listener, stop) => source.#keep(name, listener, stop);
  }

  /** Each class has its own signature, and describes its events there. */
  abstract on(name: never, listener: never): () => void;

  /** Another name of `on`. */
  addListener<Name extends PropertyKey>(name: EventName<Events, Name>, listener: ListenerOf<Events, Name>): () => void {
    return this.#on(name, listener);
  }

  /** Like `on`, for the next such event only. */
  once<Name extends PropertyKey>(name: EventName<Events, Name>, listener: ListenerOf<Events, Name>): () => void {
    checkListener(listener);
    const onEvent: typeof listener = (...args) => {
      remove();
      // The source may wait for an async listener, and reports its rejection.
      return listener(...args);
    };
    // `endsNodeWait` goes by it.
    if (name === 'error') Object.defineProperty(onEvent, 'name', { value: listener.name });
    const remove = this.#keep(name, listener, this.#on(name, onEvent));
    return remove;
  }

  /** Removes a listener of `on` or `once`, and returns this. If it was added several times, this undoes the last of them. */
  off<Name extends PropertyKey>(name: EventName<Events, Name>, listener: ListenerOf<Events, Name>): this {
    this.#off(name, listener);
    return this;
  }

  /** Another name of `off`. */
  removeListener<Name extends PropertyKey>(name: EventName<Events, Name>, listener: ListenerOf<Events, Name>): this {
    this.#off(name, listener);
    return this;
  }

  #on(name: PropertyKey, listener: unknown): () => void {
    // The signatures above ensure that both fit the subclass.
    return this.on(name as never, listener as never);
  }

  #off(name: PropertyKey, listener: unknown): void {
    checkListener(listener);
    const ofListener = this.#listenings?.get(listener);
    ofListener?.findLast((each) => each.name === name)?.remove();
  }

  #keep(name: PropertyKey, listener: unknown, stop: () => void): () => void {
    this.#listenings ??= new ChurnMap();
    const all = this.#listenings;
    const ofListener = all.get(listener) ?? [];
    const remove = (): void => {
      const index = ofListener.indexOf(listening);
      if (index < 0) return;
      ofListener.splice(index, 1);
      if (ofListener.length === 0) all.delete(listener);
      stop();
    };
    const listening = { name, remove };
    ofListener.push(listening);
    all.set(listener, ofListener);
    return remove;
  }
}
