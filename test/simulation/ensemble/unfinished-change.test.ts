/** Elections after an outage in which only some servers have logged a change of the members. */
import { describe, expect, it } from 'vitest';
import { lines, SETTLE_MS, Stage } from './reconfig.fixture.ts';

/** A vote on hearsay lasts so long after the last word of an old voter that has the change. */
const DOUBT_MS = 3000;

/** The old leader and the servers `ahead` have logged the change. Then all lose power. */
async function afterOutage(voters: number[], next: number[], ...ahead: number[]): Promise<Stage> {
  const spares = next.filter((id) => !voters.includes(id));
  const stage = await new Stage(['initLimit=100']).begin(voters, spares);
  const leader = Math.max(...voters);
  const others = [...voters, ...spares].filter((id) => id !== leader);
  await stage.at(leader, async (client) => {
    await client.create('/acknowledged');
    await stage.pause(50);
    for (const id of others) stage.world.network.block(`s${id}`, `s${leader}`);
    for (const id of others) if (!ahead.includes(id)) stage.world.network.block(`s${leader}`, `s${id}`);
    void client.reconfig({ newMembers: lines(...next) }).catch(() => undefined);
    await stage.pause(50);
  });
  stage.stop(leader, ...others);
  stage.world.network.heal();
  return stage;
}
const kill = (stage: Stage, id: number) => stage.world.kill(stage.world.running(`s${id}`) ?? expect.unreachable());
const leaderOf = (stage: Stage, ...ids: number[]) => ids.find((id) => stage.mode(id) === 'leader');

describe('server 1 has only heard of a change', () => {
  it('and takes back its vote for the new voter, whom the others do not know', async () => {
    const stage = await afterOutage([1, 2, 3], [3, 4, 5], 4);
    await stage.start(1, 3);
    kill(stage, 3);
    await stage.start(4);
    await stage.start(2, 5);
    await stage.world.runFor(DOUBT_MS);
    expect(leaderOf(stage, 1, 2, 4, 5)).toBeDefined();
  });

  it('and takes back the vote that it has copied from a voter who is gone', async () => {
    const stage = await afterOutage([1, 2, 3, 4, 5], [1, 2, 3, 4, 6], 6);
    await stage.start(1, 5, 6);
    kill(stage, 5);
    await stage.start(2, 3);
    await stage.world.runFor(DOUBT_MS);
    expect(leaderOf(stage, 1, 2, 3, 6)).toBeDefined();
  });

  // It would fail if server 1 passed the list on.
  it('and does not lead the others to a candidate that hangs', async () => {
    const stage = await afterOutage([1, 2, 3, 4, 5], [1, 2, 3, 4, 6], 6);
    await stage.start(1, 5, 6);
    kill(stage, 5);
    stage.world.freeze(stage.world.running('s6') ?? expect.unreachable());
    await stage.start(2, 3, 4);
    expect(leaderOf(stage, 1, 2, 3, 4)).toBe(4);
  });

  // It would fail if server 1 forgot the list after a time.
  it('and still elects the new voter long after its link to the old leader has broken', async () => {
    const stage = await afterOutage([1, 2, 3], [1, 4, 5], 4);
    await stage.start(1, 3);
    stage.world.network.partition(['s1'], ['s3']);
    await stage.world.runFor(30_000);
    await stage.start(4);
    stage.world.network.partition(['s1'], ['s2']);
    stage.world.at(stage.world.nowMs + 1500, () => {
      stage.world.network.unblock('s1', 's2');
      stage.world.network.unblock('s2', 's1');
    });
    await stage.start(2);
    await stage.world.runFor(SETTLE_MS);
    expect(leaderOf(stage, 1, 2, 3, 4)).toBe(4);
  });
});

describe('the on-call page ends a stall', () => {
  // The old leader 3 stays down. Server 2 has neither logged the change nor heard of it.
  it.each<[string, (stage: Stage) => unknown]>([
    ['its repair', (stage) => stage.world.network.heal()],
    ['the start of the missing old voter', (stage) => stage.start(3)],
  ])('that comes from a broken link by %s', async (_, remedy) => {
    const stage = await afterOutage([1, 2, 3], [3, 4, 5], 1, 4);
    stage.world.network.partition(['s1'], ['s4']);
    await stage.start(1, 2, 4, 5);
    await stage.world.runFor(30_000);
    expect(leaderOf(stage, 1, 2, 4, 5)).toBeUndefined();
    expect(stage.log.match(/^s4: (the members are now|a change needs a quorum)/gm)?.at(-1)).toContain('a change needs');
    await remedy(stage);
    await stage.world.runFor(3 * SETTLE_MS);
    expect(await stage.at(2, (client) => client.exists('/acknowledged'))).toBeDefined();
  });
});
