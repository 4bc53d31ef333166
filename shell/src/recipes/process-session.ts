/**
 * The processes of a session, as in setsid(2). `timeout` and job control make new process groups, but only a daemon
 * leaves the session. No system call signals a session, so its groups are found in `/proc`, or else with `ps`.
 *
 * The guard runs the text of the class. So the class may use only globals and its arguments.
 */
import type { spawnSync } from 'node:child_process';
import type { readdirSync, readFileSync } from 'node:fs';

interface System {
  readonly readdirSync: typeof readdirSync;
  readonly readFileSync: typeof readFileSync;
  readonly spawnSync: typeof spawnSync;
}

interface Row {
  readonly pid: number;
  readonly parent: number;
  readonly group: number;
  /** Undefined if `ps` does not show it, as on macOS. */
  readonly session: number | undefined;
  readonly isZombie: boolean;
}

export class ProcessSession {
  readonly #system: System;
  readonly id: number;
  /** The groups that ran at the last look. Once empty it stays so, because another session may get the id. */
  groups: readonly number[];
  /** The member that was last seen running. While it runs, no other process needs to be read. */
  #witness: number;
  /** The signals that only the leader's group has got so far. */
  readonly #heldBack = new Set<NodeJS.Signals>();

  constructor(system: System, id: number, groups: readonly number[] = [id]) {
    this.#system = system;
    this.id = id;
    this.groups = groups;
    this.#witness = id;
  }

  /**
   * The leader's group may forward a signal, and a second one would cut a clean-up short. So the other groups get it
   * when {@link isRunning} finds that group gone. SIGKILL goes to all at once. A new group may miss it, so callers repeat it.
   */
  signal(name: NodeJS.Signals): void {
    this.#look();
    const holdsBack = name !== 'SIGKILL' && this.groups.includes(this.id);
    if (holdsBack) this.#heldBack.add(name);
    for (const group of holdsBack ? [this.id] : this.groups) this.#send(group, name);
  }

  isRunning(): boolean {
    const witness = this.#readStat(this.#witness);
    const mayBeDue = this.#heldBack.size > 0 && witness?.group !== this.id;
    if (witness?.session !== this.id || witness.isZombie || mayBeDue) this.#look();
    if (!this.groups.includes(this.id)) {
      for (const name of this.#heldBack) this.signal(name);
      this.#heldBack.clear();
    }
    return this.groups.length > 0;
  }

  #look(): void {
    if (this.groups.length === 0) return;
    const groups = this.#findGroups();
    // A member may start another and end while the list is read, so one look is not enough.
    this.groups = groups.length > 0 ? groups : this.#findGroups();
    // What both looks have missed in the command's own group must not outlive the lock.
    if (this.groups.length === 0) this.#send(this.id, 'SIGKILL');
  }

  #findGroups(): number[] {
    const rows = this.#readProc() ?? this.#runPs('pid ppid pgid stat sid') ?? this.#runPs('pid ppid pgid stat') ?? [];
    const members = new Set(
      rows.filter(({ session, group }) => (session === undefined ? this.groups.includes(group) : session === this.id)),
    );
    // Without session ids, kinship decides. The loop also visits the members that it adds.
    const unsure = rows.filter(({ session }) => session === undefined);
    for (const { pid, group } of members)
      for (const row of unsure) if (row.parent === pid || row.group === group) members.add(row);
    // In a container whose first process reaps no orphans, zombies stay for ever.
    const running = [...members].filter(({ isZombie }) => !isZombie);
    this.#witness = (running.find(({ group }) => group === this.id) ?? running[0])?.pid ?? this.id;
    const hidden = this.groups.filter((group) => !rows.some((row) => row.group === group) && this.#send(group, 0));
    return [...new Set([...running.map(({ group }) => group), ...hidden])];
  }

  /** False if the group is gone. With EPERM its members belong to another user, and still count as running. */
  #send(group: number, name: NodeJS.Signals | 0): boolean {
    try {
      return process.kill(-group, name);
    } catch (error) {
      return Object(error).code !== 'ESRCH';
    }
  }

  #readProc(): Row[] | undefined {
    if (this.#readStat('self')?.pid !== process.pid) return undefined;
    const rows = new Map<number, Row | undefined>();
    // Further rounds read the processes that have started meanwhile.
    for (let round = 0, size = -1; rows.size > size && round < 10; round++) {
      size = rows.size;
      for (const pid of this.#system.readdirSync('/proc').map(Number))
        if (pid > 0 && !rows.has(pid)) rows.set(pid, this.#readStat(pid));
    }
    return [...rows.values()].filter((row) => row !== undefined);
  }

  /** Undefined if the process has ended or is hidden, or if there is no `/proc`. */
  #readStat(pid: number | 'self'): Row | undefined {
    try {
      const stat = this.#system.readFileSync(`/proc/${pid}/stat`, 'latin1');
      // The fields of proc(5) from the third on. The name before them may have spaces and brackets.
      const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
      const [, parent = 0, group = 0, session = 0] = fields.map(Number);
      // A process whose first thread has ended looks like a zombie, too.
      const isZombie = (fields[0] === 'Z' || fields[0] === 'X') && Number(fields[17]) <= 1;
      return { pid: Number.parseInt(stat, 10), parent, group, session, isZombie };
    } catch (error) {
      if (['ENOENT', 'ESRCH', 'EACCES', 'EPERM'].includes(Object(error).code)) return undefined;
      throw error;
    }
  }

  #runPs(columns: string): Row[] | undefined {
    const words = ['-A', ...columns.split(' ').flatMap((name) => ['-o', `${name}=`])];
    // Unless it is detached, Ctrl-Z stops it, and this call never returns.
    const options = { encoding: 'latin1', detached: true } as const;
    const { status, stdout } = this.#system.spawnSync('ps', words, options);
    if (status !== 0) return undefined;
    return stdout
      .trim()
      .split('\n')
      .map((line) => {
        const fields = line.trim().split(/\s+/);
        const [pid = 0, parent = 0, group = 0, , session] = fields.map(Number);
        const state = fields[3] ?? '';
        // An `s` marks the leader of a session.
        return { pid, parent, group, session: state.includes('s') ? pid : session, isZombie: state.startsWith('Z') };
      });
  }
}
