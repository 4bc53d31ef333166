/** Random membership changes in the life of an ensemble: an operator's client asks for them, and leaders die in them. */
import { type ReconfigOptions, ZooKeeper, ZooKeeperError } from 'zookeeper-client-ts';
import { type ServerId, type Txn, toServerId } from 'zookeeper-protocol-ts';
import type { Ensemble } from '../../../server/src/ensemble.ts';
import { proposedTexts } from '../../../server/src/quorum/membership/ensemble-text.ts';
import { Batch } from '../../../server/src/zab/batch.ts';
import type { Proposal } from '../../../server/src/zab/proposal.ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { listOf, MembershipChecker } from '../../support/simulator/checkers/membership.ts';
import type { ObservedServer, Onlooker, SimulatedEnsemble } from '../../support/simulator/ensemble.ts';
import { LEADER_DEATHS, LeaderDeaths } from '../../support/simulator/leader-deaths.ts';
import type { World } from '../../support/simulator/world.ts';

/** What a committed change can do. */
const KINDS: Readonly<Record<string, (before: Ensemble, next: Ensemble) => boolean>> = {
  'a voter joins': (before, next) => next.voters.some((id) => before.member(id) === undefined),
  'a voter leaves': (before, next) => before.voters.some((id) => next.member(id) === undefined),
  'an observer is promoted': (before, next) => next.voters.some((id) => before.member(id)?.type === 'observer'),
  'a voter is demoted': (before, next) => before.voters.some((id) => next.member(id)?.type === 'observer'),
  'all voters are replaced': (before, next) => next.voters.every((id) => !before.isVoter(id)),
  'one voter remains': (before, next) => before.voters.length > 1 && next.voters.length === 1,
  'one voter gets company': (before, next) => before.voters.length === 1 && next.voters.length > 1,
  'groups and weights': (_, next) => next.hasGroups,
  'ports move': (before, next) =>
    [...next.members].some(
      ({ id, quorumAddress: { port } }) => (before.member(id)?.quorumAddress.port ?? port) !== port,
    ),
};
const REFUSALS = ['NEW_CONFIG_NO_QUORUM', 'RECONFIG_IN_PROGRESS', 'BAD_VERSION'];

/** The situations that a run of many seeds must cover. */
export const CHANGE_MARKS: readonly string[] = [
  ...Object.values(LEADER_DEATHS),
  ...[...Object.keys(KINDS), ...REFUSALS, 'acknowledged', 'dropped'].map((kind) => `change: ${kind}`),
];

export const SERVERS = 5;
const IDS = Array.from({ length: SERVERS }, (_, i) => toServerId(i + 1));
const OPERATOR = 'operator';

export class MembershipChanges implements Onlooker {
  readonly checker: MembershipChecker;
  /** Lines for every zoo.cfg. */
  readonly settings = ['reconfigEnabled=true', 'standaloneEnabled=false', 'skipACL=yes'];
  readonly #world: World;
  readonly #random: SeededRandom;
  readonly #mark: (name: string) => void;
  readonly #first: readonly string[];
  /**
   * The one server whose ports may change. Such a life keeps three voters: a server that has missed a change must still
   * know one valid address.
   */
  readonly #mover: ServerId | undefined;
  readonly #proposed: Ensemble[] = [];
  /** Which server has logged which list. */
  readonly #logged: { readonly name: string; readonly list: Ensemble }[] = [];
  #deaths: LeaderDeaths | undefined;

  constructor(
    world: World,
    { voters, txns, mark }: { voters: number; txns: readonly Txn[]; mark: (name: string) => void },
  ) {
    this.#world = world;
    this.#random = new SeededRandom(world.seed, 'changes');
    this.#mark = mark;
    if (world.seed % 3 === 0) this.settings.push('observerMasterPort=2191');
    this.#first = IDS.slice(0, voters).map((id) => this.#line(id, 'participant'));
    this.#mover = voters >= 3 && this.#chance(0.3) ? this.#shuffled()[0] : undefined;
    this.checker = new MembershipChecker(listOf(this.#first.join('\n')), txns);
  }

  /** The list in a server's first zoo.cfg. A spare server is in it as an observer, or not at all. */
  readonly firstListOf = (id: number): readonly string[] =>
    id <= this.#first.length || this.#chance(0.3)
      ? this.#first
      : [...this.#first, `server.${id}=s${id}:2888:3888:observer`];

  /** @param everyMs the longest pause between two requests */
  start(ensemble: SimulatedEnsemble, everyMs: number): void {
    this.#deaths = new LeaderDeaths(this.#world, ensemble, this.#mark);
    const process = this.#world.spawn(OPERATOR, { usesPromises: true });
    const next = (): void => {
      process.clock.after(this.#random.next() * everyMs, next);
      const { leader } = ensemble;
      if (leader === undefined) return;
      const server = this.#chance(0.8) ? leader.name : `s${this.#shuffled()[0]}`;
      const client = new ZooKeeper({
        connectString: `${server}:2181`,
        sessionTimeoutMs: 1000,
        ports: process.clientPorts,
      });
      const requests = Array.from({ length: this.#chance(0.15) ? 2 : 1 }, () => this.#request(client));
      void Promise.all(requests).then(() => client.close());
    };
    process.clock.after(0, next);
  }

  stop(): void {
    this.#deaths?.stop();
    const operator = this.#world.running(OPERATOR);
    if (operator !== undefined) this.#world.kill(operator);
  }

  readonly onAppended = (server: ObservedServer, proposal: Proposal): void => {
    this.#deaths?.onAppended(server, proposal);
    const [text] = proposedTexts(Batch.of(proposal));
    if (text === undefined) return;
    const next = listOf(text);
    this.#logged.push({ name: server.name, list: next });
    if (server.role !== 'leader') return;
    this.#proposed.push(next);
    this.#deaths?.onProposed(server, this.checker.current, next);
  };

  readonly onDelivered = (server: ObservedServer, proposal: Proposal): void =>
    this.#deaths?.onDelivered(server, proposal);

  /**
   * The fewest servers that must be able to elect a leader: a quorum of each list that may still count.
   * @param kept servers that are among them in any case
   */
  drawCore(kept: readonly string[] = []): readonly string[] {
    const open = this.#openLists;
    let core = this.#shuffled();
    for (const spare of core.filter((id) => !kept.includes(`s${id}`))) {
      const rest = core.filter((id) => id !== spare);
      if (open.every((list) => list.hasQuorum((id) => rest.includes(id)))) core = rest;
    }
    return core.map((id) => `s${id}`);
  }

  /**
   * Whether one of these servers has logged a list that may still count, and of which they are no quorum. A request that
   * was on its way when they were drawn can bring one. They can't know that the others have not committed it.
   */
  needsOthers(core: readonly string[]): boolean {
    const open = new Set(this.#openLists.map(({ version }) => version));
    return this.#logged.some(
      ({ name, list }) =>
        core.includes(name) && open.has(list.version) && !list.hasQuorum((id) => core.includes(`s${id}`)),
    );
  }

  get #openLists(): readonly Ensemble[] {
    const { lists, current } = this.checker;
    return [...lists.slice(-2), ...this.#proposed.filter(({ version }) => version > current.version)];
  }

  checkEnd(ensemble: SimulatedEnsemble): void {
    const { lists, current } = this.checker;
    this.checker.checkEnd(ensemble.running);
    for (const { name, role } of ensemble.running) {
      const isObserver = current.member(toServerId(Number(name.slice(1))))?.type === 'observer';
      if (isObserver !== (role === 'observer')) throw new Error(`LIST-1: ${name} ends as ${role} in ${current.text}`);
    }
    for (const next of this.#proposed) {
      const before = lists[lists.findIndex(({ version }) => version === next.version) - 1];
      if (before === undefined) this.#mark('change: dropped');
      else for (const [kind, holds] of Object.entries(KINDS)) if (holds(before, next)) this.#mark(`change: ${kind}`);
    }
  }

  async #request(client: ZooKeeper): Promise<void> {
    try {
      const { stat } = await client.reconfig(this.#draw());
      this.checker.onAcknowledged(stat.mzxid);
      this.#deaths?.onAnswered(stat.mzxid);
      this.#mark('change: acknowledged');
    } catch (error) {
      if (!(error instanceof ZooKeeperError)) throw error;
      this.#mark(`change: ${error.code}`);
    }
  }

  #draw(): ReconfigOptions {
    const { current } = this.checker;
    const ids = this.#shuffled();
    const fromConfig = this.#chance(0.15) ? current.version : -1n;
    if (this.#mover === undefined && !current.hasGroups && this.#chance(0.5)) {
      const joining = ids
        .slice(0, 1 + this.#below(2))
        .map((id) => this.#line(id, this.#chance(0.75) ? 'participant' : 'observer'));
      return { joining, leaving: ids.slice(2, 2 + this.#below(3)).map(String), fromConfig };
    }
    if (this.#chance(0.4)) ids.sort((a, b) => Number(current.isVoter(a)) - Number(current.isVoter(b)));
    const voters = ids.splice(0, Math.max(1 + this.#below(SERVERS), this.#mover === undefined ? 1 : 3));
    const newMembers = [
      ...voters.map((id) => this.#line(id, 'participant')),
      ...ids.filter(() => this.#chance(0.25)).map((id) => this.#line(id, 'observer')),
      ...(this.#chance(0.2) ? this.#groups(voters) : []),
    ];
    return { newMembers, fromConfig };
  }

  #groups(voters: readonly ServerId[]): string[] {
    const count = 1 + this.#below(Math.min(voters.length, 3));
    return [
      ...Array.from(
        { length: count },
        (_, group) => `group.${group + 1}=${voters.filter((_, i) => i % count === group).join(':')}`,
      ),
      ...voters.map((id) => `weight.${id}=${this.#below(4)}`),
    ];
  }

  #line(id: ServerId, type: 'participant' | 'observer'): string {
    return `server.${id}=s${id}:${id === this.#mover && this.#chance(0.5) ? '2889:3889' : '2888:3888'}:${type};2181`;
  }

  #shuffled(): ServerId[] {
    const rest = [...IDS];
    return IDS.flatMap(() => rest.splice(this.#below(rest.length), 1));
  }

  #chance(rate: number): boolean {
    return this.#random.next() < rate;
  }

  #below(count: number): number {
    return Math.floor(this.#random.next() * count);
  }
}
