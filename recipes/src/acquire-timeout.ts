/**
 * Combines a caller's signal and time limit into one signal. A wait then listens to that signal and rejects with its
 * reason.
 *
 * What must always hold: one deadline covers all steps of an `acquire`. (Curator's multi lock gives the whole time to
 * each lock.) A settled call leaves no timer or listener.
 */
import {
  type Clock,
  ConnectionLossError,
  type CuratorFramework,
  hasCode,
  InvalidArgumentError,
  type SessionId,
  type Stat,
  type Timer,
  toHex,
  ZooKeeperError,
} from 'zookeeper-client-ts';
import { checkOptions, onAbort, optionNames, shareClasses, startLimit } from 'zookeeper-client-ts/internal';

/** How long an `acquire` may wait. Without either, as long as it takes. */
export interface AcquireOptions {
  /** Aborting rejects with the signal's reason. Nothing is left behind. */
  readonly signal?: AbortSignal | undefined;
  /**
   * After this time the call rejects with {@link AcquireTimeoutError}. A lock first deletes its znode, but rejects
   * within a second even if the server is silent. 0: waits for no other holder.
   */
  readonly timeoutMs?: number | undefined;
}

/** `owner` is for locks that can be entered again. */
const OPTIONS = optionNames<keyof AcquireOptions | 'owner'>({ signal: true, timeoutMs: true, owner: true });

/**
 * Rejects misspelled options and non-objects, which would silently mean no time limit.
 * @throws InvalidArgumentError
 */
export const checkAcquireOptions = (call: string, options: AcquireOptions): void =>
  checkOptions(`${call}(options)`, options, OPTIONS);

/** @throws InvalidArgumentError if the time is negative or not a number */
export function checkTimeout(timeoutMs: number | undefined, argument = 'timeoutMs'): number {
  const limitMs = timeoutMs ?? Number.POSITIVE_INFINITY;
  if (typeof limitMs === 'number' && limitMs >= 0) return limitMs;
  throw new InvalidArgumentError(argument, `${String(limitMs)} is not a number of ms from 0 on`);
}

/** The first contender for a lock, usually the holder. For a semaphore, the oldest lease. */
export interface FirstInLine {
  readonly znode: string;
  readonly sessionId: SessionId;
  /** The znode's data as UTF-8. Our locks store `host:pid` by default. */
  readonly data: string;
  /** When its znode was created, by the servers' clock. */
  readonly joinedAt: Date;
}

/** The wait exceeded `timeoutMs`. The call's znodes are deleted, or will be as soon as a server responds. */
export class AcquireTimeoutError extends ZooKeeperError {
  override readonly name = 'AcquireTimeoutError';
  override readonly code = 'ACQUIRE_TIMEOUT';
  readonly timeoutMs: number;
  /** Set by locks, if the server named it in time. */
  readonly firstInLine: FirstInLine | undefined;

  /** @param cause the connection problem, if there was one */
  constructor(path: string, timeoutMs: number, cause?: Error, firstInLine?: FirstInLine) {
    const why = firstInLine === undefined ? cause?.message : `first in line is ${describeContender(firstInLine)}`;
    super(`${path} was not granted within ${timeoutMs} ms${why === undefined ? '' : `: ${why}`}`, { path, cause });
    this.timeoutMs = timeoutMs;
    this.firstInLine = firstInLine;
  }
}

const DATA_CHARACTERS_MAX = 200;

export function describeContender({ znode, sessionId, data, joinedAt }: FirstInLine): string {
  const shown = JSON.stringify(data.length > DATA_CHARACTERS_MAX ? `${data.slice(0, DATA_CHARACTERS_MAX)}…` : data);
  return `${znode} (session ${toHex(sessionId)}, data ${shown}, joined ${joinedAt.toISOString()})`;
}

export const toContender = (znode: string, data: Buffer, stat: Stat): FirstInLine => ({
  znode,
  sessionId: stat.ephemeralOwner,
  data: data.toString(),
  joinedAt: new Date(Number(stat.ctime)),
});

shareClasses({ AcquireTimeoutError });

type Client = Pick<CuratorFramework, 'clock' | 'connected' | 'lifecycle' | 'zookeeper' | 'whenClosed'>;

interface Limit<T> extends AcquireOptions {
  /** The recipe's path, for the error message. */
  readonly path: string;
  /**
   * Gives back a result that arrives after the call has rejected. With it, the call rejects at most {@link GRACE_MS}
   * after its limit or signal, and the wait cleans up in the background. A limit of 0 then leaves the wait that long
   * for one attempt.
   */
  readonly undo?: ((result: T) => void) | undefined;
}

/** With a client, the error says why no server could be asked. Programs may have only a clock. */
type LimitOfClient<T> = Limit<T> & ({ readonly client: Client } | { readonly clock: Clock });

/** How long a call that was given up waits for the server to confirm its clean-up. */
const GRACE_MS = 750;

/**
 * Runs `wait` with a signal that fires when the caller's does, with its reason, or when the time is up, with an
 * {@link AcquireTimeoutError}. Settles as `wait` does, which must give up when its signal fires.
 * @throws InvalidArgumentError if `timeoutMs` is negative or not a number
 */
export async function withinTime<T>(limit: LimitOfClient<T>, wait: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const { path, signal, timeoutMs, undo } = limit;
  const client = 'client' in limit ? limit.client : undefined;
  const clock = 'client' in limit ? limit.client.clock : limit.clock;
  const limitMs = checkTimeout(timeoutMs);
  signal?.throwIfAborted();
  const toTimeout = (cause = client && whyOffline(client)) => new AcquireTimeoutError(path, limitMs, cause);
  const timers: Timer[] = [];
  let stopListening: (() => void) | undefined;
  try {
    if (signal === undefined && limitMs === Number.POSITIVE_INFINITY) return await wait(silentSignalOf(clock));
    const controller = new AbortController();
    return await new Promise<T>((resolve, reject) => {
      let deliver: ((result: T) => void) | undefined = resolve;
      const abandon = (): void => {
        deliver = undo;
        const reason = signal?.aborted ? signal.reason : toTimeout(new Error('the server does not answer'));
        controller.abort(reason);
        reject(reason);
      };
      const giveUp = (reason: unknown): void => {
        if (undo !== undefined) timers.push(clock.after(GRACE_MS, abandon));
        controller.abort(reason);
      };
      stopListening = signal && onAbort(signal, () => giveUp(signal.reason));
      if (limitMs === 0 && undo !== undefined) timers.push(clock.after(GRACE_MS, abandon));
      else if (Number.isFinite(limitMs)) timers.push(startLimit(clock, limitMs, () => giveUp(toTimeout())));
      wait(controller.signal).then((result) => deliver?.(result), reject);
    });
  } catch (error) {
    if (hasCode(error, 'CLIENT_CLOSED')) await client?.whenClosed();
    throw error;
  } finally {
    stopListening?.();
    for (const timer of timers) timer.cancel();
  }
}

const silentSignals = new WeakMap<Clock, AbortSignal>();

/** A signal that never fires. Waits without a limit share it, because signals are expensive to create. */
function silentSignalOf(clock: Clock): AbortSignal {
  const known = silentSignals.get(clock);
  if (known !== undefined) return known;
  const { signal } = new AbortController();
  silentSignals.set(clock, signal);
  // Otherwise each wait would add and remove the signal's event listener.
  onAbort(signal, () => undefined);
  return signal;
}

/** Returns why the client is not connected, so that a timeout does not blame another holder. */
function whyOffline(client: Client): Error | undefined {
  if (client.connected) return undefined;
  if (client.lifecycle !== 'STARTED') return new Error('the client has not been started');
  const failures = new Map(client.zookeeper.connectFailures);
  return new ConnectionLossError('there is no connection to a server', { failures });
}
