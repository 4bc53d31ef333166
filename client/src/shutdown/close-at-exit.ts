/**
 * Closes clients when their process exits or dies of an error. Without this, successors wait until the sessions time out.
 *
 * What must always hold:
 * - The signals of all clients fire before the first session is closed.
 * - Only the request to close is sent. So a job or a tick that was running stays claimed, and counts a crash.
 */
import type { FrameworkConnection } from '../connection/framework-connection.ts';
import type { Leaver } from '../session/session-options.ts';
import { simulatedPorts } from '../transport/tcp-transport.ts';
import { Goodbye } from './goodbye.ts';
import { atLastMoment } from './last-moment.ts';

/** A simulated process emits this after its `exit` listeners, and at a crash. */
const SIMULATED_END = Symbol.for('curator-ts.last-moment');

type Client = Pick<FrameworkConnection, 'leave'>;

const clients = new Set<Client>();
let stopWaiting: (() => void) | undefined;

/** Returns a function that undoes the call. Does nothing in Bun and Deno, whose processes end in other ways. */
export function closeAtExit(client: Client): () => void {
  if (simulatedPorts() !== undefined) return closeAtSimulatedExit(client);
  if (isBunOrDeno()) return () => undefined;
  clients.add(client);
  stopWaiting ??= atLastMoment(sayGoodbyes);
  return () => {
    if (!clients.delete(client) || clients.size > 0) return;
    stopWaiting?.();
    stopWaiting = undefined;
  };
}

export const isBunOrDeno = (): boolean => 'bun' in process.versions || 'deno' in process.versions;

/** Only for the last moment. A second call does nothing. */
export function sayGoodbyes(): void {
  const leavers = [...clients].flatMap(leave);
  clients.clear();
  Goodbye.sayAll(leavers);
}

/** Simulated time can't pass inside an event, so nobody waits for an answer, or dials again. */
function closeAtSimulatedExit(client: Client): () => void {
  const onEnd = (): void => {
    for (const { sendClose, connection } of leave(client)) {
      sendClose();
      // The end of the process could reset it, and cost the server the request.
      connection?.close();
    }
  };
  process.on(SIMULATED_END, onEnd);
  return () => void process.off(SIMULATED_END, onEnd);
}

function leave(client: Client): Leaver[] {
  try {
    const leaver = client.leave();
    return leaver === undefined ? [] : [leaver];
  } catch {
    // Its signals may not have fired, so its session must stay.
    return [];
  }
}
