/** Tickets for the unit tests of the job queue. */
import { type Ticket, toTicket } from './store/ticket.ts';

const PLAIN = { priority: 0, dueAt: 0, isDelayed: false, attempts: 0, crashes: 0, kib: 0, key: undefined };

/** @param id lower-case letters and digits */
export const ticketOf = (id: string, fields: Partial<Ticket> = {}): Ticket =>
  toTicket({ ...PLAIN, id, serial: id.padStart(20, '0'), ...fields });
