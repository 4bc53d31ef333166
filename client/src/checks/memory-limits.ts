/** The limits of what a client holds in memory, in bytes. The manual's page about the client lists them. */
import { heapBytesMax } from './heap.ts';

const MIB = 1024 * 1024;

/** What a sent request or an event counts for, beside its path and data. So a limit in bytes also limits their number. */
export const ITEM_BYTES = 1024;

/** What a waiting call takes of the heap, beside its path and data: its promises, its timers and its caller's stack. */
export const CALL_BYTES = 3 * 1024;

/** Requests that were sent and have no reply. Further ones wait, so this also limits the socket's buffer. */
export const SENT_BYTES_MAX = 32 * MIB;

/** Calls that wait for a connection or a reply. Further ones are refused. The recipes' calls get as much again. */
export const waitingBytesMax = (): number => heapBytesMax() / 3;

/** So much may wait in any heap. Most programs stay below it, and never ask for the heap's limit. */
const WAITING_BYTES_MIN = 2 * MIB;

/** The share of further room for calls without data. So a program that writes too much can still release its locks. */
const WAITING_RESERVE = 1 / 8;

/** Replies and events that wait for their turn. Beyond it, the connection is not read. */
export const UNDELIVERED_BYTES_MAX = 128 * MIB;

/** Requests of one tick leave in one write, unless they come to more than this. */
export const WRITE_BYTES_MAX = MIB;

/** The identities of a session, which it sends on each connection. Further ones are refused. */
export const CREDENTIALS_BYTES_MAX = 16 * MIB;

/** Paths that events have named, and that a watch stream has yet to read. Beyond it, the whole tree is read again. */
export const STALE_PATHS_BYTES_MAX = 10 * MIB;

/** A large tree gets room for all its paths. Its load would else start over before it ends. */
export const stalePathsBytesMax = (znodes: number): number => Math.max(STALE_PATHS_BYTES_MAX, 2 * ITEM_BYTES * znodes);

/** Whether a call with so many bytes of data may join those that wait. */
export const mayWait = (waitingBytes: number, dataBytes: number): boolean =>
  waitingBytes < WAITING_BYTES_MIN || waitingBytes < waitingBytesMax() * (dataBytes === 0 ? 1 + WAITING_RESERVE : 1);

/** The end of the message for a call that may not. */
export const TOO_MANY_WAIT =
  'the waiting calls take a third of the heap: await some before you make more, or raise --max-old-space-size';
