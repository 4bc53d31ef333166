/** A container without an engine: namespaces for mounts, host name and process ids, a root of its own, and no privileges. */
import { execFile } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { chmodSync, chownSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import type { Host } from './network.fixture.ts';

export interface Mount {
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
}

export interface User {
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
}

export interface Image {
  readonly root: string;
  /** What stands in for the base image. */
  readonly baseMounts: readonly Mount[];
  readonly env: Record<string, string>;
  workdir: string;
  user: User;
  entrypoint: readonly string[];
  cmd: readonly string[];
  healthcheck: readonly string[];
}

/** What the chart and the Compose file are translated to. The root is always read-only, and there are no capabilities. */
export interface ContainerSpec {
  readonly hostname: string;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly user: User;
  readonly mounts: readonly Mount[];
  /** Passed as ZOO_MEMORY_LIMIT, in place of a cgroup. */
  readonly memoryLimit: string;
  /** The time between SIGTERM and SIGKILL. */
  readonly graceMs: number;
}

/** A bound for what never happens. */
const PATIENCE_MS = 120_000;

export class Container {
  readonly host: Host;
  readonly #name: string;
  readonly #process: GuardedProcess;
  readonly #logFile: string;
  readonly #asUser: readonly string[];
  readonly #graceMs: number;

  private constructor(process: GuardedProcess, logFile: string, asUser: string[], host: Host, spec: ContainerSpec) {
    this.host = host;
    this.#name = spec.hostname;
    this.#process = process;
    this.#logFile = logFile;
    this.#asUser = asUser;
    this.#graceMs = spec.graceMs;
  }

  static async start(image: Image, host: Host, spec: ContainerSpec): Promise<Container> {
    const { uid, gid, groups } = spec.user;
    if (uid === 0) throw new Error(`${spec.hostname} would run as root`);
    const env = { ...image.env, HOME: '/', HOSTNAME: spec.hostname, ZOO_MEMORY_LIMIT: spec.memoryLimit, ...spec.env };
    const asUser = [
      ...['setpriv', `--reuid=${uid}`, `--regid=${gid}`, `--groups=${[gid, ...groups]}`],
      ...['--bounding-set=-all', '--no-new-privs', '--pdeathsig=KILL', 'env', '-i', '-C', image.workdir],
      ...Object.entries(env).map(([name, value]) => `${name}=${value}`),
    ];
    const mounts = [...spec.mounts, { source: host.hostsFile, target: '/etc/hosts', isReadOnly: true }];
    const isolated = ['unshare', ...inRoot(image, { hostname: spec.hostname, mounts, isReadOnly: true })];
    const logFile = join(dirname(image.root), `${Date.now()}-${spec.hostname}.log`);
    writeFileSync(logFile, '');
    const process = await GuardedProcess.start([...host.prefix, ...isolated, ...asUser, ...spec.command], logFile);
    return new Container(process, logFile, asUser, host, spec);
  }

  get log(): string {
    return readFileSync(this.#logFile, 'utf8');
  }

  get isRunning(): boolean {
    return !this.#process.hasExited;
  }

  /** Runs a command inside, as the container's user and with its variables. */
  exec(command: readonly string[], input: string | Uint8Array = ''): Promise<{ isOk: boolean; output: string }> {
    const pid = this.#firstPid();
    if (pid === undefined) return Promise.resolve({ isOk: false, output: 'the container does not run' });
    const enter = [`--target=${pid}`, '--net', '--mount', '--uts', '--pid', '--root', '--wd'];
    return new Promise((resolve) => {
      const words = [...enter, ...this.#asUser, ...command];
      const child = execFile('nsenter', words, { timeout: PATIENCE_MS }, (error, stdout, stderr) =>
        resolve({ isOk: error === null, output: stdout + stderr }),
      );
      // A command may end without reading its input.
      child.stdin?.on('error', () => undefined).end(input);
    });
  }

  /** @throws Error with the log, if the container ends first. An engine would restart it, and hide the fault. */
  async until(what: string, condition: () => boolean | Promise<boolean>): Promise<void> {
    const deadline = performance.now() + PATIENCE_MS;
    while (!(await condition())) {
      if (!this.isRunning || performance.now() > deadline) throw new Error(`${this.#name} never ${what}:\n${this.log}`);
      await sleep(200);
    }
  }

  /** Waits for a container that ends by itself. @throws Error unless its exit code is 0 */
  async completed(): Promise<void> {
    await this.until('ended', () => !this.isRunning);
    await this.#requireSuccess();
  }

  /** Sends SIGTERM to process 1. @throws Error unless that ends with 0, within the grace period */
  async stop(): Promise<void> {
    const pid = this.#firstPid();
    if (pid === undefined) throw new Error(`${this.#name} does not run:\n${this.log}`);
    process.kill(pid, 'SIGTERM');
    const late = setTimeout(() => this.kill(), this.#graceMs);
    await this.#requireSuccess().finally(() => clearTimeout(late));
  }

  async kill(): Promise<void> {
    const pid = this.#firstPid();
    // If `unshare` outlives its child, its end shows that the container has closed all files.
    if (pid === undefined) this.#process.signal('SIGKILL');
    else process.kill(pid, 'SIGKILL');
    await this.#process.exited;
  }

  async #requireSuccess(): Promise<void> {
    const code = await this.#process.exited;
    if (code !== 0) throw new Error(`${this.#name} ended with ${code}:\n${this.log}`);
  }

  /** This machine's id of the container's process 1, once that has its own root. */
  #firstPid(): number | undefined {
    const { pid } = this.#process;
    try {
      const child = Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8'), 10);
      return statSync(`/proc/${child}/root`).ino === statSync('/').ino ? undefined : child;
    } catch {
      // It has not started yet, or has ended.
      return undefined;
    }
  }
}

/** The arguments of `unshare` that run the words after them as process 1, with the image as the root. */
export function inRoot(
  { root, baseMounts }: Image,
  { hostname, mounts, isReadOnly }: { hostname: string; mounts: readonly Mount[]; isReadOnly: boolean },
): string[] {
  const binds = [{ source: root, target: '/', isReadOnly: false }, ...baseMounts, ...mounts].map(
    (mount) => `${mount.source} ${join(root, mount.target)} none bind,X-mount.mkdir,${mount.isReadOnly ? 'ro' : 'rw'}`,
  );
  const table = join(dirname(root), `${randomUUID()}.fstab`);
  writeFileSync(table, [...binds, `proc ${root}/proc proc defaults`, ''].join('\n'));
  const script = `mount --all --fstab "$1"; mount -o "remount,bind,$2" "$3"; hostname "$4"; root=$3; shift 4; exec chroot "$root" "$@"`;
  const namespaces = ['--mount', '--propagation=private', '--uts', '--pid', '--kill-child'];
  return [...namespaces, 'sh', '-ec', script, 'container', table, isReadOnly ? 'ro' : 'rw', root, hostname];
}

/** As Docker does when it creates a container: an empty volume gets the owner and mode of the image's folder. */
export function adoptVolume({ root }: Image, { source, target }: Mount): void {
  // The mount points of earlier containers are in the image's folder too. They belong to root.
  if (!existsSync(join(root, target)) || readdirSync(source).length > 0) return;
  const { uid, gid, mode } = statSync(join(root, target));
  if (uid === 0) return;
  chownSync(source, uid, gid);
  chmodSync(source, mode);
}

/** The logs of all containers of this image, by file name, oldest first. */
export function logsBeside({ root }: Image): Map<string, string> {
  const names = readdirSync(dirname(root)).filter((name) => name.endsWith('.log'));
  return new Map(names.sort().map((name) => [name, readFileSync(join(dirname(root), name), 'utf8')]));
}
