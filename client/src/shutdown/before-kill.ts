/** A process that sends itself a fatal signal emits no `exit`. Our code that does so emits this event first. */

/** Shared between all copies of this package. */
export const BEFORE_KILL: unique symbol = Symbol.for('curator-ts.before-kill');

/** Its listeners may block for a moment. It does no harm if the process lives on after all. */
export function announceKill(): void {
  (process as NodeJS.EventEmitter).emit(BEFORE_KILL);
}
