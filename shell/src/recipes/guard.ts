/**
 * A second process, which ends the command's processes when `zkcli` can't: after `kill -9`, a crash, or SIGSTOP.
 *
 * It reads lines of `<time of SIGKILL> <session> <groups…>` from a pipe, and the last one counts. The end of the pipe
 * means that `zkcli` has died, so it sends SIGTERM at once. The lock outlives `zkcli` until after that time.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable, Writable } from 'node:stream';
import { PASSED_ON } from './lock-signals.ts';
import { ProcessSession } from './process-session.ts';

/** It is text, because bundlers move and join files. */
const PROGRAM = `// The guard of zkcli lock.
// A service manager signals all processes of a service. The guard stays for as long as the command does.
for (const name of ${JSON.stringify(Object.keys(PASSED_ON))}) process.on(name, () => {});
const Session = ${ProcessSession};
const system = { ...require('node:fs'), ...require('node:child_process') };
let session, timer, rest = '';
const untilEnded = (step) => {
  step?.();
  if (!session.isRunning()) process.exit();
  setTimeout(untilEnded, 50, step);
};
process.stdin.setEncoding('latin1').on('data', (text) => {
  const lines = (rest + text).split('\\n');
  rest = lines.pop();
  if (lines.length === 0) return;
  const [killAt, id, ...groups] = lines.pop().split(' ').map(Number);
  session = new Session(system, id, groups);
  clearTimeout(timer);
  // After a stall of this process, a later time may be waiting in the pipe.
  const own = setTimeout(() => setImmediate(() => {
    if (timer === own) untilEnded(() => session.signal('SIGKILL'));
  }), killAt - Date.now());
  timer = own;
}).on('close', () => {
  if (session === undefined) return;
  session.signal('SIGTERM');
  untilEnded();
});
console.log('ready');
`;

export class Guard implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, Readable, null>;
  readonly #exited: Promise<unknown>;

  /**
   * Resolves when it is ready, which can take seconds on a busy machine.
   * @param onFailure called if it ends before its work is done
   * @throws the system's error if there can be no further process
   */
  static async start(onFailure: () => void): Promise<Guard> {
    // In a session of its own, it outlives a signal to the group of `zkcli`. NODE_OPTIONS is meant for other programs.
    const env = { ...process.env, NODE_OPTIONS: '' };
    const child = spawn(process.execPath, ['-e', PROGRAM], {
      detached: true,
      stdio: ['pipe', 'pipe', 'ignore'],
      env,
    });
    await once(child, 'spawn');
    child.once('exit', (code) => {
      if (code !== 0 && !child.killed) onFailure();
    });
    const guard = new Guard(child);
    await Promise.race([once(child.stdout, 'data'), guard.#exited]);
    return guard;
  }

  private constructor(child: ChildProcessByStdio<Writable, Readable, null>) {
    this.#child = child;
    this.#exited = new Promise((resolve) => child.once('exit', resolve));
    // A write fails only after its exit, which is reported. `zkcli` keeps the same deadline itself.
    child.stdin.on('error', () => undefined);
  }

  /** Replaces the former deadline. */
  killAfter({ id, groups }: ProcessSession, ms: number): void {
    this.#child.stdin.write(`${[Date.now() + Math.max(Math.floor(ms), 0), id, ...groups].join(' ')}\n`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }
}
