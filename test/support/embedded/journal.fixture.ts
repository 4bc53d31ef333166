/**
 * The append-only file in which the instances of `service.fixture.ts` note their work, and a test notes its faults. Each line
 * is an {@link Entry}. All times are from the machine's monotonic clock.
 */
import { appendFileSync, closeSync, fstatSync, openSync, readFileSync, readSync } from 'node:fs';
import { join } from 'node:path';

export const KINDS = ['lock', 'leader', 'tick', 'job'] as const;
export type Kind = (typeof KINDS)[number];
/** A test notes these before it sends their signals. */
export type Strike = 'killed' | 'terminated' | 'frozen';

export type Entry = { readonly at: number; readonly pid: number } & (
  | {
      readonly what: 'begins';
      /** Counts within its process. */
      readonly run: number;
      readonly kind: Kind;
      /** A job's id, or a tick's time. */
      readonly name: string;
      readonly token: string;
      readonly sessionTimeoutMs: number;
    }
  /** `holds`: the signal had not fired at that time. */
  | { readonly what: 'holds' | 'returns' | 'aborted'; readonly run: number }
  /** A job whose `add` has resolved. So the servers have heard from its session after `askedAt`. */
  | { readonly what: 'added'; readonly name: string; readonly askedAt: number }
  /** The error of a call; the id of a session, in hex. */
  | { readonly what: 'fails' | 'connected'; readonly name: string }
  /** `lost`: the client has given its session up. */
  | { readonly what: 'lost' | Strike }
);

export const machineMs = (): number => Number(process.hrtime.bigint()) / 1e6;

export class Journal {
  readonly path: string;
  readonly #entries: Entry[] = [];
  #bytesRead = 0;

  constructor(path: string) {
    this.path = path;
    appendFileSync(path, '');
  }

  note(pid: number, what: Strike): void {
    appendFileSync(this.path, `${JSON.stringify({ at: machineMs(), pid, what })}\n`);
  }

  /** All entries so far. It reads only the new ones, so a test can poll it. */
  read(): readonly Entry[] {
    const descriptor = openSync(this.path, 'r');
    const bytes = Buffer.alloc(fstatSync(descriptor).size - this.#bytesRead);
    readSync(descriptor, bytes, 0, bytes.length, this.#bytesRead);
    closeSync(descriptor);
    const whole = bytes.subarray(0, bytes.lastIndexOf('\n') + 1);
    this.#bytesRead += whole.length;
    // SIGKILL can cut a write at the end of a page. The next line then follows that stump.
    for (const line of whole.toString().split('\n').slice(0, -1)) {
      this.#entries.push(JSON.parse(line.slice(line.lastIndexOf('{"at":'))));
    }
    return this.#entries;
  }
}

/** The process that has last begun to host the folder. NaN if there is none, or while it writes its name. */
export function hostOf(folder: string): number {
  try {
    return Number(/^process (\d+) /.exec(readFileSync(join(folder, 'run/host'), 'utf8'))?.[1]);
  } catch {
    // No process has come so far yet.
    return Number.NaN;
  }
}
