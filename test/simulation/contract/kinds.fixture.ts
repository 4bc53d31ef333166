/** The kinds of async calls, and what the manual promises for each kind. A row of the table names its kind. */

/** The `code` of a rejection, or its `name`; `result` if the call resolves as its row says; `end` if a stream ends without a value. */
export type Outcome = string;

/** The allowed outcomes, or the reason why the situation does not apply. */
export type Clause = readonly Outcome[] | { readonly absent: string };

export interface Clauses {
  /** Its `timeoutMs` passes. */
  readonly limit: Clause;
  /** Its signal aborts. The outcome `aborted` is a rejection with the signal's own reason. */
  readonly abort: Clause;
  /** The client's `operationTimeoutMs` passes in an outage. */
  readonly clientLimit: Clause;
  /** The connection breaks or falls silent, and the session survives. */
  readonly outage: Clause;
  /** The outage outlasts the session. */
  readonly expiry: Clause;
  readonly recipeClosed: Clause;
  readonly clientClosed: Clause;
  /** Its client is that of a `withSession` whose session is over. */
  readonly sessionOver: Clause;
}

export interface Kind extends Clauses {
  /** The outcomes of an outage that takes the reply to an applied write. Default: those of `outage`. */
  readonly lostReply?: readonly Outcome[];
  /** Without a connection the call settles within this time. Default: it may wait for one. */
  readonly offlineMsMax?: number;
  /** With `timeoutMs: 0` the call waits for nobody else, and settles within this time. */
  readonly zeroLimitMsMax?: number;
  /** A call that rejects has closed its recipe. */
  readonly closesOnFailure?: boolean;
  /** The outcome of a number in place of its options. Default: `INVALID_ARGUMENT`. */
  readonly bareNumber?: Outcome;
}

export const absent = (reason: string): Clause => ({ absent: reason });

const RESULT = ['result'];
const recipeEnded = ['SESSION_FAILED', 'CLIENT_CLOSED', 'RECIPE_STATE'];

/** One operation of the client, or a few in a row. It is retried, and has the client's time limit. */
export const request: Kind = {
  limit: ['OPERATION_TIMEOUT'],
  abort: ['aborted'],
  clientLimit: ['OPERATION_TIMEOUT'],
  outage: RESULT,
  expiry: RESULT,
  recipeClosed: ['RECIPE_STATE'],
  clientClosed: ['CLIENT_CLOSED'],
  sessionOver: ['SESSION_FAILED', 'CLIENT_CLOSED'],
};

/** The same at the end of a builder. */
export const built: Kind = { ...request, limit: absent('a builder has Curator’s modifiers, and `withSignal`') };

/** A request of a recipe that was started: the end of the client has closed the recipe. */
export const recipeRequest: Kind = {
  ...request,
  clientClosed: ['CLIENT_CLOSED', 'RECIPE_STATE'],
  sessionOver: recipeEnded,
};

/** A request that needs nothing of its recipe but the path. */
export const query: Kind = { ...request, recipeClosed: RESULT };

/** A program's own write. It is sent again if it was not applied, and never refused because of its first attempt. */
export const lookedUp = (kind: Kind): Kind => ({
  ...kind,
  lostReply: ['result', 'CONNECTION_LOSS'],
  expiry: ['result', 'CONNECTION_LOSS'],
});

/** A write that is never applied twice. Across sessions its outcome may be unknown. */
export const once = (kind: Kind): Kind => ({
  ...kind,
  expiry: ['result', 'CONNECTION_LOSS'],
  sessionOver: ['CONNECTION_LOSS', ...recipeEnded],
});

/** An operation of `ZooKeeper`: one request in one session, without retries. */
export const sessionRequest: Kind = {
  ...request,
  clientLimit: absent('`operationTimeoutMs` belongs to the framework'),
  limit: ['OPERATION_TIMEOUT', 'CONNECTION_LOSS'],
  abort: ['aborted', 'CONNECTION_LOSS'],
  outage: ['CONNECTION_LOSS'],
  expiry: ['CONNECTION_LOSS', 'SESSION_EXPIRED'],
  sessionOver: absent('a handle is one session already'),
  offlineMsMax: 1_200,
};

/** Waits for others, through outages and sessions. */
export const wait: Kind = { ...request, limit: ['ACQUIRE_TIMEOUT'], clientLimit: RESULT };

/** Passes a barrier. */
export const passage: Kind = { ...wait, zeroLimitMsMax: 1_000 };

/** Takes a lock. Even without waiting for a holder, it waits 5 s for a server. */
export const acquisition: Kind = { ...wait, zeroLimitMsMax: 6_000 };

/** A wait of a recipe that was started. */
export const recipeWait: Kind = { ...recipeRequest, limit: ['ACQUIRE_TIMEOUT'], clientLimit: RESULT };

/** Waits until the servers have what the recipe keeps, or the recipe has what they keep. */
export const upkeep: Kind = { ...recipeRequest, clientLimit: RESULT };

/** Programs pass `start` as a listener, so it only warns of a number. */
export const start: Kind = { ...upkeep, bareNumber: 'result', closesOnFailure: true };

/** Takes a lock if it is free. It waits for no holder, and 5 s for a server. */
export const attempt: Kind = {
  ...wait,
  expiry: ['result', 'CONNECTION_LOSS'],
  offlineMsMax: 6_000,
};

const UNSTOPPABLE = absent('what is given back is given back in any case');

/** Gives something back. Without a connection it resolves, and the client finishes the work later. */
export const bookkeeping: Kind = {
  limit: UNSTOPPABLE,
  abort: UNSTOPPABLE,
  clientLimit: RESULT,
  outage: RESULT,
  expiry: RESULT,
  recipeClosed: RESULT,
  clientClosed: RESULT,
  sessionOver: RESULT,
  offlineMsMax: 1_000,
};

/** The same with options. A limit or a signal ends only the wait. */
export const limitedBookkeeping: Kind = {
  ...bookkeeping,
  limit: ['result', 'OPERATION_TIMEOUT'],
  abort: ['result', 'aborted'],
};

/** Closes or releases, also if it rejects at its limit. It may be a listener, so it only warns of a number. */
export const closure: Kind = { ...limitedBookkeeping, bareNumber: 'result', closesOnFailure: true };

/** Settles a message. It resolves only when that is stored, and outlasts every outage that its session outlasts. */
export const settlement: Kind = {
  limit: ['result', 'OPERATION_TIMEOUT'],
  abort: ['result', 'aborted'],
  bareNumber: 'result',
  clientLimit: RESULT,
  outage: RESULT,
  expiry: ['OWNERSHIP_LOST', 'SESSION_FAILED', 'CONNECTION_LOSS'],
  // Closing gives the message back, unless it is settled first.
  recipeClosed: ['result', 'OWNERSHIP_LOST'],
  clientClosed: ['OWNERSHIP_LOST', 'CLIENT_CLOSED'],
  sessionOver: ['OWNERSHIP_LOST', 'SESSION_FAILED', 'CLIENT_CLOSED'],
};

/** A `for await` loop, up to its first value. */
export const loop: Kind = {
  ...wait,
  limit: absent('a stream has no end to wait for'),
  recipeClosed: ['end', 'RECIPE_STATE'],
  clientClosed: ['end'],
};

/** A subscription to a watch stream, up to its first value. */
export const subscription: Kind = {
  ...loop,
  abort: absent('the subscriber unsubscribes'),
  sessionOver: ['end', 'SESSION_FAILED'],
};
