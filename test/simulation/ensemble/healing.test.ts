/** How soon an ensemble serves after a partition, on a network whose retransmissions back off as TCP's do. */
import { describe, expect, it } from 'vitest';
import { parseZooCfg, Server, type ServerOptions } from 'zookeeper-server-ts';
import type { NetworkOptions } from '../../../simulator/src/machine/network.ts';
import { World } from '../../support/simulator/world.ts';
import { type MemberOptions, MixedEnsemble } from './versions.fixture.ts';

const HEALING_MS_MAX = 5000;

const ACCOUNT = { mechanism: 'DIGEST-MD5', username: 'member', password: 'secret' } as const;
const WITH_SASL: MemberOptions = {
  program: {
    parseZooCfg,
    Server: class extends Server {
      constructor({ config, ...ports }: ServerOptions) {
        const accounts = { mechanism: ACCOUNT.mechanism, users: { [ACCOUNT.username]: ACCOUNT.password } };
        super({ ...ports, config: { ...config, quorumSasl: { accounts, credentials: ACCOUNT, required: true } } });
      }
    },
  },
};

class Stage {
  readonly log: string[] = [];
  /** The ends of election connections that were written to. */
  readonly streams = new Set<string>();
  readonly world: World;
  readonly ensemble: MixedEnsemble;

  constructor({ seed = 1, voters = 3, observers = 0, network = {} as Partial<NetworkOptions> } = {}) {
    this.world = new World({
      seed,
      network: { chop: 'whole', backsOff: true, ...network },
      observe: (seen) => {
        if (seen.kind === 'log') this.log.push(`${seen.process}: ${seen.line}`);
        if (seen.kind === 'written' && seen.port === 3888) this.streams.add(seen.stream);
      },
    });
    this.ensemble = new MixedEnsemble(this.world, { voters, observers, tickMs: 2000 });
  }

  start(names = this.ensemble.names, options: MemberOptions = {}): this {
    for (const name of names) this.ensemble.start(name, options);
    return this;
  }

  /** Blocks the way from each server to each other one, if `isCut` says so. */
  cut(isCut: (from: string, to: string) => boolean = () => true): void {
    const { names } = this.ensemble;
    for (const from of names)
      for (const to of names) if (from !== to && isCut(from, to)) this.world.network.block(from, to);
  }

  /** @returns how long after the heal all running servers serve */
  async healAfter(ms: number): Promise<number> {
    await this.world.runFor(ms);
    this.world.network.heal();
    const healedAt = this.world.nowMs;
    await this.ensemble.settle();
    return this.world.nowMs - healedAt;
  }
}

const SHAPES: Record<string, (from: string, to: string) => boolean> = {
  'both ways': () => true,
  upwards: (from, to) => from < to,
  downwards: (from, to) => from > to,
};

describe('after a partition, all servers serve within 5 s', () => {
  it.each(Object.keys(SHAPES))('if it blocked %s', async (shape) => {
    const stage = new Stage({ observers: 1 }).start();
    await stage.ensemble.settle();
    for (const ms of [7000, 17_300, 63_900]) {
      stage.cut(SHAPES[shape]);
      expect(await stage.healAfter(ms), `after ${ms} ms`).toBeLessThan(HEALING_MS_MAX);
      await stage.world.runFor(15_000);
    }
  });

  it('if five voters were split into groups that kept hearing each other', async () => {
    const stage = new Stage({ voters: 5 }).start();
    await stage.ensemble.settle();
    const groupOf = (name: string) => Number(name.slice(1)) % 3;
    stage.cut((from, to) => groupOf(from) !== groupOf(to));
    expect(await stage.healAfter(65_000)).toBeLessThan(HEALING_MS_MAX);
  });

  it.each([
    ['', {}],
    [', with SASL', WITH_SASL],
  ])(
    'if it began at any moment of an election between the last two voters%s',
    { tags: ['long'] },
    async (_, options) => {
      for (let atMs = 0; atMs < 36; atMs++) {
        const stage = new Stage({ seed: atMs }).start(['s1', 's2'], options);
        await stage.world.runFor(atMs);
        stage.cut(Object.values(SHAPES)[atMs % 3]);
        // In a shorter partition, a learner that has begun to synchronize keeps its connection for `initLimit` ticks.
        const ms = [21_000, 26_000, 33_300, 61_000][atMs % 4] ?? 0;
        expect.soft(await stage.healAfter(ms), `from ${atMs} ms on, for ${ms} ms`).toBeLessThan(HEALING_MS_MAX);
      }
    },
  );

  it.each([3100, 6500, 9000, 13_000])('if the learner was dialling its leader, and it lasted %i ms', async (ms) => {
    const stage = new Stage().start(['s1', 's2']);
    const hasElected = (name: string) => stage.ensemble.server(name).view().ensemble?.leader !== undefined;
    await stage.world.runUntil(() => hasElected('s1') || hasElected('s2'));
    // The last vote arrives, but not the learner.
    stage.cut((from) => from === (hasElected('s1') ? 's2' : 's1'));
    expect(await stage.healAfter(ms)).toBeLessThan(HEALING_MS_MAX);
  });
});

describe('election connections', () => {
  it.each([
    ['an idle ensemble', ['s1', 's2', 's3', 's4', 's5', 's6']],
    ['servers without a quorum', ['s1', 's4', 's6']],
  ])('of %s stay, and nothing is logged', async (_, names) => {
    const stage = new Stage({ voters: 5, observers: 1 }).start(names);
    await stage.world.runFor(10_000);
    const before = [stage.streams.size, stage.log.length];
    await stage.world.runFor(120_000);
    expect([stage.streams.size, stage.log.length]).toEqual(before);
  });

  it('are reported once for each server, however long the partition lasts', async () => {
    const stage = new Stage().start();
    await stage.ensemble.settle();
    stage.cut();
    await stage.world.runFor(120_000);
    expect(stage.log.filter((line) => line.startsWith("s2: server 1 can't be reached"))).toHaveLength(1);
    await stage.healAfter(0);
    // Both may follow the third before they have reached each other.
    await stage.world.runFor(120_000);
    expect(stage.log.filter((line) => line === 's2: server 1 can be reached again')).toHaveLength(1);
  });

  it('come about on a network where SASL takes longer than the limit for silence', async () => {
    const stage = new Stage({ network: { delayMs: [500, 600] } }).start(['s1', 's2'], WITH_SASL);
    await stage.ensemble.settle();
    expect(stage.world.nowMs).toBeLessThan(30_000);
  });
});
