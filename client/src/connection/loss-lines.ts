/**
 * Tells a program without a logger what it has lost, and why. One cause may end a thousand locks and then the session,
 * over several turns of the event loop. So losses are gathered for a moment, and share their lines.
 *
 * What must always hold: a gathered loss is printed, also if the client closes or the process exits first. Many programs
 * exit as soon as a signal fires.
 */
import { getOrCreate } from '../collections/get-or-create.ts';
import type { Clock } from '../session/ports.ts';
import { debugLogger, log } from '../telemetry/logger.ts';
import { startOwnTimer } from '../test-time/keep-alive-clock.ts';

export interface Loss {
  readonly kind: 'lock' | 'leadership' | 'key' | 'job' | 'message';
  /** Follows the kind in the line: a path, or `7 of /jobs`. */
  readonly name: string;
  readonly why: string;
}

/** The one cause after which a lock is still taken. */
export const PAST_HOLD_LIMIT = 'past maxHoldMs';

/** A client that reconnects at once learns within this time that its session has ended. */
const GATHER_MS = 500;
/** A line names so many of each kind, and counts the others. */
const NAMES_MAX = 3;

type Kinds = Map<Loss['kind'], { readonly names: string[]; count: number }>;

/** All clients share one listener of `exit`, because Node warns of more than ten. */
interface Unprinted {
  readonly prints: Set<() => void>;
  readonly onExit: () => void;
}

/** Each simulated process has its own property of this name. */
const UNPRINTED = Symbol.for('curator-ts.unprinted-losses');
const shared: { [UNPRINTED]?: Unprinted } = process as object;

export class LossLines {
  readonly #clock: Clock;
  /** The same leadership may be lost twice for the same reason. */
  readonly #logger = debugLogger('zookeeper:framework', 'warn', { repeats: true });
  #losses: Loss[] = [];
  /** Why the session was lost, if it was. That explains all the gathered losses. */
  #whySession: string | undefined;
  /** Present while losses are gathered. */
  #stopWaiting: (() => void) | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(loss: Loss): void {
    this.#losses.push(loss);
    this.#printLater();
  }

  addSession(why: string): void {
    if (this.#whySession !== undefined) this.print();
    this.#whySession = why;
    this.#printLater();
  }

  readonly print = (): void => {
    this.#stopWaiting?.();
    this.#stopWaiting = undefined;
    const whySession = this.#whySession;
    this.#whySession = undefined;
    const causes = new Map<string, Kinds>(whySession === undefined ? [] : [[whySession, new Map()]]);
    for (const { kind, name, why } of this.#losses.splice(0)) {
      const kinds = getOrCreate(causes, whySession ?? why, (): Kinds => new Map());
      const ofKind = getOrCreate(kinds, kind, () => ({ names: [], count: 0 }));
      if (++ofKind.count <= NAMES_MAX) ofKind.names.push(name);
    }
    for (const [why, kinds] of causes) {
      const lost = [...(whySession === undefined ? [] : ['the session']), ...toPhrases(kinds)].join(' and ');
      log(this.#logger, 'warn', why === PAST_HOLD_LIMIT ? `held ${lost} ${why}` : `lost ${lost}: ${why}`);
    }
  };

  #printLater(): void {
    if (this.#stopWaiting !== undefined) return;
    const timer = startOwnTimer(this.#clock, GATHER_MS, this.print);
    const forget = printAtExit(this.print);
    this.#stopWaiting = () => {
      timer.cancel();
      forget();
    };
  }
}

/** `the lock /a`, or `100 locks (/a, /b, /c, …)`. */
const toPhrases = (kinds: Kinds): string[] =>
  [...kinds].map(([kind, { names, count }]) =>
    count === 1
      ? `the ${kind} ${names[0]}`
      : `${count} ${kind}s (${names.join(', ')}${count > NAMES_MAX ? ', …' : ''})`,
  );

/** Returns a function that undoes the call. */
function printAtExit(print: () => void): () => void {
  shared[UNPRINTED] ??= toUnprinted();
  const { prints, onExit } = shared[UNPRINTED];
  if (prints.add(print).size === 1) process.on('exit', onExit);
  return () => {
    if (prints.delete(print) && prints.size === 0) process.off('exit', onExit);
  };
}

function toUnprinted(): Unprinted {
  const prints = new Set<() => void>();
  const onExit = (): void => {
    for (const print of prints) print();
  };
  return { prints, onExit };
}
