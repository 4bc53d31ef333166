/** Replaces the functions of Node with wrappers that pass through, except inside a guest. They stay for good. */
import { framesAbove } from '../guest/call-stack.ts';
import { currentGuest, type Guest } from '../guest/guest.ts';
import { shared } from '../guest/shared-state.ts';

type AnyFunction = (...args: unknown[]) => unknown;

/** A call of a wrapped function, or its use with `new`. */
export interface Call {
  readonly self: unknown;
  readonly args: unknown[];
  /** The class after `new`. */
  readonly newTarget: object | undefined;
  /** Calls the original. */
  readonly real: (args?: unknown[]) => unknown;
  /** The callers, innermost first. */
  readonly frames: () => string[];
}

/** Wraps again if somebody has replaced the function since. Does nothing if this version of Node lacks it. */
export function wrapEverywhere(holder: object | undefined, name: string, onCall: (call: Call) => unknown): void {
  replace(
    holder,
    name,
    () => true,
    (_found, call) => onCall(call),
  );
}

/** Like {@link wrapEverywhere}, for the calls that guests make. */
export function wrap(holder: object | undefined, name: string, onCall: (guest: Guest, call: Call) => unknown): void {
  replace(holder, name, currentGuest, onCall);
}

/** Gives each guest its own value of a property. */
export function wrapProperty(
  holder: object,
  name: PropertyKey,
  { get, set }: { get(guest: Guest): unknown; set?(guest: Guest, value: unknown): void },
): void {
  const before = Object.getOwnPropertyDescriptor(holder, name);
  if (before?.get !== undefined && ownWrappers.has(before.get)) return;
  let real: unknown = Reflect.get(holder, name);
  const read = () => {
    const guest = currentGuest();
    return guest === undefined ? real : get(guest);
  };
  ownWrappers.add(read);
  Object.defineProperty(holder, name, {
    configurable: true,
    enumerable: before?.enumerable ?? false,
    get: read,
    set: (value: unknown) => {
      const guest = currentGuest();
      if (guest === undefined) real = value;
      else set?.(guest, value);
    },
  });
}

/** The names of an object's own functions. It reads only those that match, because a getter may warn. */
export const functionsOf = (holder: object, pattern = /^/): string[] =>
  Object.getOwnPropertyNames(holder)
    .filter((name) => /^[a-z]/.test(name) && name !== 'constructor' && pattern.test(name))
    .filter((name) => typeof Reflect.get(holder, name) === 'function');

/** Those of this copy of the simulator. */
const ownWrappers = new WeakSet<object>();

/** A proxy keeps the name, the properties and the class of the original. */
function replace<Found>(
  holder: object | undefined,
  name: string,
  find: () => Found | undefined,
  onCall: (found: Found, call: Call) => unknown,
): void {
  const present: unknown = holder === undefined ? undefined : Reflect.get(holder, name);
  if (holder === undefined || typeof present !== 'function' || ownWrappers.has(present)) return;
  // `originals` holds only functions.
  const original = (shared.originals.get(present) ?? present) as AnyFunction;
  const apply = (target: AnyFunction, self: unknown, args: unknown[]): unknown => {
    const found = find();
    if (found === undefined) return Reflect.apply(target, self, args);
    const real = (others = args) => Reflect.apply(target, self, others);
    return onCall(found, { self, args, newTarget: undefined, real, frames: () => framesAbove(apply) });
  };
  const construct = (target: AnyFunction, args: unknown[], newTarget: object): object => {
    const real = (others = args) => Reflect.construct(target, others, newTarget as AnyFunction);
    const found = find();
    if (found === undefined) return real();
    // Whoever wraps a class returns an instance, or throws.
    return onCall(found, { self: undefined, args, newTarget, real, frames: () => framesAbove(construct) }) as object;
  };
  const wrapper = new Proxy(original, { apply, construct });
  ownWrappers.add(wrapper);
  shared.originals.set(wrapper, original);
  const enumerable = Object.getOwnPropertyDescriptor(holder, name)?.enumerable ?? false;
  Object.defineProperty(holder, name, { value: wrapper, configurable: true, writable: true, enumerable });
}
