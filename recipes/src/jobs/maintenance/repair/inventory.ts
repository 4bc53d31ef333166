/**
 * Lists a whole queue while it is in use, and finds the znodes that don't belong together.
 *
 * What must always hold: a list only raises a suspicion, because jobs move meanwhile. A second read confirms it.
 */
import { hasCode, type Stat, type Zxid } from 'zookeeper-client-ts';
import { getOrCreate } from 'zookeeper-client-ts/internal';
import { fromZnodeName } from '../../../children/znode-names.ts';
import { toGroups } from '../../../requests/batches.ts';
import type { Reader } from '../../../requests/reader.ts';
import type { JobLayout, TicketState } from '../../store/layout.ts';
import { filledFolders, firstToList, NAME_BYTES } from '../../store/listing.ts';
import { Locator } from '../../store/locate.ts';
import { decodeRecord } from '../../store/record.ts';
import { readPrefixed, readTicket, type Ticket } from '../../store/ticket.ts';

/** A ticket or a claim. */
export interface Seen {
  readonly state: TicketState | 'running';
  readonly path: string;
  readonly ticket: Ticket;
}

/** The jobs of a key. */
export interface SeenKey {
  /** From before the lists. */
  stat: Stat | undefined;
  holder: Seen | undefined;
  readonly blocked: Seen[];
  readonly orphans: Ticket[];
}

export interface Inventory {
  /** The tickets of jobs that have a record only, unless they belong to a key. */
  readonly orphans: Ticket[];
  /** Tickets that belong to no record, and blocked ones that wait for nothing. */
  readonly strays: Seen[];
  readonly keys: Map<string, SeenKey>;
}

/** In the direction in which jobs usually move, so that few slip through. */
const ORDER = ['blocked', 'dependent', 'delayed', 'waiting', 'running', 'done', 'failed'] as const;
/** So many records are in memory at once. */
const SLICE = 64;

export async function takeInventory(reader: Reader, layout: JobLayout): Promise<Inventory> {
  const found: Inventory = { orphans: [], strays: [], keys: new Map() };
  const keyOf = (key: string) =>
    getOrCreate(found.keys, key, (): SeenKey => ({ stat: undefined, holder: undefined, blocked: [], orphans: [] }));
  const namesIn = async (folder: string) =>
    (await reader.children(folder)).flatMap((name) => fromZnodeName(name) ?? []);
  await inSlices(await namesIn(layout.keys), async (key) => {
    keyOf(key).stat = (await unlessHidden(reader.data(layout.keyOf(key))))?.stat;
  });
  const places = new Map((await namesIn(layout.jobs)).map((id): [string, Seen[]] => [id, []]));
  const suspects: Seen[] = [];
  for await (const seen of listAll(reader, layout)) (places.get(seen.ticket.id) ?? suspects).push(seen);
  const sound: Seen[] = [];
  const unseen: string[] = [];
  for (const [id, all] of places) {
    if (all.length === 0) unseen.push(id);
    for (const seen of all) (all.length > 1 || isAstray(seen) ? suspects : sound).push(seen);
  }
  const locator = new Locator(reader, layout);
  await inSlices(suspects, async (seen) => {
    const job = seen.state === 'running' ? undefined : await unlessHidden(locator.find(seen.ticket.id));
    const isOwn = job?.place?.path === seen.path;
    // It may be in no FIFO, until the run that it has replaced ends.
    if (isOwn && job?.claim !== undefined && job.claim.ticket.key !== seen.ticket.key) return;
    const waitsForNothing = isOwn && job?.claim === undefined && isAstray(seen);
    // A damaged record is the worker's business, and a ticket that has moved is no longer there to be deleted.
    const isOutdated = job !== undefined && (job.version === undefined || (job.record !== undefined && !isOwn));
    if (waitsForNothing) found.orphans.push(seen.ticket);
    const isStray = waitsForNothing || (isOutdated && job?.record?.ticket.name !== seen.ticket.name);
    (isStray && (await reader.has(seen.path)) ? found.strays : sound).push(seen);
  });
  await inSlices(unseen, async (id) => {
    const { record, place, claim } = (await unlessHidden(locator.find(id))) ?? {};
    if (claim !== undefined) sound.push({ state: 'running', ...claim });
    else if (record !== undefined && place !== undefined) sound.push({ ...place, ticket: record.ticket });
    else if (record !== undefined) {
      const { key } = record.ticket;
      (key === undefined || record.end !== undefined ? found : keyOf(key)).orphans.push(record.ticket);
    }
  });
  for (const seen of sound) {
    const { state, ticket } = seen;
    if (ticket.key === undefined || state === 'done' || state === 'failed') continue;
    if (state === 'blocked') keyOf(ticket.key).blocked.push(seen);
    else keyOf(ticket.key).holder = seen;
  }
  return found;
}

/** A key that has moved on during the lists may look damaged. A repair then changes nothing. */
export const isWhole = ({ orphans, strays, keys }: Inventory): boolean =>
  orphans.length + strays.length === 0 &&
  [...keys.values()].every(
    ({ stat, holder, blocked, orphans }) =>
      orphans.length === 0 && (blocked.length === 0 || (holder && stat && stat.numChildren >= blocked.length)),
  );

/** Without a key, only a run that it has replaced can block a job. */
const isAstray = ({ state, ticket }: Seen): boolean => state === 'blocked' && ticket.key === undefined;

async function* listAll(reader: Reader, layout: JobLayout): AsyncGenerator<Seen> {
  for (const state of ORDER) {
    if (state === 'dependent' && layout.version < 3) continue;
    const filled = await filledFolders(reader, state === 'running' ? [layout.running] : layout.foldersOf(state));
    const read = state === 'waiting' || state === 'blocked' || state === 'dependent' ? readTicket : readPrefixed;
    while (filled.length > 0) {
      const listing = filled.splice(0, firstToList(filled).length).map(async ({ folder, size }) =>
        (await reader.children(folder, size * NAME_BYTES)).flatMap((name) => {
          const ticket = read(name);
          return ticket === undefined ? [] : { state, path: `${folder}/${name}`, ticket };
        }),
      );
      for (const list of await Promise.all(listing)) yield* list;
    }
  }
}

/** When the job joined the FIFO of its key, and its record's version. Undefined if the ticket is no longer its own. */
export async function readJoining(reader: Reader, layout: JobLayout, ticket: Ticket): Promise<Stat | undefined> {
  const znode = await unlessHidden(reader.data(layout.recordOf(ticket.id), (ticket.kib + 1) * 1024));
  const record = znode && decodeRecord(znode.data);
  if (znode === undefined || record?.ticket.name !== ticket.name) return undefined;
  // An input must stay ahead of the job that has marked it.
  const joined = record.awaited?.joined;
  return joined === undefined ? znode.stat : { ...znode.stat, mzxid: BigInt(joined) as Zxid };
}

export async function inSlices<Item>(items: readonly Item[], work: (item: Item) => Promise<unknown>): Promise<void> {
  for (const group of toGroups(items, SLICE)) await Promise.all(group.map(work));
}

/** What this client may not read is left to another. */
function unlessHidden<Value>(reading: Promise<Value>): Promise<Value | undefined> {
  return reading.catch((error: unknown) => (hasCode(error, 'NO_AUTH') ? undefined : Promise.reject(error)));
}
