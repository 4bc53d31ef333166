/** The servers of a recipe's world: one, or an ensemble of three. */

import type { Server } from 'zookeeper-server-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { type Offers, settingsForOffers } from '../../support/simulator/offers.fixture.ts';
import type { World } from '../../support/simulator/world.ts';

const TICK_MS = 500;
/** A server reads its few files in far less. */
export const RECOVERED_WITHIN_MS = 1000;
/** A machine that had no power has missed a client's SYN, which comes again after this time. */
const SYN_RETRY_MS = 1000;

interface Member {
  readonly process: Process;
  readonly server: Server;
  readonly startedAt: number;
  readonly hasOffers: boolean;
  hadNoPower: boolean;
  /** As of so many events of its process. */
  isServing?: boolean;
  observedEvents?: number;
}

export class Servers {
  readonly names: readonly string[];
  readonly #world: World;
  readonly #offers: Offers;
  readonly #random: SeededRandom;
  readonly #zooCfg = [`tickTime=${TICK_MS}`, 'minSessionTimeout=1000', 'snapCount=100000', 'enforceQuota=true'];
  readonly #members = new Map<string, Member>();
  #latest: Member;
  #epoch = 0;
  #areAllServing = true;
  #isCut = false;

  constructor(world: World, count: 1 | 3, offers: Offers, settings: readonly string[] = []) {
    this.#zooCfg.push(...settings);
    this.#offers = offers;
    this.#world = world;
    this.#random = new SeededRandom(world.seed, 'servers');
    this.names = Array.from({ length: count }, (_, index) => `s${index + 1}`);
    if (count > 1) {
      this.#zooCfg.push('initLimit=10', `syncLimit=${this.#pick([5, 10])}`);
      this.#zooCfg.push(...this.names.map((name, index) => `server.${index + 1}=${name}:2888:3888`));
    }
    this.#latest = this.names.map((name) => this.#start(name))[0] as Member;
  }

  /** The only server, or the latest leader. No client has seen more than its tree. */
  get latest(): Pick<Member, 'process' | 'server'> {
    return this.#latest;
  }

  /** Whether a leader has followed the first. */
  get hadElection(): boolean {
    return this.#epoch > 1;
  }

  /** They have had the time to read what they had written. */
  get areServing(): boolean {
    const isUp = ({ process, startedAt }: Member) =>
      process.state !== 'dead' && this.#world.nowMs >= startedAt + RECOVERED_WITHIN_MS;
    return this.#areAllServing && [...this.#members.values()].every(isUp);
  }

  /** Whether a fault of the servers may hinder a client. */
  get areTroubled(): boolean {
    if (this.#isCut || !this.#areAllServing) return true;
    for (const { process, hadNoPower, startedAt } of this.#members.values())
      if (process.state === 'dead' || (hadNoPower && this.#world.nowMs < startedAt + SYN_RETRY_MS)) return true;
    return false;
  }

  /** Call it after each event of the world. */
  observe(): void {
    if (this.names.length === 1) return;
    this.#areAllServing = true;
    for (const member of this.#members.values()) {
      const isAlive = member.process.state !== 'dead';
      if (isAlive && member.process.events !== member.observedEvents) this.#look(member);
      this.#areAllServing &&= isAlive && member.isServing === true;
    }
  }

  /** Takes a server away for so long. Returns false if it is away already. */
  restart(ms: number, isPowerLoss: boolean): boolean {
    const member = this.#pick([...this.#members.values()]);
    if (member.process.state === 'dead') return false;
    member.hadNoPower = isPowerLoss;
    if (isPowerLoss) this.#world.powerLoss(member.process);
    else this.#world.kill(member.process);
    this.#world.at(this.#world.nowMs + ms, () => this.#revive(member.process.name));
    return true;
  }

  /** Cuts a member off from the others, in one direction or both. Its clients still reach it. Returns its role. */
  cut(ms: number): string | undefined {
    if (this.#isCut) return undefined;
    this.#isCut = true;
    const { network } = this.#world;
    const [victim, way] = [this.#pick(this.names), this.#pick(['in', 'out', 'both', 'both'])];
    const links = this.names
      .filter((name) => name !== victim)
      .flatMap((other) => [
        ...(way === 'in' ? [] : [[victim, other] as const]),
        ...(way === 'out' ? [] : [[other, victim] as const]),
      ]);
    for (const link of links) network.block(...link);
    this.#world.at(this.#world.nowMs + ms, () => {
      this.#isCut = false;
      for (const link of links) network.unblock(...link);
    });
    return victim === this.#latest.process.name ? 'leader' : 'follower';
  }

  reviveAll(): void {
    for (const name of this.names) this.#revive(name);
  }

  #look(member: Member): void {
    const { mode, ensemble } = member.server.view();
    const epoch = ensemble?.reign?.epoch ?? 0;
    member.observedEvents = member.process.events;
    member.isServing = mode !== undefined;
    if (mode === 'leader' && epoch > this.#epoch) [this.#latest, this.#epoch] = [member, epoch];
  }

  #revive(name: string): void {
    if (this.#world.running(name) !== undefined) return;
    const member = this.#start(name);
    if (this.names.length === 1) this.#latest = member;
  }

  #start(name: string): Member {
    const process = this.#world.spawn(name);
    const myid = this.names.length === 1 ? 0 : this.names.indexOf(name) + 1;
    // Two of three members have them at first, and each start changes that.
    const hadOffers = this.#members.get(name)?.hasOffers ?? (this.#world.seed + myid) % 3 === 0;
    const hasOffers = this.#offers === 'changing' ? !hadOffers : this.#offers === 'on';
    const server = startServer(process, { myid, zooCfg: [...this.#zooCfg, ...settingsForOffers(hasOffers)] });
    const member = {
      process,
      server,
      hasOffers,
      startedAt: this.#world.nowMs,
      hadNoPower: this.#members.get(name)?.hadNoPower ?? false,
    };
    this.#members.set(name, member);
    return member;
  }

  #pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.#random.next() * list.length)] as T; // the index is below the length
  }
}
