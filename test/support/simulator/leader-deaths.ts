/**
 * Ends a leader in the middle of a reconfiguration, in each way that has a different outcome. The seed picks a plan for
 * each change. What is counted is the state that the servers really had when the leader died.
 */
import type { Ensemble } from '../../../server/src/ensemble.ts';
import type { Proposal } from '../../../server/src/zab/proposal.ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { changeOf } from './checkers/membership.ts';
import type { ObservedServer, Onlooker, SimulatedEnsemble } from './ensemble.ts';
import type { World } from './world.ts';

export const LEADER_DEATHS = {
  alone: 'leader dies in a change: nobody else has the proposal',
  oneFollower: 'leader dies in a change: one follower has the proposal',
  several: 'leader dies in a change: several have the uncommitted proposal',
  answered: 'leader dies in a change: answered and activated by no other',
  restarted: 'leader dies in a change: answered and the followers start twice',
  split: 'leader dies in a change: only new voters have activated and the old ones start twice',
} as const;
type Way = keyof typeof LEADER_DEATHS;

interface Change {
  readonly leader: ObservedServer;
  readonly version: bigint;
  readonly plan: Way;
  readonly oldVoters: readonly string[];
  /** The other servers that have logged it. */
  readonly holders: Set<string>;
  isCommitted: boolean;
  isAnswered: boolean;
}

/** Enough for a few messages and a sync. */
const DEATH_AFTER_MS = 40;
const RESTART_EVERY_MS = 150;

export class LeaderDeaths implements Onlooker {
  readonly #world: World;
  readonly #ensemble: SimulatedEnsemble;
  readonly #mark: (name: string) => void;
  readonly #random: SeededRandom;
  #rate: number;
  #change: Change | undefined;

  constructor(world: World, ensemble: SimulatedEnsemble, mark: (name: string) => void) {
    this.#world = world;
    this.#ensemble = ensemble;
    this.#mark = mark;
    this.#random = new SeededRandom(world.seed, 'leader deaths');
    this.#rate = this.#random.next() < 0.3 ? 0.1 : 0.6;
  }

  /** Cancels all plans. The caller heals the network and starts the servers. */
  stop(): void {
    this.#rate = 0;
  }

  onProposed(leader: ObservedServer, before: Ensemble, next: Ensemble): void {
    if (this.#random.next() >= this.#rate) return;
    const plans = Object.keys(LEADER_DEATHS) as Way[];
    const canSplit = next.hasQuorum((id) => !before.isVoter(id));
    const drawn = plans[Math.floor(this.#random.next() * plans.length)] ?? 'alone';
    const plan = canSplit && this.#random.next() < 0.5 ? 'split' : drawn;
    const oldVoters = before.voters.map((id) => `s${id}`);
    const change: Change = {
      leader,
      version: next.version,
      plan,
      oldVoters,
      holders: new Set(),
      isCommitted: false,
      isAnswered: false,
    };
    this.#change = change;
    const others = this.#others(change);
    const spared = others[Math.floor(this.#random.next() * others.length)];
    if (plan === 'alone') this.#doom(change, others);
    if (plan === 'oneFollower')
      this.#doom(
        change,
        others.filter((name) => name !== spared),
      );
    if (plan === 'several') this.#doom(change, []);
  }

  onAnswered(version: bigint): void {
    if (this.#change?.version === version) this.#change.isAnswered = true;
  }

  readonly onAppended = (server: ObservedServer, { zxid }: Proposal): void => {
    if (this.#change?.version === zxid && server !== this.#change.leader) this.#change.holders.add(server.name);
  };

  readonly onDelivered = (server: ObservedServer, { zxid }: Proposal): void => {
    const change = this.#change;
    if (change?.version !== zxid || server !== change.leader || server.role !== 'leader') return;
    change.isCommitted = true;
    if (change.plan === 'answered' || change.plan === 'restarted') this.#doom(change, this.#others(change));
    if (change.plan === 'split')
      this.#doom(
        change,
        this.#others(change).filter((name) => change.oldVoters.includes(name)),
      );
  };

  /** From now on the leader hears nobody, and `deaf` don't hear it or the others. Then its machine loses power. */
  #doom(change: Change, deaf: readonly string[]): void {
    const { network } = this.#world;
    const { name: leader } = change.leader;
    this.#after(0, () => {
      for (const name of this.#others(change)) network.block(name, leader);
      network.partition(
        deaf,
        change.plan === 'split' ? this.#ensemble.names.filter((name) => !deaf.includes(name)) : [leader],
      );
    });
    this.#after(DEATH_AFTER_MS, () => this.#kill(change));
    this.#after(3 * RESTART_EVERY_MS + this.#random.next() * 2500, () => {
      network.heal();
      this.#ensemble.start(leader);
    });
  }

  #kill(change: Change): void {
    if (!this.#ensemble.running.includes(change.leader)) return;
    const way = this.#wayOf(change);
    this.#world.note(change.leader.name, `fault: dies in a change (${way})`);
    this.#ensemble.powerLoss(change.leader.name);
    if (way === 'restarted' || way === 'split') this.#restartTwice(change, way);
    else if (way !== undefined) this.#mark(LEADER_DEATHS[way]);
  }

  /** Undefined if the change was over, or another fault has interfered. */
  #wayOf({ leader, version, plan, oldVoters, holders, isCommitted, isAnswered }: Change): Way | undefined {
    if (!isCommitted) return (['alone', 'oneFollower'] as const)[holders.size] ?? 'several';
    const activated = this.#ensemble.running.filter((server) => server !== leader && changeOf(server) >= version);
    if (!isAnswered || activated.some(({ name }) => oldVoters.includes(name))) return undefined;
    if (activated.length > 0) return oldVoters.length > 1 ? 'split' : undefined;
    return plan === 'restarted' ? plan : 'answered';
  }

  /** The servers refuse connections during their first start, so that they can't elect a leader before the second. */
  #restartTwice(change: Change, way: Way): void {
    const names = this.#others(change).filter((name) => way !== 'split' || change.oldVoters.includes(name));
    const restart = (isRefusing: boolean): void => {
      for (const name of names) {
        this.#world.network.setRefusing(name, isRefusing);
        this.#ensemble.kill(name);
        this.#ensemble.start(name);
      }
    };
    restart(true);
    this.#after(RESTART_EVERY_MS, () => {
      restart(false);
      this.#mark(LEADER_DEATHS[way]);
    });
  }

  #others({ leader }: Change): readonly string[] {
    return this.#ensemble.names.filter((name) => name !== leader.name);
  }

  #after(ms: number, run: () => void): void {
    this.#world.at(this.#world.nowMs + ms, () => this.#rate > 0 && run());
  }
}
