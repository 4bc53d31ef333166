/**
 * A slow writer would lose every race for a znode that a quick one changes all the time. So it asks for a turn:
 *
 * 1. It creates a ticket, and waits until no older one is left. `line-names.ts` shows the znodes.
 * 2. It closes the gate, reads and writes once, and deletes gate and ticket.
 * 3. A writer without a turn finds the gate closed (`conditional-write.ts`), and waits for those in the line.
 *
 * What must always hold:
 * - The line only advises. Versions keep the value right, also beside writers that know no line, such as Curator.
 * - A turn never outlasts its call. The deletions of gate and ticket leave when the call ends, or its signal fires.
 * - A turn ends after the time that its ticket names. Then the next writer deletes the ticket, so a frozen or killed one
 *   holds nobody up for longer.
 * - A refusal or an outage in the line is not an error. The write goes ahead, and meets its own errors.
 */

import { type CuratorFramework, hasCode, isZooKeeperError, joinPath, type Stat, type Zxid } from 'zookeeper-client-ts';
import { internalsOf, ONE_ATTEMPT, onAbort, REPEATABLE } from 'zookeeper-client-ts/internal';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { childrenOf } from '../requests/listing.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { canWrite } from '../waiting/outage.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { AGAIN, done, type Next, RecipeLoop, sleepFor } from '../waiting/recipe-loop.ts';
import { takeTurn } from '../waiting/take-turn.ts';
import { isEphemeral, type LineNames, lineOf, MARK, turnMsOf } from './line-names.ts';

/** The paths of a turn's znodes, and how long it may last. */
export interface WriterPlace {
  readonly gate: string;
  readonly ticket: string;
  readonly turnMs: number;
}

export interface Turn {
  readonly place: WriterPlace;
  /** Deletes gate and ticket in the background. May be called again. */
  end(): void;
}

export interface TurnRequest {
  /** How long a read and a write have taken. */
  readonly attemptMs: number;
  /** Whether the line may stand beside the znode, as that of an ephemeral one must. */
  readonly mayStandBeside: boolean;
  readonly signal: AbortSignal | undefined;
}

export const TURN_MS = { min: 300, max: 10_000 };
/** A turn lasts for two attempts, and for the round trips that pass it on, with room to spare. */
const [TURN_ATTEMPTS, TURN_TRIPS] = [2, 12];

/** Resolves to undefined if the znode is missing, or has no place for a line. @throws `signal.reason` */
export async function waitForTurn(
  client: CuratorFramework,
  path: string,
  { attemptMs, mayStandBeside, signal }: TurnRequest,
): Promise<Turn | undefined> {
  const askedAt = client.clock.now();
  const stat = await unlessFailed(client.checkExists(path, { signal }), signal);
  if (stat === undefined || (isEphemeral(stat) && !mayStandBeside)) return undefined;
  const neededMs = TURN_ATTEMPTS * attemptMs + TURN_TRIPS * (client.clock.now() - askedAt);
  const turnMs = Math.min(Math.max(neededMs, TURN_MS.min), TURN_MS.max);
  const line = lineOf(path, stat);
  const folder = line.folder === path ? stat : await unlessFailed(client.checkExists(line.folder, { signal }), signal);
  if (folder === undefined) return undefined;
  const ticket = line.ticket(folder.pzxid, turnMs, internalsOf(client).random());
  const place = { gate: line.gate, ticket: joinPath(line.folder, ticket), turnMs };
  try {
    // A writer that may not create a ticket still waits for those before it.
    await unlessFailed(client.create(place.ticket, { ...MARK, signal, ...REPEATABLE }), signal);
    await waitBehind(client, line, ticket, signal);
  } catch (error) {
    discard(client, place.ticket);
    throw error;
  }
  try {
    // If the gate exists, a writer whose turn is over has left it.
    await unlessFailed(client.create(place.gate, { ...MARK, signal, ...REPEATABLE }), signal);
  } catch (error) {
    leave(client, place);
    throw error;
  }
  return beginTurn(client, place, signal);
}

/**
 * Takes the place of an ended turn again, without waiting. Right after that end, the request arrives before any other
 * writer has noticed. Resolves to undefined if another has its turn. @throws `signal.reason`
 */
export async function retakeTurn(
  client: CuratorFramework,
  place: WriterPlace,
  signal: AbortSignal,
): Promise<Turn | undefined> {
  if (!canWrite(client)) return undefined;
  const ops = [place.ticket, place.gate].map((path) => client.op.create(path, MARK));
  // A second attempt could not tell its own gate from another's.
  const closing = client.transaction(ops, { signal, [ONE_ATTEMPT]: true }).catch((error: unknown) => {
    if (!hasCode(error, 'NODE_EXISTS')) leave(client, place);
    throw error;
  });
  return (await unlessFailed(closing, signal)) && beginTurn(client, place, signal);
}

function beginTurn(client: CuratorFramework, place: WriterPlace, signal: AbortSignal | undefined): Turn {
  const over = new AbortController();
  const end = (): void => {
    if (over.signal.aborted) return;
    over.abort();
    stopListening?.();
    leave(client, place);
  };
  const stopListening = signal && onAbort(signal, end);
  if (signal?.aborted) end();
  void pauseWhileOpen(client, place.turnMs, over.signal).then(end);
  return { place, end };
}

/** The gate comes first: the end of the ticket wakes the next writer, which closes it again. */
function leave(client: CuratorFramework, { gate, ticket }: WriterPlace): void {
  discard(client, gate);
  discard(client, ticket);
}

/** Waits for the writers that are in the line now, without joining it. @throws `signal.reason` */
export async function standBack(client: CuratorFramework, path: string, signal?: AbortSignal): Promise<void> {
  const stat = await unlessFailed(client.checkExists(path, { signal }), signal);
  if (stat !== undefined) await waitBehind(client, lineOf(path, stat), undefined, signal);
}

/** By connection and server path: the pzxid at the last overwrite of a znode with children. */
const overwritten = new WeakMap<object, Map<string, Zxid>>();
const OVERWRITTEN_MAX = 1_000;

/**
 * Call it after an unconditional write, which no gate stops. If the children have changed since the last one, it looks at
 * the gate in the background. If that is closed, the client's later writes wait for those in the line.
 */
export function giveWay(client: CuratorFramework, path: string, { numChildren, pzxid }: Stat): void {
  const { connection, namespace } = internalsOf(client).watchScope;
  const known = overwritten.get(connection) ?? new Map<string, Zxid>();
  const serverPath = namespace.toServer(path);
  const before = known.get(serverPath);
  if (known.size === OVERWRITTEN_MAX) known.clear();
  overwritten.set(connection, known.set(serverPath, pzxid));
  if (numChildren === 0 || before === undefined || before === pzxid) return;
  const wait = async (): Promise<void> => {
    const gate = await unlessFailed(client.checkExists(lineOf(path).gate));
    if (gate !== undefined) await takeTurn(client, path, () => standBack(client, path));
  };
  wait().catch((error: unknown) => internalsOf(client).reportError(error, { path }));
}

/** Waits until the tickets before this one are gone, or their turns are over. Without a ticket: those that exist now. */
async function waitBehind(client: CuratorFramework, line: LineNames, ticket: string | undefined, signal?: AbortSignal) {
  const loop = new RecipeLoop(client, line.folder);
  const watches = new OneShotWatches(client, loop.wake);
  /** Tickets whose turns are over. The server may refuse to delete them. */
  const passed = new Set<string>();
  /** Without a ticket, a name that sorts right after the last one. */
  let place = ticket;
  let turn: { readonly of: string; readonly endsAt: number } | undefined;

  async function step(): Promise<Next<void>> {
    const tickets = (await childrenOf(client, line.folder, { signal })).filter(line.isTicket).sort();
    const own = place ?? `${tickets.at(-1) ?? ''}+`;
    place = own;
    const ahead = tickets.filter((name) => name < own && !passed.has(name));
    const [first, last] = [ahead[0], ahead.at(-1)];
    if (first === undefined || last === undefined) return done(undefined);
    if (turn?.of !== first) turn = { of: first, endsAt: client.clock.now() + Math.min(turnMsOf(first), TURN_MS.max) };
    if (client.clock.now() >= turn.endsAt) {
      passed.add(first);
      discard(client, joinPath(line.folder, first));
      return AGAIN;
    }
    const path = joinPath(line.folder, last);
    try {
      if (!watches.has(path))
        await watches.read(path, (watcher) => client.getData(path, { watcher, decompressed: false, signal }));
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return AGAIN;
      if (!hasCode(error, 'NO_AUTH')) throw error;
    }
    return sleepFor(Math.max(turn.endsAt - client.clock.now(), 0));
  }

  // The loop would sit out an outage. A write must fail as its client's retry policy says.
  const stepOrLeave = async () => (await unlessFailed(step(), signal)) ?? done(undefined);
  try {
    await unlessFailed(loop.run(stepOrLeave, { signal, needs: 'nothing' }), signal);
  } finally {
    watches.removeAll();
  }
}

/** Resolves to undefined after an error of the server or the client. @throws `signal.reason` */
async function unlessFailed<T>(request: Promise<T>, signal?: AbortSignal): Promise<T | undefined> {
  try {
    return await request;
  } catch (error) {
    signal?.throwIfAborted();
    if (!isZooKeeperError(error)) throw error;
    return undefined;
  }
}

/** A znode that can't be deleted goes with its session. */
function discard(client: CuratorFramework, path: string): void {
  unlessFailed(deleteNowOrLater(client, path)).catch((error: unknown) =>
    internalsOf(client).reportError(error, { path }),
  );
}
