/**
 * A second process, which ends the command's group when `zkcli` can't: after `kill -9`, a crash, or SIGSTOP.
 *
 * It reads lines of `<group> <time of SIGKILL>` from a pipe, and the last one counts. The end of the pipe means that
 * `zkcli` has died, so it sends SIGTERM at once. The session outlives `zkcli` until after that time.
 */
import { type ChildProcessByStdio, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Writable } from 'node:stream';

/** It is text, because bundlers move and join files. */
const PROGRAM = `// The guard of zkcli lock.
let group, timer, rest = '';
const send = (signal) => {
  try { process.kill(-group, signal); } catch (error) { if (error.code === 'ESRCH') process.exit(); }
};
process.stdin.setEncoding('latin1').on('data', (text) => {
  const lines = (rest + text).split('\\n');
  rest = lines.pop();
  if (lines.length === 0) return;
  const [id, killAt] = lines.pop().split(' ').map(Number);
  group = id;
  clearTimeout(timer);
  // After a stall of this process, a later time may be waiting in the pipe.
  const own = setTimeout(() => setImmediate(() => {
    if (timer !== own) return;
    send('SIGKILL');
    process.exit();
  }), killAt - Date.now());
  timer = own;
}).on('close', () => {
  if (group === undefined) return;
  send('SIGTERM');
  setInterval(() => send(0), 50);
});
// A service manager signals all processes of a service. The guard stays for as long as the command does.
for (const name of ['SIGTERM', 'SIGINT', 'SIGHUP', 'SIGQUIT']) process.on(name, () => {});
`;

export class Guard implements AsyncDisposable {
  readonly #child: ChildProcessByStdio<Writable, null, null>;
  readonly #exited: Promise<unknown>;

  /**
   * @param onFailure called if it ends before its work is done
   * @throws the system's error if there can be no further process
   */
  static async start(onFailure: () => void): Promise<Guard> {
    // In a session of its own, it outlives a signal to the group of `zkcli`. NODE_OPTIONS is meant for other programs.
    const env = { ...process.env, NODE_OPTIONS: '' };
    const child = spawn(process.execPath, ['-e', PROGRAM], {
      detached: true,
      stdio: ['pipe', 'ignore', 'ignore'],
      env,
    });
    await once(child, 'spawn');
    child.once('exit', (code) => {
      if (code !== 0 && !child.killed) onFailure();
    });
    return new Guard(child);
  }

  private constructor(child: ChildProcessByStdio<Writable, null, null>) {
    this.#child = child;
    this.#exited = new Promise((resolve) => child.once('exit', resolve));
    // A write fails only after its exit, which is reported. `zkcli` keeps the same deadline itself.
    child.stdin.on('error', () => undefined);
  }

  /** Replaces the former deadline. */
  killAfter(group: number, ms: number): void {
    this.#child.stdin.write(`${group} ${Date.now() + Math.max(Math.floor(ms), 0)}\n`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill('SIGKILL');
    await this.#exited;
  }
}
