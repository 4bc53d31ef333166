/** Signals that waits share or reuse, because a new one is costly beside the rest of a lock. */
import type { Clock } from 'zookeeper-client-ts';
import { getOrCreate, onAbort } from 'zookeeper-client-ts/internal';

interface Signals {
  readonly silent: AbortSignal;
  /** None of them has fired. */
  readonly spares: AbortController[];
}

const SPARES_MAX = 256;

const signalsByClock = new WeakMap<Clock, Signals>();

/** A signal that never fires, for waits without a limit. */
export const silentSignalOf = (clock: Clock): AbortSignal => signalsOf(clock).silent;

export const takeSpare = (clock: Clock): AbortController => signalsOf(clock).spares.pop() ?? newController();

/** @param controller has not fired, and nobody listens to it any more */
export function keepSpare(clock: Clock, controller: AbortController): void {
  const { spares } = signalsOf(clock);
  if (spares.length < SPARES_MAX) spares.push(controller);
}

function signalsOf(clock: Clock): Signals {
  return getOrCreate(signalsByClock, clock, () => ({ silent: newController().signal, spares: [] }));
}

function newController(): AbortController {
  const controller = new AbortController();
  // Otherwise each wait would add and remove the signal's event listener.
  onAbort(controller.signal, () => undefined);
  return controller;
}
