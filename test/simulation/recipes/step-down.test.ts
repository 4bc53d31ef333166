/** Every election, and every way to step down: the next leader begins when the work has ended. */
import { describe, expect, it } from 'vitest';
import { LeaderLatch, LeaderSelector, lead } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const PATH = '/leader';
const untilSignal = ({ signal }) => new Promise((resolve) => signal.addEventListener('abort', resolve));

function latchWith(client, event, work) {
  const latch = new LeaderLatch(client, PATH);
  latch.on(event, work);
  return latch.start();
}

const ELECTIONS = {
  lead: (client, work) => lead(client, PATH, work),
  selector: (client, work) =>
    new LeaderSelector(client, PATH, { takeLeadership: (_, leadership) => work(leadership) }).autoRequeue().start(),
  latch: (client, work) => latchWith(client, 'leader', work),
};

const WAYS = {
  release: (leadership) => leadership.release(),
  'await using': (leadership) => leadership[Symbol.asyncDispose](),
  close: (_, election) => election.close(),
  pause: (_, election) => election.pause(),
};

async function setUp() {
  const run = await connected();
  const { clock } = run.other;
  const zero = clock.now();
  const steps: string[] = [];
  const note = (what) => void steps.push(`${what} ${Math.floor((clock.now() - zero) / 1000)}`);
  const sleep = (ms) => new Promise<void>((resolve) => clock.after(ms, resolve));
  const addSuccessor = async () => {
    await run.runFor(50);
    lead(run.other, PATH, () => note('successor'));
    await run.runFor(1_000);
  };
  return { run, steps, note, sleep, addSuccessor };
}

describe.each(Object.entries(ELECTIONS))('%s', (name, start) => {
  const ways = Object.entries(WAYS).filter(([way]) => way !== 'pause' || name === 'latch');

  it.each(ways)('%s waits for the work, and so does the successor', async (_, stepDown) => {
    const { run, steps, note, sleep, addSuccessor } = await setUp();
    let held: unknown;
    const election = start(run.client, async (leadership) => {
      held = leadership;
      await untilSignal(leadership).then(() => sleep(2_000));
      note('work');
    });
    await addSuccessor();
    const znode = held.path;
    await run.perform(() => stepDown(held, election).then(() => note(run.textAt(znode) === undefined && 'resolved')));
    await run.runFor(100);
    expect([steps[0], ...steps.slice(1).toSorted()]).toEqual(['work 3', 'resolved 3', 'successor 3']);
  });

  it.each(ways)('%s resolves at once inside the work, and the successor waits for the rest', async (_, stepDown) => {
    const { run, steps, note, sleep, addSuccessor } = await setUp();
    const election = start(run.client, async (leadership) => {
      await sleep(2_000);
      await stepDown(leadership, election);
      note(leadership.signal.aborted && 'resolved');
      await sleep(3_000);
      note('work');
    });
    await addSuccessor();
    await run.runFor(5_000);
    expect(steps).toEqual(['resolved 2', 'work 5', 'successor 5']);
  });

  it('ends the wait of a release for which the work waits in another async context', async () => {
    const { run, steps, note, addSuccessor } = await setUp();
    const released = Promise.withResolvers<void>();
    let held: unknown;
    start(run.client, (leadership) => {
      held = leadership;
      return released.promise.then(() => note('work'));
    });
    await addSuccessor();
    await run.perform(() => held.release().then(released.resolve));
    await run.runFor(100);
    expect(steps).toEqual(['work 5', 'successor 5']);
  });

  it('hands over when the work throws', async () => {
    const { run, steps, sleep, addSuccessor } = await setUp();
    const errors: unknown[] = [];
    const error = new Error('no database');
    start(run.client, () => sleep(2_000).then(() => Promise.reject(error))).on('error', (each) => errors.push(each));
    await addSuccessor();
    await run.runFor(2_000);
    expect([steps, errors, run.childrenAt(PATH).length]).toEqual([['successor 2'], [error], 2]);
  });
});

it("a latch's release waits for its notLeader listener", async () => {
  const { run, steps, note, sleep, addSuccessor } = await setUp();
  const latch = latchWith(run.client, 'notLeader', () => sleep(2_000).then(() => note('work')));
  await addSuccessor();
  await run.perform(async () => (await latch.leadership()).release());
  await run.runFor(100);
  expect(steps).toEqual(['work 3', 'successor 3']);
});

it('a latch whose listener throws waits for its other listeners', async () => {
  const { run, steps, note, sleep, addSuccessor } = await setUp();
  const latch = latchWith(run.client, 'leader', () => JSON.parse('no JSON'));
  latch.on('error', () => undefined);
  latch.on('leader', (leadership) => untilSignal(leadership).then(() => sleep(2_000).then(() => note('work'))));
  await addSuccessor();
  await run.runFor(2_000);
  expect(steps).toEqual(['work 2', 'successor 2']);
});
