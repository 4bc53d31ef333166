/**
 * How a worker chooses the ticket that it tries next.
 *
 * What must always hold:
 * - A source only chooses. The claim's transaction decides who gets the job.
 * - It does not return a picked ticket again, until that is put back or held back.
 */
import type { Next } from '../../waiting/recipe-loop.ts';
import type { Ticket } from '../store/ticket.ts';

export interface TicketSource {
  /** About how many jobs wait in the whole queue, if one ticket is picked. */
  readonly backlog: number;
  /**
   * The ticket to try, or how to wait for one. The source wakes the worker when it may have one.
   * @param room how many jobs the worker could start now
   */
  next(room: number): Picked | Next<never>;
  /** Takes a ticket back, because a limit of the queue does not let it be tried now. */
  holdBack(picked: Picked): void;
}

/** A ticket that this worker is trying to move. */
export interface Picked {
  readonly folder: PickedFolder;
  /** Always a valid ticket. */
  readonly name: string;
  /** Present if the source has read the name. */
  readonly ticket?: Ticket;
  /** Somebody has deleted it. */
  isGone: boolean;
}

/** Where a picked ticket is. It learns what has become of the ticket. */
export interface PickedFolder {
  readonly path: string;
  /** Whether the source's background task must run, to learn of more tickets. */
  readonly needsList: boolean;
  /** The ticket was not moved. It may be picked again, unless it is gone. */
  putBack(picked: Picked): void;
  /** The ticket was moved. */
  forget(picked: Picked): void;
  /** The server has refused to delete the ticket. If that is because it is gone, sets `isGone` and returns true. */
  onRefused(picked: Picked, code: string): boolean;
  /** Whether the source knows by now of a ticket that comes before this one. */
  isOvertaken?(picked: Picked): boolean;
  /** The folder may have tickets that the source has missed. */
  outdate(): void;
}
