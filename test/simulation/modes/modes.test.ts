/**
 * Recipes on an ensemble with read-only mode, while servers die and are cut off. Half of the seeds have local sessions.
 *
 * - M1 a lock has at most one holder, and none that uses a read-only server.
 * - M2 each ephemeral belongs to a global session, on every server.
 * - M3 an acknowledged write stays, and a write that was rejected as read-only has no effect.
 * - M4 recipes report no error. After the faults all calls end, and nothing is left behind.
 */
import { expect, it } from 'vitest';
import { type CuratorFramework, hasCode, isRetryable } from 'zookeeper-client-ts';
import { InterProcessMutex, InterProcessSemaphoreMutex, LeaderLatch, type Ownership } from 'zookeeper-recipes-ts';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { type Marks, runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { codesOf, LOCAL, Stage, UPGRADING, WITH_READ_ONLY } from './modes.fixture.ts';

async function run(seed: number): Promise<Marks> {
  const random = new SeededRandom(seed, 'modes');
  const below = (max: number) => Math.floor(random.next() * max);
  const stage = await Stage.start({ seed, program: WITH_READ_ONLY, zooCfg: seed % 2 === 0 ? [LOCAL, UPGRADING] : [] });
  const { world, ensemble } = stage;
  const marks = new Map<string, number>();
  const mark = (what: string) => marks.set(what, (marks.get(what) ?? 0) + 1);
  const violations: unknown[] = [];
  const writes = new Map<string, string | undefined>();
  const holders = new Map<string, { held: Ownership; client: CuratorFramework }>();
  const pause = (msMax: number) => new Promise<void>((resolve) => stage.clients.clock.after(below(msMax), resolve));
  let isWorking = true;
  let loops = 0;

  function repeat(step: () => Promise<void>): void {
    loops++;
    void stage.clients.act(async () => {
      while (isWorking) {
        await pause(3000);
        await step().catch((error: unknown) => isRetryable(error) || violations.push(error));
      }
      loops--;
    });
  }

  async function hold(client: CuratorFramework, lock: string, held: Ownership): Promise<void> {
    if (holders.get(lock)?.held.isHeld()) violations.push(`M1: ${lock} has two holders`);
    holders.set(lock, { held, client });
    await pause(6000);
    if (hasCode(held.signal.reason, 'OWNERSHIP_LOST') && client.state === 'READ_ONLY') mark('released while read-only');
    await held.release();
  }

  function check(): void {
    for (const [lock, { held, client }] of holders)
      if (client.state === 'READ_ONLY' && held.isHeld()) violations.push(`M1: ${lock} is held read-only`);
    for (const { tree, sessions } of stage.running.map((name) => ensemble.server(name).database))
      for (const id of tree.sessionsWithEphemerals()) if (!sessions.has(id)) violations.push('M2: an orphan');
    if (violations.length > 0) throw violations[0];
  }

  const until = (condition: () => boolean) =>
    stage.until(() => {
      check();
      return condition();
    });
  function runFor(ms: number): Promise<void> {
    const end = world.nowMs + ms;
    world.at(end, () => undefined);
    return until(() => world.nowMs >= end);
  }

  const latches: LeaderLatch[] = [];
  for (const servers of ['s1', 's2', 's1,s2,s3']) {
    const client = await stage.connect(servers, 6000 + below(4000));
    client.on('error', (error) => violations.push(error));
    client.on('state', mark);
    repeat(async () => hold(client, 'mutex', await new InterProcessMutex(client, '/mutex').acquire()));
    repeat(async () => hold(client, 'lease', await new InterProcessSemaphoreMutex(client, '/lease').acquire()));
    const latch = new LeaderLatch(client, '/latch');
    latches.push(latch);
    await stage.run(async () => latch.start());
    // The session of this client is never upgraded.
    const writer = await stage.connect(servers);
    repeat(async () => {
      const path = `/write-${writes.size}`;
      writes.set(path, undefined);
      writes.set(path, (await codesOf([writer.create(path)]))[0]);
    });
  }

  for (let round = 0; round < 4; round++) {
    await runFor(below(8000));
    for (let count = 1 + below(3); count > 0; count--) {
      const name = `s${1 + below(3)}`;
      if (below(3) === 0) stage.restart(name);
      if (below(2) === 0) stage.kill(name);
      else stage.isolate(name);
    }
    await runFor(below(14_000));
    world.network.heal();
    stage.restart(...ensemble.names.filter((name) => !stage.running.includes(name)));
  }
  await stage.untilQuorum();
  isWorking = false;
  await until(() => loops === 0 && latches.filter((latch) => latch.hasLeadership).length === 1);
  await stage.run(() => Promise.all(latches.map((latch) => latch.close())));
  await until(() => ensemble.names.every((name) => ensemble.server(name).database.tree.ephemeralCount === 0));
  const { tree } = ensemble.server(ensemble.leader).database;
  for (const [path, code] of writes) {
    mark(`write ${code}`);
    if (code === 'OK' || code === 'NOT_READ_ONLY')
      expect(tree.find(path) !== undefined, `M3: ${path}`).toBe(code === 'OK');
  }
  if (stage.log.some((line) => line.includes('is global now'))) mark('upgraded');
  return marks;
}

it('recipes keep their promises with read-only mode and local sessions', seeded(), async () => {
  const covers = ['READ_ONLY', 'LOST', 'write OK', 'write NOT_READ_ONLY', 'upgraded'];
  await runSeeds({
    name: 'recipes keep their promises',
    file: 'test/simulation/modes/modes.test.ts',
    covers,
    run,
    seeds: 10,
  });
});
