/**
 * A shell command has a usage line, flags, and a function from arguments to an {@link Answer} (Apache ZooKeeper's
 * `CliCommand`). Only `Shell` reads and prints. Tests can therefore call a command directly, and commands need not
 * handle `--json`.
 */
import type { Watcher, ZooKeeper } from 'zookeeper-client-ts';
import { CommandError } from './command-error.ts';
import type { Arguments, Flags } from './command-line.ts';
import type { ShellOptions } from './shell-options.ts';

/** The output of a successful command. */
export interface Answer {
  /** The lines that Apache ZooKeeper prints on stdout. */
  readonly out?: readonly string[];
  /** The lines that Apache ZooKeeper prints on stderr, although nothing failed. */
  readonly err?: readonly string[];
  /** The data of a znode, if that is what was asked for: all that `--raw` writes. */
  readonly value?: Uint8Array;
  /** The same as an object, for `--json`: bigints become hex, as zxids and session ids are written. */
  readonly json: object;
}

/** What `addauth` has presented. */
export interface Identity {
  readonly scheme: string;
  readonly auth: string;
}

/** What commands of a session work with. */
export interface SessionAccess extends Pick<ShellOptions, 'frameBytesMax'> {
  readonly zookeeper: ZooKeeper;
  /** The shell's only watcher. It prints each event. */
  readonly watcher: Watcher;
  /** Reads standard input to its end. Undefined where the commands come from there. */
  readonly readInput: (() => Promise<Buffer>) | undefined;
  /** Tells the shell that the servers have accepted an identity for its session. */
  readonly onIdentity: (identity: Identity) => void;
}

/** What commands work with that open a client of their own. */
export interface ClientAccess extends Pick<SessionAccess, 'readInput'> {
  /** With the servers that the shell uses now. */
  readonly options: ShellOptions;
  readonly identities: readonly Identity[];
  /** Fires when the shell ends. Its reason is the error to throw. */
  readonly signal: AbortSignal;
}

/** What a command works with that has the process to itself. */
export interface ProgramAccess {
  readonly options: ShellOptions;
  readonly answer: (answer: Answer) => Promise<void>;
  /** Prints a failure on stderr, also with `--json`. @throws the error itself if it is unexpected */
  readonly report: (error: unknown) => void;
}

/** What commands about the shell itself work with. */
export interface ShellAccess {
  /** Closes the current session, if any, and opens another. Without a connect string, it uses the same servers. */
  connect(connectString: string | undefined): Promise<void>;
  /** Ends the session. */
  disconnect(): Promise<void>;
  /** Ends the session and the shell. */
  quit(): Promise<void>;
  /** The lines so far, the present one last. */
  readonly history: readonly string[];
  /** Runs a line of the history again, in place of the current line. */
  redo(index: number): Promise<Answer>;
  printsWatches: boolean;
  /** The usage lines of all commands. */
  readonly usage: readonly string[];
}

interface CommandForm {
  /** The syntax after the command's name, as Apache ZooKeeper prints it. */
  readonly usage: string;
  /** Flags that `help` explains in lines of their own: those that Apache ZooKeeper's usage doesn't have. */
  readonly notes?: readonly string[];
}

interface ParsedForm extends CommandForm {
  readonly flags?: Flags;
  /** How many arguments there may be. */
  readonly words: { readonly min: number; readonly max: number };
}

export type Command =
  /** Asks the servers: refused without a session. */
  | (ParsedForm & {
      readonly kind: 'session';
      readonly run: (typed: Arguments, access: SessionAccess) => Promise<Answer>;
    })
  /** Concerns the shell itself. */
  | (ParsedForm & {
      readonly kind: 'shell';
      readonly run: (typed: Arguments, access: ShellAccess) => Promise<Answer>;
    })
  /** Opens a client of its own, with the shell's settings. */
  | (ParsedForm & {
      readonly kind: 'client';
      readonly run: (typed: Arguments, access: ClientAccess) => Promise<Answer>;
    })
  /** Takes over the process, with its signals and streams. So it runs only from the arguments of `zkcli`. */
  | (CommandForm & {
      readonly kind: 'program';
      /** The session timeout without `-timeout`, ms. */
      readonly timeoutMs: number;
      /** Gets its words as they were typed, and resolves to the exit code. */
      readonly run: (words: readonly string[], access: ProgramAccess) => Promise<number>;
    });

/** By the names that are typed. */
export type Commands = Readonly<Record<string, Command>>;

/** The first argument of a command that can't do without one. */
export function firstWord({ words }: Arguments): string {
  const [word] = words;
  if (word === undefined) throw new CommandError('an argument is missing');
  return word;
}

/** The value of `-v`, or undefined for any version. */
export function versionFlag({ flags }: Arguments): number | undefined {
  const value = flags.get('v');
  return value === undefined ? undefined : wholeNumber(value, '-v argument must be an int value');
}

/** @throws CommandError with `complaint` unless the text is a safe integer */
export function wholeNumber(text: string, complaint: string): number {
  const value = Number(text);
  if (!/^[+-]?\d+$/.test(text) || !Number.isSafeInteger(value)) throw new CommandError(complaint);
  return value;
}
