/**
 * The interfaces (ports) through which the server uses the machine. `node/` implements them on a real machine and the
 * simulator on a virtual one. The server runs unchanged on both.
 *
 * Ports use callbacks instead of promises, so the order of completions is explicit and a simulated step is synchronous.
 * A port never calls back before the requesting call has returned.
 */

/** Milliseconds: a point on the monotonic clock, or a duration. */
export type Millis = number;

/**
 * How much faster one machine's clock may run than another's: each may be off by 5 %. Waits for another machine allow
 * for it.
 */
export const CLOCK_RATIO_MAX = 1.11;

export interface Clock {
  /** Monotonic time, ms, with an arbitrary origin: the only time that timeouts may be computed from. */
  now(): Millis;
  /** Wall clock, ms since 1970: for ctime, mtime and log lines. It may jump. */
  wallTime(): Millis;
  /** Calls `wake` once when `now()` has reached `at`; replaces the alarm set before. */
  setAlarm(at: Millis, wake: () => void): void;
  /** Calls `run` after the current event and the other events that are ready. */
  soon(run: () => void): void;
}

export interface Address {
  /** A numeric address, or a host name. */
  readonly host: string;
  readonly port: number;
}

export interface Network {
  /**
   * Accepts connections at an address; port 0 takes a free one. Exactly one of `onListening` and `onFailure` is called
   * first; `onStream` for each connection from then on, until the listener is closed.
   */
  listen(address: Address, handler: ListenHandler): Closeable;
  /**
   * Makes a connection. A host name is resolved anew each time. Exactly one function of the handler is called, once.
   */
  dial(address: Address, handler: DialHandler): void;
}

/** Which certificates a connection uses: those of `tls`, or those of `quorumTls`. */
export type TlsContextName = 'client' | 'quorum';

/** Makes a listener detect TLS by the first byte. It passes on plain streams too: the handler decides. */
export interface TlsAcceptor {
  readonly context: TlsContextName;
  /**
   * A connection has arrived.
   * @returns undefined to close it; or a function to call once, when the handshake ends or turns out to be plain text
   */
  onHandshake(remote: Address): ((failure?: string) => void) | undefined;
}

/** The result of a finished TLS handshake. The network admits nobody by it; the server does. */
export interface TlsReport {
  /** Undefined if the peer showed none. */
  readonly certificate: PeerCertificate | undefined;
}

/** A certificate whose private key the peer holds. */
export interface PeerCertificate {
  /** As Java writes it: `CN=alice,O=Acme`. */
  readonly subject: string;
  readonly issuer: string;
  /** The DNS names and addresses among its alternative names. Without any, its last common name. */
  readonly hosts: readonly string[];
  /** For messages. */
  readonly validFrom: string;
  readonly validTo: string;
  /** OpenSSL's code for why the chain is not trusted, such as `CERT_HAS_EXPIRED`. Undefined if it is trusted. */
  readonly problem: string | undefined;
}

export interface DialHandler {
  /** Asks for a TLS handshake before `onOpened`. */
  readonly tls?: TlsContextName | undefined;
  /** The handler for the stream, or undefined if the stream was, or is to be, closed. */
  onOpened(stream: Stream): StreamHandler | undefined;
  onFailure(error: Error): void;
}

export interface ListenHandler {
  readonly tls?: TlsAcceptor | undefined;
  onListening(bound: Address): void;
  onFailure(error: Error): void;
  /** The handler for the new stream, or undefined to close it at once. */
  onStream(stream: Stream): StreamHandler | undefined;
}

/** Listens on a port between servers. */
export interface PeerListenHandler extends ListenHandler {
  /** Like `onStream`, for a peer whose trusted certificate names no member. Without it, such a stream is closed. */
  readonly onUnlisted?: ListenHandler['onStream'] | undefined;
}

export interface Closeable {
  /** Stops listening. Established streams stay open. May be called twice. */
  close(): void;
}

/** An ordered byte stream in both directions, like TCP. Chunks may be split and joined anywhere. */
export interface Stream {
  /** Undefined for plain text. */
  readonly tls?: TlsReport | undefined;
  readonly remote: Address;
  /** Bytes written that have not left this process. */
  readonly queuedBytes: number;
  /** Takes over the bytes: they must not be changed afterwards. Ignored once closed. */
  write(bytes: Uint8Array): void;
  /** Stops `onBytes` until `resume`. */
  pause(): void;
  resume(): void;
  /** @internal Keeps the stream open for an answer, also if the peer ends its own direction. */
  outlastPeer?(): void;
  /** Sends what was written, then ends the stream in both directions. */
  close(): void;
  /** Ends it at once, dropping what was not sent. */
  destroy(): void;
}

export interface StreamHandler {
  /** The receiver owns the bytes. Copy a small part before keeping it for long: it retains the whole chunk. */
  onBytes(bytes: Uint8Array): void;
  /** All that was written has left this process. */
  onDrain(): void;
  /** Called exactly once, whoever ended the stream; nothing is called afterwards. */
  onClose(error: Error | undefined): void;
}

/** Called with null on success, or with the error. */
export type Done = (error: Error | null) => void;

/** One folder. Names are plain file names. */
export interface Disk {
  /** The folder's name in messages. */
  readonly name: string;
  /** Returns the sorted file names. Called at start-up and occasionally afterwards. */
  list(): string[];
  /**
   * Opens a file for reading and writing, and creates it if it is missing.
   * @param use `read` if the caller only reads and syncs: the file may then be read-only, and need not be created
   * @throws when that is refused
   */
  open(name: string, use?: 'read'): DiskFile;
  rename(from: string, to: string, done: Done): void;
  remove(name: string, done: Done): void;
  /** Makes creations, renames and removals durable: a new file may vanish in a power loss before this is done. */
  syncDirectory(done: Done): void;
  /**
   * The space of the folder's volume; undefined if it has no known size. A server that purges keeps within it.
   * @throws when the system refuses to tell
   */
  space?(): Space | undefined;
  /**
   * @internal The bytes that a file takes on the volume; undefined if that is its size. A padded log takes far fewer.
   * @throws when the system refuses to tell
   */
  usedBy?(name: string): number | undefined;
  /** @internal Whether the folder is no longer at its path, or shows no file of this name. */
  isGone?(name?: string): boolean;
  /** @internal For a disk whose synchronous calls would block the event loop while its volume hangs. */
  readonly background?: BackgroundDisk | undefined;
}

/** @internal Called with the result, or with the error. */
export type Answered<T> = (outcome: { readonly result: T } | { readonly error: Error }) => void;

/** @internal What a purge reads of a folder. Only the first and the last bytes of snapshots can be read. */
export interface Listing extends Pick<Disk, 'list' | 'usedBy'> {
  open(name: string, use: 'read'): Pick<DiskFile, 'size' | 'readAt' | 'close'>;
}

/** @internal The calls of a {@link Disk} that a running server makes beside its log, without waiting for the volume. */
export interface BackgroundDisk {
  space(done: Answered<Space | undefined>): void;
  list(done: Answered<Listing>): void;
  /** Opens an empty file for writing. */
  create(name: string, done: Answered<DiskFile>): void;
}

/**
 * The size of a volume, and how much of it may still be written.
 * @inline
 */
export interface Space {
  readonly totalBytes: number;
  readonly freeBytes: number;
}

export interface DiskFile {
  readonly size: number;
  /**
   * Reads synchronously: at start-up, in recovery, and in small pieces for a learner that lacks part of the log.
   * Returns fewer bytes at the end of the file.
   * @throws when reading fails
   */
  readAt(offset: number, length: number): Uint8Array;
  /** One write in flight per file. The bytes must not be changed until it is done. */
  write(offset: number, bytes: Uint8Array, done: Done): void;
  /** Makes all writes that were done before this call durable. */
  sync(done: Done): void;
  /** Cuts the file, or extends it with zeros. */
  truncate(size: number, done: Done): void;
  close(): void;
  /** @internal Whether its path now leads to another file, or to none. */
  isGone?(): boolean;
}

export interface Random {
  /** 0 ≤ x < 1. */
  next(): number;
  bytes(count: number): Uint8Array;
}

/** The hashes that digest authentication and session passwords need. */
export interface Hash {
  /** 20 bytes. */
  sha1(bytes: Uint8Array): Uint8Array;
  /** 16 bytes. Only SASL DIGEST-MD5 needs it. */
  md5?(bytes: Uint8Array): Uint8Array;
  /** A hash by its name in Node. Only `digestAuthAlgorithm` needs it. */
  named?(algorithm: string, bytes: Uint8Array): Uint8Array;
}

/** The log that operators read, with one line per event. */
export interface RunLog {
  info(line: string): void;
  warn(line: string): void;
  error(line: string): void;
  /** Receives the lines about probes: connections that send nothing, or only a four-letter word. */
  debug?(line: string): void;
  /**
   * Receives the lines that have fields, in place of the three methods. The client's `pinoLogger` and `winstonLogger`
   * have it.
   */
  logWithFields?(level: RunLogLevel, line: string, fields: RunLogFields): void;
}

export type RunLogLevel = 'info' | 'warn' | 'error';

/** Structured fields of a log line: `session` (in hex), `client`, `server` (a server id), `state`, `path`. */
export type RunLogFields = Readonly<Record<string, string | number | undefined>>;

/** Writes a line with fields. The line must be complete without them: a log of text never receives them. */
export function log(runLog: RunLog, level: RunLogLevel, line: string, fields: RunLogFields): void {
  if (runLog.logWithFields === undefined) runLog[level](line);
  else runLog.logWithFields(level, line, fields);
}

/** Details of the machine and this process for admin commands. The server bases no decision on them. */
export interface Machine {
  /** Name and value, in the order to be shown: `os.name`, `user.dir`, … */
  environment(): readonly (readonly [name: string, value: string])[];
  /** The number of open files and sockets, and its limit; -1 if the system doesn't report it. */
  openFiles(): { readonly now: number; readonly max: number };
  /** Resource usage of the whole process. */
  usage(): { readonly residentBytes: number; readonly cpuSeconds: number; readonly startedAtSeconds: number };
  /** The JavaScript heap. The process ends when it reaches the limit. */
  heap?(): { readonly usedBytes: number; readonly limitBytes: number };
  /** The machine's memory, in bytes. */
  memoryBytes?(): number;
  /** The space of a folder's volume; undefined if it is unknown. A running server doesn't ask, because it may block. */
  spaceOf?(folder: string): Space | undefined;
  /** Bytes of the files directly in a folder; 0 for a missing one. It must not wait for the volume. */
  folderBytes(folder: string): number;
  /** @internal Brings `folderBytes` up to date. Calls `done` soon even if a volume hangs, whose last figure then stays. */
  measureFolders?(folders: readonly string[], done: () => void): void;
  /** A wall-clock time as Apache ZooKeeper writes it: `Mon Nov 23 03:35:05 UTC 2026`. */
  formatTime(wallTime: Millis): string;
}

/**
 * Adds a delay so that subtracting it gives at least the deadline again. A plain sum may round down. An alarm at that
 * time would find nothing due, and be set to the same time again.
 */
export function postponed(deadline: Millis, delayMs: Millis): Millis {
  const at = deadline + delayMs;
  return at - delayMs < deadline ? at + 0.001 : at;
}

/** Formats `host:port`, with an IPv6 address in brackets. */
export const textOf = ({ host, port }: Address): string => `${host.includes(':') ? `[${host}]` : host}:${port}`;
