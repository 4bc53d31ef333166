/** A command in a process group of its own, with all the processes that it starts. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { constants } from 'node:os';

export class ProcessGroup {
  readonly id: number;
  /** The exit code of the command itself, as a shell gives it. */
  readonly exitCode: Promise<number>;
  #hasExited = false;
  #isGone = false;
  /** The member that was last seen running. While it runs, no other process needs to be read. */
  #witness: string | undefined;

  /**
   * Node makes a group only together with a session. So the command can use the terminal through its standard streams,
   * but gets no signals from it.
   * @param onStart called without delay once the group exists
   * @throws the system's error if the command can't be started
   */
  static async start(
    [file = '', ...words]: readonly string[],
    env: NodeJS.ProcessEnv,
    onStart: (group: ProcessGroup) => void,
  ): Promise<ProcessGroup> {
    const child = spawn(file, words, { detached: true, stdio: 'inherit', env });
    if (child.pid === undefined) throw (await once(child, 'error'))[0];
    const exitCode = new Promise<number>((resolve) => {
      child.once('exit', (code, signal) => resolve(signal === null ? Number(code) : 128 + constants.signals[signal]));
    });
    const group = new ProcessGroup(child.pid, exitCode);
    onStart(group);
    return group;
  }

  private constructor(id: number, exitCode: Promise<number>) {
    this.id = id;
    this.exitCode = exitCode.finally(() => {
      this.#hasExited = true;
    });
  }

  /** Whether the command itself has ended. Its children may still run. */
  get hasExited(): boolean {
    return this.#hasExited;
  }

  /** Does nothing once the group is gone, because another group may get its id. */
  signal(name: NodeJS.Signals | 0): void {
    if (this.#isGone) return;
    try {
      process.kill(-this.id, name);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      if (code === 'ESRCH') this.#isGone = true;
      // With EPERM the members belong to another user. They still count as running.
      else if (code !== 'EPERM') throw error;
    }
  }

  isRunning(): boolean {
    this.signal(0);
    // A member may start another and end while the list is read, so one look is not enough.
    if (!this.#isGone && this.#hasOnlyZombies() && this.#hasOnlyZombies()) {
      // Nothing that both looks have missed may outlive the lock.
      this.signal('SIGKILL');
      this.#isGone = true;
    }
    return !this.#isGone;
  }

  /** In a container whose first process reaps no orphans, members that have ended stay in the group for ever. */
  #hasOnlyZombies(): boolean {
    if (process.platform !== 'linux') return false;
    if (this.#stateOf(this.#witness ?? String(this.id)) === 'running') return false;
    const states = readProc(() => readdirSync('/proc'))
      ?.filter((name) => /^\d+$/.test(name))
      .map((pid) => ({ pid, state: this.#stateOf(pid) }));
    this.#witness = states?.find(({ state }) => state === 'running')?.pid;
    return this.#witness === undefined && states?.some(({ state }) => state === 'zombie') === true;
  }

  /** Undefined unless the process is a member. */
  #stateOf(pid: string): 'running' | 'zombie' | undefined {
    const stat = readProc(() => readFileSync(`/proc/${pid}/stat`, 'latin1')) ?? '';
    // The fields of proc(5) from the third on. The name before them may have spaces and brackets.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const [state, group, threads] = [fields[0], Number(fields[2]), Number(fields[17])];
    if (group !== this.id) return undefined;
    // A process whose first thread has ended looks like a zombie, too.
    return (state === 'Z' || state === 'X') && threads <= 1 ? 'zombie' : 'running';
  }
}

/** Undefined if the process has ended or is hidden, or if there is no `/proc`. */
function readProc<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(String((error as NodeJS.ErrnoException).code)))
      return undefined;
    throw error;
  }
}
