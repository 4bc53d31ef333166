/** Servers that are cut off stop confirming sessions in time. `SIM_SEEDS=1000` runs the long version, and prints the counts. */
import { describe, expect, it } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { CreateMode } from 'zookeeper-protocol-ts';
import type { ServerProgram } from '../../../simulator/src/machine/start-server.ts';
import { isLeaseForced, type Life, runLives } from '../../support/simulator/policies.fixture.ts';
import { QUORUM_PORT, QuorumWire } from '../../support/simulator/quorum-wire.ts';
import { seeded } from '../../support/simulator/seeds.fixture.ts';
import { World } from '../../support/simulator/world.ts';
import { CUTS, LeaseRun, type LeaseRunOptions, LIMITS, STALE_READ, TWO_HOLDERS } from './lease.fixture.ts';
import { likeApache, likeApacheInAllRoles, MixedEnsemble } from './versions.fixture.ts';

const VIOLATIONS = [TWO_HOLDERS, STALE_READ];
const TICK_MS = 500;

interface LeaseProfile extends LeaseRunOptions {
  readonly seeds: number;
  readonly covers: readonly string[];
  readonly forbids: readonly string[];
}

function profile(name: string, { seeds, covers, forbids, ...options }: LeaseProfile): void {
  const run = async (life: Life) => {
    const marks = await new LeaseRun(life, options).run();
    const violations = forbids.filter((mark) => marks.has(mark));
    if (violations.length > 0) throw new Error(`${violations} in a run with: ${[...marks.keys()].join('; ')}`);
    return marks;
  };
  it(name, seeded(seeds), () => runLives({ name, file: 'test/simulation/ensemble/lease.test.ts', seeds, covers, run }));
}

// Guards against ZOOKEEPER-1675, 2136: a replaced leader answers sync.
describe('leases', () => {
  profile('allow no second holder and no stale read after sync', {
    seeds: 50,
    forbids: VIOLATIONS,
    covers: [
      ...[...CUTS, 'healed', 'handed over', 'read after sync', 'policy lease', 'aborted with a cause'],
      ...(isLeaseForced ? [] : ['policy standard', 'policy session']),
      ...['leader', 'follower', 'observer'].map((role) => `held through the ${role}`),
    ],
  });

  profile('of a replaced leader are waited for', {
    seeds: 15,
    home: 'leader',
    cuts: ["the holder's server, while the others restart"],
    forbids: VIOLATIONS,
    covers: ['handed over'],
  });

  profile('outlast a change of the limits for the timeout', {
    seeds: 15,
    changesLimits: true,
    // Only a new leader takes the timeout from the log.
    cuts: ["the holder's server, while the others restart"],
    forbids: VIOLATIONS,
    covers: [...LIMITS, 'handed over'],
  });

  profile('reach an observer behind a follower', {
    seeds: 25,
    hasObserverMaster: true,
    home: 's4',
    forbids: [...VIOLATIONS, 'behind the leader'],
    covers: ['handed over', 'read after sync', 'cut off with its follower'],
  });

  profile("are replaced by a longer wait for Apache's follower", {
    seeds: 15,
    programOf: (name) => (name === 's1' ? likeApache : undefined),
    home: 's1',
    cuts: CUTS.slice(0, 3),
    forbids: VIOLATIONS,
    covers: ['handed over'],
  });

  profile("are replaced by a longer wait for an observer behind Apache's follower", {
    seeds: 15,
    programOf: (name) => (name === 's4' ? undefined : likeApache),
    hasObserverMaster: true,
    home: 's4',
    cuts: CUTS.slice(0, 3),
    forbids: VIOLATIONS,
    covers: ['handed over', 'cut off with its follower'],
  });

  profile('disconnect no client without a fault', {
    seeds: 10,
    cuts: [],
    forbids: [...VIOLATIONS, 'disconnected'],
    covers: ['connected'],
  });

  it('end in a hand-over when a bare majority elects, and one voter has missed the vote of another', async () => {
    expect((await new LeaseRun({ seed: 305 }).run()).has('handed over')).toBe(true);
  });

  it('cost an idle ensemble no packets', async () => {
    const packetsOf = async (program?: ServerProgram) => {
      const { world, packets } = await started(program);
      await world.runFor(TICK_MS / 4);
      packets.length = 0;
      await world.runFor(20 * TICK_MS);
      return packets.length;
    };
    expect([await packetsOf(), await packetsOf(likeApacheInAllRoles)]).toEqual([160, 160]);
  });

  it('let a follower answer right after an election, and after a short cut on the same connection', async () => {
    // With the usual limit, the follower would leave its silent leader.
    const { world, connect } = await started(undefined, TICK_MS, ['syncLimit=6']);
    const start = world.nowMs;
    const { process, client } = await connect('s1');
    expect(world.nowMs - start).toBeLessThan(TICK_MS / 5);
    world.network.partition(['s1'], ['s2', 's3']);
    await world.runFor(2 * TICK_MS);
    const healedAt = world.nowMs + TICK_MS;
    world.at(healedAt, () => world.network.heal());
    await world.perform(process, () => client.exists('/'));
    expect(world.nowMs).toBeGreaterThan(healedAt);
  });

  it('let a follower answer whose round trip to the leader is longer than a lease', async () => {
    const { world, connect } = await started();
    const { process, client } = await connect('s1');
    world.network.shape('s3', 's1', { delayMs: [3 * TICK_MS, 3 * TICK_MS] });
    await world.runFor(20 * TICK_MS);
    expect(await world.perform(process, () => client.exists('/'))).toBeDefined();
  });

  it.each([
    { dies: 'alone', latestMs: 4000 + 1.5 * TICK_MS + 20 },
    { dies: 'with its follower', latestMs: 1.11 * (4000 + 2 * TICK_MS) + TICK_MS / 2 + 20 },
  ])('free the ephemerals of a client that dies $dies in time', async ({ dies, latestMs }) => {
    const { world, ensemble, connect } = await started();
    const { process, client } = await connect('s1', 4000);
    await world.perform(process, () => client.create('/mine', { mode: CreateMode.EPHEMERAL }));
    world.kill(process);
    if (dies !== 'alone') ensemble.kill('s1');
    await world.runUntil(() => ensemble.server('s3').database.tree.ephemeralCount === 0, { withinMs: latestMs });
  });
});

describe('sync', () => {
  it('fails on a replaced leader', async () => {
    const { world, ensemble, connect } = await started(undefined, 5000);
    const reader = await connect('s3');
    // The followers restart and elect another leader, well within the lease of the old one.
    world.network.partition(['s3'], ['s1', 's2']);
    for (const name of ['s1', 's2']) ensemble.start(name);
    await ensemble.settle();
    const writer = await connect('s1');
    await world.perform(writer.process, () => writer.client.create('/new'));
    const read = async () => {
      await reader.client.sync('/');
      return (await reader.client.exists('/new')) ? 'fresh' : 'stale';
    };
    expect(await world.perform(reader.process, () => read().catch((error) => error.code))).toBe('CONNECTION_LOSS');
  });

  it('shares two rounds of pings among a hundred calls, and writes nothing', async () => {
    const { world, packets, connect } = await started();
    const { process, client } = await connect('s3');
    await world.runFor(20);
    packets.length = 0;
    await world.perform(process, () => Promise.all(Array.from({ length: 100 }, () => client.sync('/'))));
    expect(new Set(packets)).toEqual(new Set(['PING']));
    expect(packets.length).toBeLessThanOrEqual(8);
  });
});

/** Three servers, of which s3 leads. */
async function started(program?: ServerProgram, tickMs = TICK_MS, zooCfg: string[] = []) {
  const packets: string[] = [];
  const wire = new QuorumWire();
  const world = new World({
    seed: 1,
    network: { chop: 'whole' },
    observe: (seen) => {
      if (seen.kind === 'written' && seen.port === QUORUM_PORT)
        for (const { name } of wire.packets(seen)) packets.push(name);
    },
  });
  const ensemble = new MixedEnsemble(world, { tickMs });
  ensemble.start('s3', { program, zooCfg });
  await world.runFor(50);
  for (const name of ['s2', 's1']) ensemble.start(name, { program, zooCfg });
  await ensemble.settle();
  expect(ensemble.leader).toBe('s3');
  const connect = async (server: string, sessionTimeoutMs = 10_000) => {
    const process = world.spawn(`client-of-${server}`, { usesPromises: true });
    const options = { connectString: `${server}:2181`, sessionTimeoutMs, ports: process.clientPorts };
    const client = await world.perform(process, () => new ZooKeeper(options));
    await world.perform(process, () => client.exists('/'));
    return { process, client };
  };
  return { world, ensemble, packets, connect };
}
