/**
 * A slow writer would lose every race for a znode that a quick one changes all the time. So it asks for the right of way:
 *
 * 1. It creates a ticket, and waits until no older one is left. `writer-queue.ts` shows the znodes.
 * 2. It closes the gate, reads and writes once, and deletes gate and ticket.
 * 3. A writer without the right of way finds the gate closed (`conditional-write.ts`), and waits for those in the queue.
 *
 * What must always hold:
 * - The queue only advises. Versions keep the value right, also beside writers that know no queue, such as Curator.
 * - The right of way never outlasts its call. Gate and ticket are deleted when the call ends, or its signal fires.
 * - It ends after the time that its ticket names. Then the next writer deletes the ticket, so a frozen or killed one
 *   holds nobody up for longer.
 * - A refusal or an outage in the queue is not an error. The write goes ahead, and meets its own errors.
 */

import { type CuratorFramework, hasCode, isZooKeeperError, joinPath, type Stat, type Zxid } from 'zookeeper-client-ts';
import { internalsOf, ONE_ATTEMPT, onAbort, REPEATABLE } from 'zookeeper-client-ts/internal';
import { deleteNowOrLater } from '../ownership/delete-now-or-later.ts';
import { childrenOf } from '../requests/listing.ts';
import { OneShotWatches } from '../waiting/one-shot-watches.ts';
import { canWrite } from '../waiting/outage.ts';
import { pauseWhileOpen } from '../waiting/pause.ts';
import { AGAIN, done, type Next, RecipeLoop, sleepFor } from '../waiting/recipe-loop.ts';
import { runInOrder } from '../waiting/run-in-order.ts';
import { durationMsOf, isEphemeral, MARK, type WriterQueue, writerQueueOf } from './writer-queue.ts';

/** The paths of a writer's znodes, and how long its right of way may last. */
export interface WriterPlace {
  readonly gate: string;
  readonly ticket: string;
  readonly durationMs: number;
}

export interface RightOfWay {
  readonly place: WriterPlace;
  /** Deletes gate and ticket in the background. May be called again. */
  end(): void;
}

export interface RightOfWayOptions {
  /** How long a read and a write have taken. */
  readonly attemptMs: number;
  /** Whether the queue may stand beside the znode, as that of an ephemeral one must. */
  readonly mayStandBeside: boolean;
  readonly signal: AbortSignal | undefined;
}

export const RIGHT_OF_WAY_MS = { min: 300, max: 10_000 };
/** The right of way lasts for two attempts, and for the round trips that pass it on, with room to spare. */
const [ATTEMPTS, TRIPS] = [2, 12];

/** Resolves to undefined if the znode is missing, or has no place for a queue. @throws `signal.reason` */
export async function waitForRightOfWay(
  client: CuratorFramework,
  path: string,
  { attemptMs, mayStandBeside, signal }: RightOfWayOptions,
): Promise<RightOfWay | undefined> {
  const askedAt = client.clock.now();
  const stat = await unlessFailed(client.checkExists(path, { signal }), signal);
  if (stat === undefined || (isEphemeral(stat) && !mayStandBeside)) return undefined;
  const neededMs = ATTEMPTS * attemptMs + TRIPS * (client.clock.now() - askedAt);
  const durationMs = Math.min(Math.max(neededMs, RIGHT_OF_WAY_MS.min), RIGHT_OF_WAY_MS.max);
  const queue = writerQueueOf(path, stat);
  const folder =
    queue.folder === path ? stat : await unlessFailed(client.checkExists(queue.folder, { signal }), signal);
  if (folder === undefined) return undefined;
  const ticket = queue.ticket(folder.pzxid, durationMs, internalsOf(client).random());
  const place = { gate: queue.gate, ticket: joinPath(queue.folder, ticket), durationMs };
  try {
    // A writer that may not create a ticket still waits for those before it.
    await unlessFailed(client.create(place.ticket, { ...MARK, signal, ...REPEATABLE }), signal);
    await waitBehind(client, queue, ticket, signal);
  } catch (error) {
    discard(client, place.ticket);
    throw error;
  }
  try {
    // If the gate exists, a writer whose time is over has left it.
    await unlessFailed(client.create(place.gate, { ...MARK, signal, ...REPEATABLE }), signal);
  } catch (error) {
    leave(client, place);
    throw error;
  }
  return beginRightOfWay(client, place, signal);
}

/**
 * Takes the place of an ended right of way again, without waiting. Right after that end, the request arrives before
 * any other writer has noticed. Resolves to undefined if another has the right of way. @throws `signal.reason`
 */
export async function retakeRightOfWay(
  client: CuratorFramework,
  place: WriterPlace,
  signal: AbortSignal,
): Promise<RightOfWay | undefined> {
  if (!canWrite(client)) return undefined;
  const ops = [place.ticket, place.gate].map((path) => client.op.create(path, MARK));
  // A second attempt could not tell its own gate from another's.
  const closing = client.transaction(ops, { signal, [ONE_ATTEMPT]: true }).catch((error: unknown) => {
    if (!hasCode(error, 'NODE_EXISTS')) leave(client, place);
    throw error;
  });
  return (await unlessFailed(closing, signal)) && beginRightOfWay(client, place, signal);
}

function beginRightOfWay(client: CuratorFramework, place: WriterPlace, signal: AbortSignal | undefined): RightOfWay {
  const over = new AbortController();
  const end = (): void => {
    if (over.signal.aborted) return;
    over.abort();
    stopListening?.();
    leave(client, place);
  };
  const stopListening = signal && onAbort(signal, end);
  if (signal?.aborted) end();
  void pauseWhileOpen(client, place.durationMs, over.signal).then(end);
  return { place, end };
}

/** The gate comes first: the end of the ticket wakes the next writer, which closes it again. */
function leave(client: CuratorFramework, { gate, ticket }: WriterPlace): void {
  discard(client, gate);
  discard(client, ticket);
}

/** Waits for the writers that are in the queue now, without joining it. @throws `signal.reason` */
export async function standBack(client: CuratorFramework, path: string, signal?: AbortSignal): Promise<void> {
  const stat = await unlessFailed(client.checkExists(path, { signal }), signal);
  if (stat !== undefined) await waitBehind(client, writerQueueOf(path, stat), undefined, signal);
}

/** By connection and server path: the pzxid at the last overwrite of a znode with children. */
const overwritten = new WeakMap<object, Map<string, Zxid>>();
const OVERWRITTEN_MAX = 1_000;

/**
 * Call it after an unconditional write, which no gate stops. If the children have changed since the last one, it looks at
 * the gate in the background. If that is closed, the client's later writes wait for those in the queue.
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
    const gate = await unlessFailed(client.checkExists(writerQueueOf(path).gate));
    if (gate !== undefined) await runInOrder(client, path, () => standBack(client, path));
  };
  wait().catch((error: unknown) => internalsOf(client).reportError(error, { path }));
}

/** Waits until the tickets before this one are gone, or their times are over. Without a ticket: those that exist now. */
async function waitBehind(
  client: CuratorFramework,
  queue: WriterQueue,
  ticket: string | undefined,
  signal?: AbortSignal,
) {
  const loop = new RecipeLoop(client, queue.folder);
  const watches = new OneShotWatches(client, loop.wake);
  /** Tickets whose times are over. The server may refuse to delete them. */
  const passed = new Set<string>();
  /** Without a ticket, a name that sorts right after the last one. */
  let place = ticket;
  let current: { readonly of: string; readonly endsAt: number } | undefined;

  async function step(): Promise<Next<void>> {
    const tickets = (await childrenOf(client, queue.folder, { signal })).filter(queue.isTicket).sort();
    const own = place ?? `${tickets.at(-1) ?? ''}+`;
    place = own;
    const ahead = tickets.filter((name) => name < own && !passed.has(name));
    const [first, last] = [ahead[0], ahead.at(-1)];
    if (first === undefined || last === undefined) return done(undefined);
    if (current?.of !== first)
      current = { of: first, endsAt: client.clock.now() + Math.min(durationMsOf(first), RIGHT_OF_WAY_MS.max) };
    if (client.clock.now() >= current.endsAt) {
      passed.add(first);
      discard(client, joinPath(queue.folder, first));
      return AGAIN;
    }
    const path = joinPath(queue.folder, last);
    try {
      if (!watches.has(path))
        await watches.read(path, (watcher) => client.getData(path, { watcher, decompressed: false, signal }));
    } catch (error) {
      if (hasCode(error, 'NO_NODE')) return AGAIN;
      if (!hasCode(error, 'NO_AUTH')) throw error;
    }
    return sleepFor(Math.max(current.endsAt - client.clock.now(), 0));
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
