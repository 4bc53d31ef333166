/** Large writes wait while something on their way is slow. Wherever they enter, what is under way stays small. */
// @module-tag long
import { describe, expect, it } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { World } from '../../support/simulator/world.ts';
import { MixedEnsemble } from './versions.fixture.ts';

const WINDOW_BYTES = 100_000;
const VALUE = Buffer.alloc(50_000);
const WRITES = 40;

const ENTRANCES = ['leader', 'follower', 'observer'] as const;
const CASES = ENTRANCES.flatMap((entrance) => [1, WRITES].map((clients) => ({ entrance, clients })));

describe('writes that wait for a quorum', () => {
  it.each(CASES)('are limited in bytes, from $clients clients of the $entrance', async ({ entrance, clients }) => {
    const world = new World({ seed: 1, network: { chop: 'whole' } });
    const ensemble = new MixedEnsemble(world, { observers: 1, tickMs: 2000 });
    for (const name of ensemble.names) ensemble.start(name, { zooCfg: [`logQueuedBytesMax=${WINDOW_BYTES}`] });
    await ensemble.settle();
    const withRole = (role: string) => ensemble.names.filter((name) => ensemble.server(name).view().mode === role);
    const [leader = '', home] = [ensemble.leader, withRole(entrance)[0]];
    const program = world.spawn('client', { usesPromises: true });
    const open = () =>
      new ZooKeeper({ connectString: `${home}:2181`, sessionTimeoutMs: 30_000, ports: program.clientPorts });
    const [reader, ...writers] = await world.perform(program, async () => {
      const all = Array.from({ length: 1 + clients }, open);
      await Promise.all(all.map((client) => client.exists('/')));
      return all;
    });
    const { counters } = ensemble.server(leader).metrics;
    const before = counters.proposal_count;

    // The followers' disks stall, so they answer pings and acknowledge nothing.
    for (const name of withRole('follower')) world.disk(name, 'version-2').shape({ syncMs: [3000, 3000] });
    const writes = program.act(() =>
      Promise.all(Array.from({ length: WRITES }, (_, i) => writers[i % clients].create(`/n${i}`, { data: VALUE }))),
    );
    await world.runFor(1000);
    expect(counters.proposal_count - before).toBeLessThanOrEqual(WINDOW_BYTES / VALUE.length + 1);
    expect(await world.perform(program, () => reader.exists('/n0'), { withinMs: 500 })).toBeFalsy();

    for (const name of withRole('follower')) world.disk(name, 'version-2').shape();
    expect(await world.perform(program, () => writes)).toHaveLength(WRITES);
    expect(ensemble.leader).toBe(leader);
  });
});
