/**
 * An ensemble that is measured: servers on the loopback, each in a process and a folder of
 * its own.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { CutLinks } from './cut-links.ts';
import type { LoadTarget } from './load-program.ts';
import { type Relay, startRelay } from './relay.ts';
import { ask, launch, type Make, usageOf } from './servers.ts';

/** Below the range of ephemeral ports, so that a killed server finds its ports free again. */
const PORTS = { first: 12_000, last: 32_000 };
/** How long a server may take to start serving. */
const PATIENCE_MS = 60_000;

/** One server, over all its restarts. */
export class Member {
  readonly id: number;
  readonly clientPort: number;
  readonly #make: Make;
  readonly #zooCfg: string;
  #process: ChildProcess | undefined;

  constructor(make: Make, id: number, clientPort: number, zooCfg: string) {
    this.#make = make;
    this.id = id;
    this.clientPort = clientPort;
    this.#zooCfg = zooCfg;
  }

  get host(): string {
    return `127.0.0.1:${this.clientPort}`;
  }

  get pid(): number {
    return this.#process?.pid ?? 0;
  }

  start({ diskCanHang = false } = {}): void {
    this.#process = launch(this.#make, this.#zooCfg, { heapMax: '1g', diskCanHang });
  }

  async kill(signal: NodeJS.Signals = 'SIGKILL'): Promise<void> {
    const child = this.#process;
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return;
    const exited = once(child, 'exit');
    child.kill(signal);
    await exited;
  }

  /** Its sockets stay open, and the kernel still accepts connections for it. */
  freeze(): void {
    this.#process?.kill('SIGSTOP');
  }

  thaw(): void {
    this.#process?.kill('SIGCONT');
  }

  /** Lets its disk hang, or work again. It must be ours, and started with `diskCanHang`. */
  switchDisk(): void {
    this.#process?.kill('SIGUSR2');
  }

  /** The mode that `srvr` reports; undefined while the server is not serving. */
  async mode(): Promise<string | undefined> {
    return /Mode: (\w+)/.exec((await ask(this.clientPort, 'srvr')) ?? '')?.[1];
  }

  /** @param pollMs raise it if clients are measured meanwhile, because each question costs the server a connection */
  async untilServing(pollMs = 5): Promise<void> {
    const deadline = performance.now() + PATIENCE_MS;
    while ((await this.mode()) === undefined) {
      if (this.#process?.exitCode !== null) throw new Error(`server ${this.id} of ${this.#make} has ended`);
      if (performance.now() > deadline) throw new Error(`server ${this.id} of ${this.#make} does not serve`);
      await new Promise((resolve) => setTimeout(resolve, pollMs));
    }
  }
}

export class MeasuredEnsemble implements AsyncDisposable {
  /** Of its first member. */
  readonly make: Make;
  readonly #folder: string;
  readonly #members: readonly Member[];
  /** Only if it was started with `canBeCut`. */
  readonly links: CutLinks | undefined;
  /** Only if it was started with `tripMs`. */
  #relay: Relay | undefined;

  private constructor(make: Make, folder: string, members: readonly Member[], links: CutLinks | undefined) {
    this.make = make;
    this.links = links;
    this.#folder = folder;
    this.#members = members;
  }

  /**
   * @param makes of all members, or of each
   * @returns when all of them serve
   */
  static async start(
    makes: Make | readonly [Make, ...Make[]],
    { tickTimeMs = 2000, size = 3, diskCanHang = false, canBeCut = false, tripMs = 0 } = {},
  ): Promise<MeasuredEnsemble> {
    const makeOf = (index: number): Make => (typeof makes === 'string' ? makes : (makes[index] ?? makes[0]));
    const ids = Array.from({ length: size }, (_, i) => i + 1);
    const folder = await mkdtemp(join(tmpdir(), 'bench-ensemble-'));
    const ports = await freePorts(3 * size + (canBeCut ? 2 * size * (size - 1) : 0));
    const own = ids.map((_, i) => ({ quorum: ports[3 * i + 1] ?? 0, election: ports[3 * i + 2] ?? 0 }));
    const links = canBeCut ? new CutLinks(own, ports.slice(3 * size)) : undefined;
    await links?.listen();
    const relay = tripMs > 0 ? await startRelay(ports, { tripMs }) : undefined;
    const members = ids.map((id, i) => new Member(makeOf(i), id, ports[3 * i] ?? 0, join(folder, `zoo-${id}.cfg`)));
    for (const { id, clientPort } of members) {
      const dataDir = join(folder, String(id));
      await mkdir(dataDir);
      await writeFile(join(dataDir, 'myid'), String(id));
      const peers = links?.seenBy(id - 1) ?? own;
      const lines = peers.map(({ quorum, election }, i) => {
        const port = i + 1 === id ? quorum : (relay?.portFor(quorum) ?? quorum);
        return `server.${i + 1}=127.0.0.1:${port}:${election}`;
      });
      const settings = [
        ...[`tickTime=${tickTimeMs}`, 'initLimit=10', 'syncLimit=5', `dataDir=${toPropertyValue(dataDir)}`],
        ...[`clientPort=${clientPort}`, 'clientPortAddress=127.0.0.1', 'maxClientCnxns=0'],
        ...['4lw.commands.whitelist=srvr,mntr', 'admin.enableServer=false'],
      ];
      await writeFile(join(folder, `zoo-${id}.cfg`), `${[...settings, ...lines].join('\n')}\n`);
    }
    const ensemble = new MeasuredEnsemble(makeOf(0), folder, members, links);
    ensemble.#relay = relay;
    for (const member of members) member.start({ diskCanHang });
    try {
      await ensemble.untilServing();
    } catch (error) {
      await ensemble[Symbol.asyncDispose]();
      throw error;
    }
    return ensemble;
  }

  /** In the order of their ids. */
  get members(): readonly Member[] {
    return this.#members;
  }

  /** The client port of a member, with the delay of `tripMs`. */
  portOf({ clientPort }: Member): number {
    return this.#relay?.portFor(clientPort) ?? clientPort;
  }

  /** All servers, with a follower first, because a single connection uses the first. */
  async target(): Promise<LoadTarget> {
    const leader = await this.leader();
    return this.#targetOf([...this.#members.filter((member) => member !== leader), leader]);
  }

  /** All servers except a stopped one. */
  targetWithout(gone: Member): LoadTarget {
    return this.#targetOf(this.#members.filter((member) => member !== gone));
  }

  async leader(): Promise<Member> {
    for (const member of this.#members) if ((await member.mode()) === 'leader') return member;
    throw new Error(`the ensemble of ${this.make} has no leader`);
  }

  async follower(): Promise<Member> {
    for (const member of this.#members) if ((await member.mode()) === 'follower') return member;
    throw new Error(`the ensemble of ${this.make} has no follower`);
  }

  async untilServing(): Promise<void> {
    for (const member of this.#members) await member.untilServing();
  }

  /** @returns how long the last server needs after the first one serves */
  async restartTogether(): Promise<number> {
    await Promise.all(this.#members.map((member) => member.kill()));
    for (const member of this.#members) member.start();
    const served = await Promise.all(
      this.#members.map((member) => member.untilServing().then(() => performance.now())),
    );
    return Math.max(...served) - Math.min(...served);
  }

  /** The average resident memory per server. */
  async residentMb(): Promise<number> {
    const usages = await Promise.all(this.#members.map(({ pid }) => usageOf(pid)));
    return usages.reduce((sum, { residentMb }) => sum + residentMb, 0) / usages.length;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#members.map((member) => member.kill()));
    this.links?.close();
    this.#relay?.[Symbol.dispose]();
    await rm(this.#folder, { recursive: true, force: true });
  }

  #targetOf(members: readonly Member[]): LoadTarget {
    return { hosts: members.map(({ host }) => host).join(','), pids: members.map(({ pid }) => pid) };
  }
}

/** Ports of the loopback that nobody listened on just now. */
export async function freePorts(count: number): Promise<number[]> {
  const found = new Set<number>();
  while (found.size < count) {
    const port = PORTS.first + Math.floor(Math.random() * (PORTS.last - PORTS.first));
    if (await isFree(port)) found.add(port);
  }
  return [...found];
}

const isFree = (port: number): Promise<boolean> =>
  new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen(port, '127.0.0.1', () => probe.close(() => resolve(true)));
  });
