import { once } from 'node:events';
import { describe, expect, it } from 'vitest';
import { InterProcessMutex, LeaderLatch } from 'zookeeper-recipes-ts';
import { aborted, stage } from './drain.fixture.ts';

/** What `setTimeout` of `node:timers/promises` does with its signal. A simulation may not start the real timer. */
async function sleepAsNodeDoes(signal) {
  signal.throwIfAborted();
  let wake: () => void;
  await new Promise<void>((resolve) => {
    wake = resolve;
    signal.addEventListener('abort', wake);
  });
  signal.removeEventListener('abort', wake);
}

describe('a latch whose leader listener outlasts the leadership', () => {
  async function lead(listener, options = {}) {
    const { run, errors, sleep, now } = await stage(options);
    const latch = new LeaderLatch(run.client, '/w');
    const events: string[] = [];
    const zero = now();
    const note = (what) => void events.push(`${what} ${now() - zero}`);
    latch.on('leader', (leadership) => listener({ client: run.client, leadership, latch, sleep, note }));
    latch.on('notLeader', () => note('notLeader'));
    const leadership = await run.perform(() => latch.start().leadership());
    const second = new LeaderLatch(run.other, '/w');
    second.on('leader', () => note('successor'));
    await run.performElsewhere(async () => void second.start());
    await run.runFor(1000 - (now() - zero));
    return { run, latch, second, leadership, events, errors, note };
  }
  const slow =
    (ms) =>
    async ({ sleep, note }) =>
      sleep(ms).then(() => note('started'));

  it.each(['close', 'pause'])('emits notLeader at once and after it, and %s waits for it', async (method) => {
    const { run, latch, events } = await lead(slow(3000));
    await run.perform(() => latch[method]());
    await run.runFor(100);
    expect(events).toEqual(['notLeader 1000', 'started 3000', 'notLeader 3000', 'successor 3000']);
  });

  it.each([
    [{}, 5000],
    [{ timeoutMs: 2000 }, 2500],
    [{ timeoutMs: 8000 }, 8000],
  ])('closes within a limit, with %o, and still emits notLeader after it', async (options, at) => {
    const { run, latch, events } = await lead(slow(20_000));
    await run.perform(() => latch.close(options));
    await run.runFor(20_000);
    expect(events).toEqual(['notLeader 1000', `successor ${at}`, 'started 20000', 'notLeader 20000']);
  });

  it('emits notLeader once for a listener that has seen the end, and reports no error', async () => {
    const { run, latch, events, errors } = await lead(async ({ leadership: { signal }, sleep }) => {
      await aborted(signal).then(() => sleep(500));
      signal.throwIfAborted();
    });
    await run.perform(() => latch.close());
    await run.runFor(100);
    expect([events, errors]).toEqual([['notLeader 1000', 'successor 1500'], []]);
  });

  it('does not take the look of a notLeader listener for that of the leader listener', async () => {
    const { run, latch, events } = await lead(slow(3000));
    latch.on('notLeader', ({ signal }) => signal.reason);
    await run.perform(() => latch.close());
    expect(events.slice(0, 3)).toEqual(['notLeader 1000', 'started 3000', 'notLeader 3000']);
  });

  it('does not take a look of the client, in the context of that listener, for its own', async () => {
    const { run, events } = await lead(async ({ client, sleep, note }) => {
      // This starts timers of the client.
      await new InterProcessMutex(client, '/lock').acquire();
      await sleep(20_000);
      note('started');
    });
    run.world.network.partition(['c1'], ['s1']);
    await run.runFor(20_000);
    expect(events.slice(-2)).toEqual(['started 20000', 'notLeader 20000']);
  });

  describe('after a lost connection', () => {
    async function lose(first, { isAlone = false, afterMs = 0, options = {} } = {}) {
      let calls = 0;
      const { run, second, leadership, events } = await lead(
        (given) => (calls++ ? given.note('again') : first(given)),
        options,
      );
      if (isAlone) await run.performElsewhere(() => second.close());
      await run.runFor(afterMs);
      await run.perform(async () => leadership.end('SUSPENDED'));
      await run.runFor(30_000);
      return events;
    }
    const loop = (goesOn) => async (given) => {
      while (goesOn(given)) await given.sleep(600_000);
    };

    it.each([
      ['isHeld', ({ leadership }) => leadership.isHeld()],
      ['its signal', ({ leadership }) => !leadership.signal.aborted],
      ['hasLeadership', ({ latch }) => latch.hasLeadership],
    ])('leads again after 4 s if it sleeps in a loop that asks %s', async (_, goesOn) => {
      expect(await lose(loop(goesOn))).toEqual(['notLeader 1000', 'again 5000']);
    });

    it.each([
      ['its signal', 16_000, 16_000, ({ leadership }) => !leadership.signal.aborted],
      ['nothing', 16_000, 16_000, () => true],
      ['its signal', 600_000, 26_000, ({ leadership }) => !leadership.signal.aborted],
    ])('waits under the policy lease for one that asks %s before a batch of %i ms', async (_, ms, at, goesOn) => {
      const options = { connectionStateErrorPolicy: 'lease' };
      const events = await lose((given) => goesOn(given) && given.sleep(ms), { options });
      expect(events.filter((event) => !event.startsWith('notLeader'))).toEqual([`again ${at}`]);
    });

    it('has a leader after 4 s if it sleeps in a loop that asks a flag of its own', async () => {
      expect(await lose(loop(() => true))).toEqual(['notLeader 1000', 'successor 5000']);
      expect(
        await lose(
          loop(() => true),
          { afterMs: 60_000 },
        ),
      ).toEqual(['notLeader 61000', 'again 65000']);
    });

    it.each([
      [3000, false],
      [9000, true],
    ])('leads again only when it has started its work in %i ms, and notLeader has followed', async (ms, isAlone) => {
      const events = await lose(slow(ms), { isAlone });
      expect(events).toEqual(['notLeader 1000', `started ${ms}`, `notLeader ${ms}`, `again ${ms}`]);
    });

    it.each([
      ['a listener', aborted],
      ['once', (signal) => once(signal, 'abort')],
      ['an aborted sleep', sleepAsNodeDoes],
    ])('keeps its place while it cleans up after %s has woken it', async (_, wait) => {
      const events = await lose(({ leadership, sleep }) => wait(leadership.signal).finally(() => sleep(7000)));
      expect(events.at(-1)).toBe('again 8000');
    });

    it('lets another lead while it is slow to start its work', async () => {
      expect(await lose(slow(9000))).toEqual(['notLeader 1000', 'successor 5000', 'started 9000', 'notLeader 9000']);
    });

    it.each([
      [10_000, 12_000],
      [60_000, 26_000],
    ])('keeps its place within a limit while it cleans up for %i ms', async (ms, at) => {
      const events = await lose(async ({ leadership, sleep }) => {
        while (leadership.isHeld()) await sleep(2000);
        await sleep(ms);
      });
      expect(events).toEqual(['notLeader 1000', `again ${at}`]);
    });
  });

  it('does not wait for a listener that closes it', async () => {
    const { run, events } = await lead(async ({ latch, sleep, note }) => {
      await sleep(2000);
      await latch.close();
      note('closed');
    });
    await run.runFor(2000);
    expect(events.toSorted()).toEqual(['closed 2000', 'notLeader 2000', 'successor 2000']);
  });
});
