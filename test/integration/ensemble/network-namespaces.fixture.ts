/**
 * A network of its own for each of some processes, with a switch between them that can be cut: Linux network namespaces. Each is held
 * by a process, so that nothing is left of them when that ends, however the test does.
 */
import { spawnSync } from 'node:child_process';
import { readlink } from 'node:fs/promises';
import { devNull } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';

/** Why there can't be any here, or undefined: it takes Linux, the tools `ip`, `nsenter` and `unshare`, and a superuser. */
export function whyNoNamespaces(): string | undefined {
  const { error, status, stderr } = spawnSync('unshare', ['-n', 'ip', 'link', 'add', 'probe', 'type', 'bridge']);
  if (error !== undefined) return error.message;
  if (status !== 0) return stderr.toString().trim();
  return spawnSync('nsenter', ['--version']).error?.message;
}

export type Family = 'IPv4' | 'IPv6';

export class NetworkNamespaces implements AsyncDisposable {
  /** The first is the switch's. */
  readonly #holders: readonly GuardedProcess[];
  readonly #families: readonly Family[];

  private constructor(holders: readonly GuardedProcess[], families: readonly Family[]) {
    this.#holders = holders;
    this.#families = families;
  }

  static async make(count: number, families: readonly Family[] = ['IPv4']): Promise<NetworkNamespaces> {
    const hold = () => GuardedProcess.start(['unshare', '-n', 'sleep', 'infinity'], devNull);
    const holders = await Promise.all(Array.from({ length: count + 1 }, hold));
    const namespaces = new NetworkNamespaces(holders, families);
    try {
      await Promise.all(holders.map(untilApart));
      namespaces.#connect();
    } catch (error) {
      await namespaces.#release();
      throw error;
    }
    return namespaces;
  }

  /** The address of process 1, 2, and so on: by default the first that it has. */
  hostOf(id: number, family = this.#families[0]): string {
    // Of the addresses for benchmarks (RFC 2544), and for use at one site, which nobody else has here.
    return family === 'IPv6' ? `fd18::${process.pid % 256}:${id}` : `198.18.${process.pid % 256}.${id}`;
  }

  /** What stands in front of a command that is to run there. */
  prefixOf(id: number): readonly string[] {
    return ['nsenter', '-t', String(this.#holder(id).pid), '-n'];
  }

  /** Nothing goes to it or comes from it; nobody is told. */
  cut(id: number): void {
    this.#inSwitch('link', 'set', `port${id}`, 'down');
  }

  heal(id: number): void {
    this.#inSwitch('link', 'set', `port${id}`, 'up');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#release();
  }

  async #release(): Promise<void> {
    // The kernel removes a namespace's devices some time after its last process. The next test needs this name and its addresses now.
    spawnSync('ip', ['link', 'delete', OWN_DEVICE]);
    await Promise.all(this.#holders.map((holder) => holder.end('SIGKILL')));
  }

  #connect(): void {
    this.#inSwitch('link', 'add', 'switch', 'type', 'bridge');
    this.#inSwitch('link', 'set', 'switch', 'up');
    for (let id = 1; id < this.#holders.length; id++) {
      this.#plugIn(`port${id}`, 'eth0', this.#holder(id).pid);
      const withoutIPv6 = 'echo 1 | tee /proc/sys/net/ipv6/conf/*/disable_ipv6';
      if (!this.#families.includes('IPv6')) run([...this.prefixOf(id), 'sh', '-c', withoutIPv6]);
      this.#giveAddresses(id, 'eth0', this.prefixOf(id));
      run([...this.prefixOf(id), 'ip', 'link', 'set', 'lo', 'up']);
    }
    // And this process, which talks to all of them.
    this.#plugIn('port-test', OWN_DEVICE, process.pid);
    this.#giveAddresses(254, OWN_DEVICE);
  }

  #giveAddresses(id: number, device: string, prefix: readonly string[] = []): void {
    run([...prefix, 'ip', 'link', 'set', device, 'up']);
    for (const family of this.#families) {
      const address = `${this.hostOf(id, family)}/${family === 'IPv6' ? '112' : '24'}`;
      // At once, without looking whether somebody else has it.
      run([...prefix, 'ip', 'addr', 'add', address, 'dev', device, ...(family === 'IPv6' ? ['nodad'] : [])]);
    }
  }

  #plugIn(port: string, name: string, pid: number): void {
    this.#inSwitch('link', 'add', port, 'type', 'veth', 'peer', 'name', name, 'netns', String(pid));
    this.#inSwitch('link', 'set', port, 'master', 'switch', 'up');
  }

  #inSwitch(...words: readonly string[]): void {
    run([...this.prefixOf(0), 'ip', ...words]);
  }

  #holder(id: number): GuardedProcess {
    const holder = this.#holders[id];
    if (holder === undefined) throw new Error(`there is no namespace ${id}`);
    return holder;
  }
}

/** Until then it is a process on the network of this one. */
async function untilApart({ pid }: GuardedProcess): Promise<void> {
  const networkOf = (process: number | string): Promise<string> => readlink(`/proc/${process}/ns/net`);
  while ((await networkOf(pid)) === (await networkOf('self'))) await sleep(5);
}

const INTERFACE_NAME_MAX = 15;
const OWN_DEVICE = `zk-test-${process.pid}`.slice(0, INTERFACE_NAME_MAX);

function run([command = '', ...words]: readonly string[]): void {
  const { status, stderr } = spawnSync(command, words);
  if (status !== 0) throw new Error(`${command} ${words.join(' ')}: ${stderr.toString().trim()}`);
}
