/** A program on a terminal of its own. Node can't make one; python3 can. */
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';

/** Runs its arguments on a terminal of 100 columns, and carries keys and text. When its stdin is closed, the terminal is. */
const CARRIER = `
import fcntl, os, pty, select, struct, sys, termios
pid, terminal = pty.fork()
if pid == 0:
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack('HHHH', 40, 100, 0, 0))
    os.execvp(sys.argv[1], sys.argv[1:])
while True:
    ready = select.select([0, terminal], [], [])[0]
    if terminal in ready:
        try:
            text = os.read(terminal, 65536)
        except OSError:
            break
        if not text:
            break
        os.write(1, text)
    elif 0 in ready:
        keys = os.read(0, 65536)
        if not keys:
            os.close(terminal)
            break
        os.write(terminal, keys)
status = os.waitpid(pid, 0)[1]
sys.exit(os.WEXITSTATUS(status) if os.WIFEXITED(status) else 128 + os.WTERMSIG(status))
`;

/** Why there can't be a terminal here, or undefined if there can. */
export function whyNoTerminal(): string | undefined {
  if (process.platform === 'win32') return 'Windows has other terminals';
  return spawnSync('python3', ['-c', 'import pty']).status === 0 ? undefined : 'python3 is missing';
}

/** How long a program may take to print what is waited for: the machine may be busy. */
const PATIENCE_MS = 60_000;

const ESCAPES = new RegExp(`${String.fromCharCode(27)}\\[[0-9;?]*[A-Za-z]`, 'g');

export class Terminal implements AsyncDisposable {
  readonly #carrier: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<number | null>;
  /** Printed, and not waited for yet. */
  #text = '';

  constructor(words: readonly string[], env: NodeJS.ProcessEnv = {}) {
    this.#carrier = spawn('python3', ['-c', CARRIER, ...words], { env: { ...process.env, TERM: 'xterm', ...env } });
    this.#carrier.stdout.setEncoding('utf8').on('data', (text: string) => {
      this.#text += text;
    });
    this.#carrier.stdin.on('error', () => undefined);
    this.#ended = once(this.#carrier, 'close').then(([code]) => code as number | null);
  }

  type(keys: string): void {
    this.#carrier.stdin.write(keys);
  }

  /** Waits for a text. Returns all up to its end, without what moves the cursor. @throws Error with what came instead */
  async sees(text: string): Promise<string> {
    for (const until = Date.now() + PATIENCE_MS; ;) {
      const seen = this.#text.replace(ESCAPES, '').replaceAll('\r', '');
      const at = seen.indexOf(text);
      if (at !== -1) {
        this.#text = seen.slice(at + text.length);
        return seen.slice(0, at + text.length);
      }
      if (Date.now() > until || this.#carrier.exitCode !== null) throw new Error(`no ${text} in: ${seen}`);
      await Promise.race([
        once(this.#carrier.stdout, 'data', { signal: AbortSignal.timeout(1000) }),
        this.#ended,
      ]).catch(() => undefined);
    }
  }

  /** The window is closed. */
  close(): void {
    this.#carrier.stdin.end();
  }

  /** The exit code. */
  get ended(): Promise<number | null> {
    return this.#ended;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
    await this.#ended;
  }
}
