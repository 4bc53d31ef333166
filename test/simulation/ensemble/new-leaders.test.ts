/** How an ensemble gets its leader when all servers start together, and when the leader stops in order. */
import { describe, expect, it } from 'vitest';
import { CuratorFramework, hasCode, RetryForever, ZooKeeper } from 'zookeeper-client-ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { World } from '../../support/simulator/world.ts';
import { likeApache, MixedEnsemble } from './versions.fixture.ts';

class Stage {
  log = '';
  readonly world: World;
  readonly ensemble: MixedEnsemble;

  constructor({ seed = 1, voters = 3, observers = 0, delayMs = 2 } = {}) {
    this.world = new World({
      seed,
      network: { chop: 'whole', delayMs: [0.1, delayMs] },
      observe: (seen) => {
        if (seen.kind === 'log') this.log += `${seen.process}: ${seen.line}\n`;
      },
    });
    this.ensemble = new MixedEnsemble(this.world, { voters, observers, tickMs: 2000 });
  }

  async start(programOf = (_name: string) => undefined): Promise<this> {
    for (const name of this.ensemble.names) this.ensemble.start(name, { program: programOf(name) });
    await this.ensemble.settle();
    await this.world.runFor(3000);
    return this;
  }

  /** Ends the leader while a client of each server writes. @returns the longest time without an acknowledged write */
  async pauseOfWrites(end: (leader: string) => void): Promise<number> {
    const { world, ensemble } = this;
    const writtenAt: number[] = [];
    for (const [i, name] of ensemble.names.entries()) {
      const process = world.spawn(`client of ${name}`, { usesPromises: true });
      const connectString = ensemble.names.map((each) => `${each}:2181`).join();
      process.clock.soon(async () => {
        const client = CuratorFramework.builder()
          .connectString(connectString)
          .retryPolicy(new RetryForever(1))
          .ports(process.clientPorts)
          .build();
        client.start();
        for (;;) {
          try {
            await client.setData().forPath('/', `${i}`);
            writtenAt.push(world.nowMs);
          } catch (error) {
            // The end of the leader may leave the outcome of a write unknown.
            if (!hasCode(error, 'CONNECTION_LOSS')) throw error;
          }
        }
      });
    }
    await world.runFor(100);
    writtenAt.splice(0, writtenAt.length - 1);
    this.log = '';
    end(ensemble.leader);
    await world.runUntil(() => writtenAt.length > 60);
    await ensemble.settle();
    return Math.max(...writtenAt.slice(1).map((at, i) => at - writtenAt[i]));
  }
}

describe('servers that start together', () => {
  async function spanOfStart(seed: number): Promise<number> {
    const random = new SeededRandom(seed, 'starts');
    const { world, ensemble } = new Stage({ seed, voters: 5, delayMs: [2, 20][seed % 2] });
    for (const name of ensemble.names) world.at(random.next() * [10, 40, 250][seed % 3], () => ensemble.start(name));
    await world.runUntil(() => ensemble.leader !== undefined);
    const ledAt = world.nowMs;
    await world.runFor(250);
    await ensemble.settle();
    return world.nowMs - ledAt;
  }

  it('all serve within a second of their leader, in 200 starts of five', { tags: ['long'] }, async () => {
    for (let seed = 1; seed <= 200; seed++) expect.soft(await spanOfStart(seed), `seed ${seed}`).toBeLessThan(1000);
  });
});

describe('a leader that stops', () => {
  it.each([
    { voters: 3, observers: 0 },
    { voters: 5, observers: 1 },
  ])('hands over, which interrupts writes for less time than its crash: %o', async (size) => {
    // One run differs from the next by more than the two ways do.
    const pauses = { afterStop: 0, afterCrash: 0 };
    let handOvers = 0;
    for (let seed = 1; seed <= 6; seed++) {
      const [stopped, crashed] = [
        await new Stage({ ...size, seed }).start(),
        await new Stage({ ...size, seed }).start(),
      ];
      pauses.afterStop += await stopped.pauseOfWrites((leader) => stopped.ensemble.stop(leader));
      pauses.afterCrash += await crashed.pauseOfWrites((leader) => crashed.ensemble.kill(leader));
      // An acknowledgement that meets the closed socket causes a reset, which can overtake the hand-over.
      if (stopped.log.includes('quorum port ended: ECONNRESET')) continue;
      handOvers++;
      expect(stopped.log.match(/this server has no leader: the leader hands over/g)).toHaveLength(
        size.voters + size.observers - 1,
      );
      expect(stopped.log).not.toMatch(/asks for an election|ended: this server has no leader/);
    }
    expect(handOvers).toBeGreaterThan(0);
    expect(pauses.afterStop).toBeLessThan(pauses.afterCrash);
  });

  it('keeps a client that comes to a follower before the hand-over does', async () => {
    const stage = await new Stage().start();
    const { world, ensemble } = stage;
    world.network.shape('s3', 's1', { delayMs: [50, 50] });
    stage.log = '';
    ensemble.stop('s3');
    const process = world.spawn('client', { usesPromises: true });
    await world.perform(process, () =>
      new ZooKeeper({ connectString: 's1:2181', ports: process.clientPorts }).setData('/', 'x'),
    );
    expect(stage.log).toContain('s1: this server has no leader: the leader hands over');
    expect(stage.log).not.toMatch(/s1: connection of .* ended/);
  });

  it("leaves it to an election if a follower is Apache's", async () => {
    const stage = await new Stage().start((name) => (name === 's1' ? likeApache : undefined));
    expect(await stage.pauseOfWrites((leader) => stage.ensemble.stop(leader))).toBeLessThan(500);
    expect(stage.log).not.toContain('hands over');
  });

  it.each(['kill', 'freeze'])('is replaced within two seconds, also after a %s of its successor', async (fault) => {
    const { world, ensemble } = await new Stage({ voters: 5 }).start();
    expect(ensemble.leader).toBe('s5');
    ensemble.stop('s5');
    if (fault === 'kill') ensemble.kill('s4');
    else world.freeze(world.running('s4'));
    await world.runFor(2000);
    expect(['s1', 's2', 's3'].map((name) => ensemble.server(name).view().mode)).toEqual([
      'follower',
      'follower',
      'leader',
    ]);
  });
});
