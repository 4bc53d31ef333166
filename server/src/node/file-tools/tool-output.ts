import { createInterface } from 'node:readline';
import { MarshallingError } from 'zookeeper-protocol-ts';
import { isError, printable } from 'zookeeper-protocol-ts/internal';
import { StorageError } from '../../storage/storage-error.ts';

/**
 * Output, errors and exit codes of `zktxnlog` and `zksnapshot`. They may print millions of lines to a pipe that closes
 * early (`| head`), or to a full disk.
 */

/** 0: done, and nothing is wrong; 1: damaged, unreadable or different; 2: bad invocation. */
export const ToolExit = { OK: 0, FAILED: 1, BAD_INVOCATION: 2 } as const;

export interface ToolOutput {
  /** Prints one line. A terminal gets its control characters escaped, and a pipe or file gets it unchanged. */
  readonly print: (line: string) => void;
  readonly complain: (line: string) => void;
  /** Resolves when more may be printed; undefined if that is now. Rejects when nothing can be printed any more. */
  readonly drain?: () => Promise<void> | undefined;
  /** Asks the user. Undefined if there is no answer. */
  readonly ask?: (question: string) => Promise<string | undefined>;
  /** Stops endless commands such as `--follow`. */
  readonly signal?: AbortSignal;
}

export type Tool = (words: readonly string[], output: ToolOutput) => Promise<number>;

/** Something that a tool can't do. The message is all that the user sees. */
export class ToolError extends Error {
  override readonly name = 'ToolError';
  readonly code = 'TOOL';
}

/** Prints the lines, no faster than they are read. */
export async function printAll(lines: Iterable<string>, { print, drain }: ToolOutput): Promise<void> {
  for (const line of lines) {
    print(line);
    const draining = drain?.();
    if (draining !== undefined) await draining;
  }
}

/** The message of an error about a file. Rethrows other errors, which are bugs in the tool. */
export function toErrorMessage(error: unknown): string {
  const isAboutFile =
    error instanceof ToolError ||
    error instanceof StorageError ||
    error instanceof MarshallingError ||
    (isError(error) && 'syscall' in error && !(error instanceof OutputError));
  if (!isAboutFile) throw error;
  return error.message;
}

/** Runs a tool as the command of this process. @returns the exit code */
export async function runTool(tool: Tool): Promise<number> {
  const output = new ProcessOutput();
  try {
    const exitCode = await tool(process.argv.slice(2), output);
    await output.flush();
    return exitCode;
  } catch (error) {
    if (!(error instanceof OutputError)) throw error;
    // A reader that closes the pipe early is not a failure.
    if (error.code === 'EPIPE') return ToolExit.OK;
    output.complain(`the output can't be written: ${error.message}`);
    return ToolExit.FAILED;
  } finally {
    output.close();
  }
}

/** stdout can't be written. */
class OutputError extends Error {
  override readonly name = 'OutputError';
  readonly code: string | undefined;

  constructor(cause: NodeJS.ErrnoException) {
    super(cause.message, { cause });
    this.code = cause.code;
  }
}

const BATCH_CHARACTERS = 64 * 1024;

/** Buffers lines, and writes them when the buffer is full or the tool waits for something else. */
class ProcessOutput implements ToolOutput {
  #lines: string[] = [];
  #characters = 0;
  #isFlushAsked = false;
  #failure: OutputError | undefined;
  #answers: AsyncIterator<string> | undefined;

  constructor() {
    // The write callbacks report these errors.
    process.stdout.on('error', () => undefined);
    process.stderr.on('error', () => undefined);
  }

  readonly print = (given: string): void => {
    const line = process.stdout.isTTY ? printable(given.replaceAll('\n', '\\n')) : given;
    this.#lines.push(line, '\n');
    this.#characters += line.length + 1;
    if (this.#isFlushAsked) return;
    this.#isFlushAsked = true;
    setImmediate(() => {
      this.#isFlushAsked = false;
      // The failure is stored, and the next flush throws it.
      this.flush().catch(() => undefined);
    });
  };

  readonly complain = (line: string): void => void process.stderr.write(`${printable(line, { keeps: '\n' })}\n`);

  readonly drain = (): Promise<void> | undefined =>
    this.#characters < BATCH_CHARACTERS && this.#failure === undefined ? undefined : this.flush();

  readonly ask = async (question: string): Promise<string | undefined> => {
    this.#lines.push(question);
    await this.flush();
    this.#answers ??= createInterface({ input: process.stdin })[Symbol.asyncIterator]();
    const { value, done } = await this.#answers.next();
    return done === true ? undefined : value.trim();
  };

  /** Releases standard input. */
  close(): void {
    void this.#answers?.return?.();
  }

  /** Resolves when all printed lines are written. @throws OutputError */
  async flush(): Promise<void> {
    const text = this.#lines.join('');
    this.#lines = [];
    this.#characters = 0;
    await new Promise<void>((resolve) => {
      if (this.#failure !== undefined) return resolve();
      process.stdout.write(text, (error) => {
        if (error) this.#failure ??= new OutputError(error);
        resolve();
      });
    });
    if (this.#failure !== undefined) throw this.#failure;
  }
}
