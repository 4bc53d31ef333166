/** Finds a job by its id: its record, and the ticket or claim that says what state it is in. */
import type { Reader } from '../../requests/reader.ts';
import type { JobLayout, TicketState } from './layout.ts';
import { decodeRecord, type JobRecord } from './record.ts';
import { readPrefixed, type Ticket } from './ticket.ts';

/** A worker's claim on one run of a job. */
export interface Claim {
  readonly path: string;
  readonly worker: string;
  readonly ticket: Ticket;
}

/** Where a job's ticket is. */
export interface TicketPlace {
  readonly state: TicketState;
  readonly path: string;
}

export interface FoundJob {
  /** The version of the record's znode. Undefined if there is none. */
  readonly version: number | undefined;
  /** Undefined if there is none, or if it is damaged. */
  readonly record: JobRecord | undefined;
  readonly place: TicketPlace | undefined;
  readonly claim: Claim | undefined;
}

export const NO_JOB: FoundJob = { version: undefined, record: undefined, place: undefined, claim: undefined };

/** A job may move between two reads. One that is nowhere so often was damaged by hand. */
const SEARCHES_MAX = 8;

export class Locator {
  readonly #reader: Reader;
  readonly #layout: JobLayout;
  /** Searches that run at the same time share one list. */
  #claims: Promise<Map<string, Claim>> | undefined;

  constructor(reader: Reader, layout: JobLayout) {
    this.#reader = reader;
    this.#layout = layout;
  }

  async find(id: string): Promise<FoundJob> {
    let missed: { readonly found: FoundJob; readonly mzxid: bigint } | undefined;
    for (let searches = 0; ; searches++) {
      const znode = await this.#reader.data(this.#layout.recordOf(id));
      if (znode === undefined) return NO_JOB;
      const { version, mzxid } = znode.stat;
      // Only a record that has stayed the same shows that its ticket is really missing.
      if (missed?.mzxid === mzxid && (missed.found.claim !== undefined || searches >= SEARCHES_MAX))
        return missed.found;
      const record = decodeRecord(znode.data);
      const place = record && (await this.#placeOf(record));
      const mayRun = place === undefined || place.state === 'blocked';
      const claim = mayRun ? (await this.claims()).get(id) : undefined;
      const found = { version, record, place, claim };
      if (place !== undefined || record === undefined || claim?.ticket.name === record.ticket.name) return found;
      // The job changes more quickly than we read. Its version proves nothing, because the id may be removed and added
      // again. So a plan gets a ticket to delete, which the server will refuse.
      if (missed !== undefined && missed.mzxid !== mzxid) return { ...found, place: this.#placesOf(record)[0] };
      missed = { found, mzxid };
    }
  }

  /** By the job's id. */
  claims(): Promise<Map<string, Claim>> {
    this.#claims ??= this.#listClaims();
    return this.#claims;
  }

  async #listClaims(): Promise<Map<string, Claim>> {
    const { running } = this.#layout;
    const claims = new Map<string, Claim>();
    try {
      for (const name of await this.#reader.children(running)) {
        const ticket = readPrefixed(name);
        const worker = name.slice(0, name.indexOf('-'));
        if (ticket !== undefined) claims.set(ticket.id, { path: `${running}/${name}`, worker, ticket });
      }
      return claims;
    } finally {
      this.#claims = undefined;
    }
  }

  async #placeOf(record: JobRecord): Promise<TicketPlace | undefined> {
    const places = this.#placesOf(record);
    const areThere = await Promise.all(places.map(({ path }) => this.#reader.has(path)));
    return places[areThere.indexOf(true)];
  }

  #placesOf({ ticket, end }: JobRecord): TicketPlace[] {
    const layout = this.#layout;
    if (end) return [{ state: end.state, path: layout.endedTicketOf(ticket, end) }];
    const states = ticket.isDependent
      ? (['blocked', 'dependent'] as const)
      : (['blocked', 'delayed', 'waiting'] as const);
    return states.map((state) => ({ state, path: layout.ticketOf(state, ticket) }));
  }
}
