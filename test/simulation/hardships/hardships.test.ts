/** Slow and hung disks, slow machines and wrong trees: a healthy quorum writes again in bounded time, and keeps its tree. */
import { describe, expect, it } from 'vitest';
import { whyNotReady } from '../../../server/src/admin/readiness.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { SYNC_LIMIT } from '../ensemble/versions.fixture.ts';
import { withoutId } from '../ensemble/volumes.fixture.ts';
import { Hardship } from './hardships.fixture.ts';

const SEEDS = 20;
/** For an election on healthy machines, the client's return and two of its writes. */
const FAILOVER_TICKS = 6;
const VICTIMS = ['the leader', 'a follower'] as const;

const victimOf = (run: Hardship) =>
  run.choose(VICTIMS) === 'the leader' ? run.leader : run.pick(run.without(run.leader));

async function hungDisk(run: Hardship) {
  const { site } = run;
  // While nobody writes, a member with a hung disk can win an election.
  const isElected = run.choose(['in office', 'in office', 'before an election']) === 'before an election';
  const victim = isElected ? site.listed.at(-1) : victimOf(run);
  run.slowDisk(victim, 30);
  if (isElected) for (const name of run.without(victim)) site.start(name);
  run.keepWriting();
  await site.ticks(SYNC_LIMIT + 3);
  await run.requireWrite(FAILOVER_TICKS);
  if (site.serving.includes(victim)) throw new Error(`${victim} keeps its role with a hung disk`);
  expect(whyNotReady(site.server(victim).view())).toContain('the disk hangs');
  expect(site.log).toContainEqual(expect.stringContaining(`${victim}: the disk is slow, or hangs`));
  run.slowDisk(victim);
  await run.requireTree(site.listed);
}

async function slowDisks(
  run: Hardship,
  end: (leader: string, syncTicks: number) => Promise<void>,
  names = run.site.listed,
) {
  const { site } = run;
  run.keepWriting();
  await run.requireWrite(FAILOVER_TICKS);
  const syncTicks = run.between(0.6, 2.2);
  for (const name of names) run.slowDisk(name, syncTicks);
  await site.ticks(run.between(6, 20));
  await end(run.leader, syncTicks);
  for (const name of names) run.slowDisk(name);
  await run.requireTree(site.listed);
}

const pauseOnSlowDisks = (run: Hardship) =>
  slowDisks(run, async (leader, syncTicks) => {
    run.stall(leader, run.between(2, 3.5));
    // Two writes, of which one may begin a log file.
    await run.requireWrite(5 + 8 * syncTicks);
    expect(run.reigns, 'leaders').toBe(1);
  });

const ENDS = ['a crash', 'a hand-over'] as const;
const SLOW = ['all are slow', 'some are slow'] as const;
function electionOnSlowDisks(run: Hardship) {
  const isAll = run.choose(SLOW) === 'all are slow';
  const end = async (leader: string, syncTicks: number) => {
    if (run.choose(ENDS) === 'a crash') run.site.stop(leader);
    else run.close(leader);
    // Four epochs of three operations each, the logs before and in between, a new session and two writes.
    await run.requireWrite(FAILOVER_TICKS + 30 * syncTicks);
    expect(run.reigns, 'leaders').toBe(2);
    run.site.start(leader);
  };
  return slowDisks(
    run,
    end,
    run.site.listed.filter(() => isAll || run.pick([true, false])),
  );
}

const STARVED = ['whoever leads', 'any member'] as const;
async function slowMachines(run: Hardship) {
  const { site } = run;
  const isLeader = run.choose(STARVED) === 'whoever leads';
  run.keepWriting();
  await run.requireWrite(FAILOVER_TICKS);
  for (let round = 0; round < 10; round++) {
    for (const name of site.listed)
      if (name === run.leader || (!isLeader && run.pick([true, false]))) run.stall(name, run.between(2.2, 3.5));
    await site.ticks(run.between(3.5, 5));
    await run.requireWrite(FAILOVER_TICKS + SYNC_LIMIT);
  }
  // It takes two stalls to tell a starved machine from an accident.
  if (run.reigns > 4) throw new Error('election after election');
  await run.requireTree(site.listed);
}

async function damagedTree(run: Hardship) {
  const { site } = run;
  await site.write(run.leader);
  const victim = victimOf(run);
  const { tree } = site.server(victim).database;
  tree.setData(tree.find(site.written[0]), Buffer.from('wrong'), 0, 0n, 0);
  if (run.choose(['while it serves', 'before an election']) === 'before an election')
    for (const name of run.without(victim)) site.start(name);
  run.keepWriting();
  await site.ticks(3);
  await run.requireWrite(FAILOVER_TICKS);
  await run.requireTree(site.listed);
}

const ALONE = ['standalone', 'as an ensemble of one'] as const;
/** Apache's server and our earlier ones leave the id as it is. */
const IDS = ['with a new id', 'with the old id', 'without an id'] as const;
async function otherHistory(run: Hardship) {
  const { site } = run;
  await site.write(run.leader, 2);
  const victim = victimOf(run);
  const [others, alone, id] = [run.without(victim), run.choose(ALONE), run.choose(IDS)];
  const oldId = site.volume(victim).get('ensemble-id');
  site.start(victim, undefined, { alone });
  await site.ticks(3);
  await site.write(others[0], run.pick([1, 4]));
  if (run.pick([true, false])) for (const name of others) site.start(name);
  await site.use(victim, (client) =>
    Promise.all(Array.from({ length: run.pick([1, 4, 30]) }, (_, n) => client.create(`/wrong-${n}`))),
  );
  for (const name of site.listed) site.stop(name);
  const volume = id === 'with a new id' ? site.volume(victim) : withoutId(site.volume(victim));
  site.start(victim, id === 'with the old id' ? new Map([...volume, ['ensemble-id', oldId]]) : volume);
  // An epoch that it began alone looks genuine to one follower. Only its id, or a quorum that is there, can tell.
  const needsQuorum = alone === 'as an ensemble of one' && id !== 'with a new id';
  for (const name of others) {
    await site.ticks(run.pick(needsQuorum ? [0, 0.1] : [0, 0.1, 2, 12]));
    site.start(name);
  }
  run.keepWriting(others);
  await run.requireWrite(FAILOVER_TICKS + 2);
  await run.requireTree(id === 'with a new id' ? others : site.listed);
}

describe.each([
  { name: 'a hung disk', story: hungDisk, covers: [...VICTIMS, 'before an election'] },
  { name: 'a pause on slow disks', story: pauseOnSlowDisks, covers: [] },
  { name: 'an election on slow disks', story: electionOnSlowDisks, covers: [...ENDS, ...SLOW] },
  { name: 'slow machines', story: slowMachines, covers: STARVED },
  { name: 'a damaged tree', story: damagedTree, covers: [...VICTIMS, 'before an election'] },
  { name: 'another history', story: otherHistory, covers: [...VICTIMS, ...ALONE, ...IDS] },
])('a healthy quorum', ({ name, story, covers }) => {
  async function live(seed: number) {
    const run = new Hardship(seed);
    await run.site.install();
    await story(run);
    return run.marks;
  }

  it(`outlasts ${name}`, seeded(SEEDS), () =>
    runSeeds({ name, file: 'test/simulation/hardships/hardships.test.ts', seeds: SEEDS, covers, run: live }),
  );
});

it('one slow sync long ago does not delay the failover of an idle ensemble', async () => {
  const run = new Hardship(1);
  const site = await run.site.install();
  await site.write(run.leader);
  // The end of that session is the last write.
  for (const name of site.listed) run.slowDisk(name, 1);
  await site.ticks(30);
  for (const name of site.listed) run.slowDisk(name);
  run.stall(run.leader, 20);
  await site.ticks(3.5);
  expect(run.reigns).toBe(2);
});
