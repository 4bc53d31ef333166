/**
 * Every recipe, through every way to end: while its work runs, nobody else gets its lock, leadership, message or tick.
 * Only a deadline ends that wait. A second client does the same work, and takes over.
 */
import { describe, expect, it } from 'vitest';
import { workloadOf } from 'zookeeper-client-ts/internal';
import { aborted, forever, stage } from './drain.fixture.ts';
import { PLACES, type Place } from './places.fixture.ts';

/** Ends the first client's work in some way, and returns the times of what happened. */
async function play(place: Place, end, behave) {
  const { run, errors, sleep, now, time } = await stage();
  const seen = { starts: 0, signal: undefined, successor: undefined, ended: 0, errors };
  const start = (client, work) => {
    const recipe = place.start(client, work);
    if (recipe instanceof Promise) recipe.catch(() => undefined);
    return { recipe };
  };
  const asked = Promise.withResolvers();
  let [held, fromInside] = [];
  await run.performElsewhere(async () => place.feed?.(run.other));
  const { recipe } = await run.perform(() =>
    start(run.client, async (given) => {
      if (seen.starts++ > 0) return forever();
      held = given;
      const listen = () => {
        given.signal.addEventListener('abort', () => (seen.signal ??= now()));
        return given.signal;
      };
      await asked.promise;
      await fromInside?.();
      await behave({ listen, sleep });
    }),
  );
  await run.runFor(300);
  await run.performElsewhere(() =>
    start(run.other, () => {
      seen.successor ??= now();
      return forever();
    }),
  );
  await run.runFor(200);
  const inside = (code) => new Promise((resolve) => (fromInside = () => code().then(resolve)));
  seen.ended = await time(async () => {
    asked.resolve();
    // The work must have its listener first.
    const ending = end.isInside ? inside(() => end({ client: run.client, recipe, held })) : undefined;
    await sleep(1);
    await (ending ?? end({ client: run.client, recipe, held }));
  });
  await run.runFor(3000);
  return seen;
}

/** As `closeOnSignals(client)` does, which itself needs a real process. */
function shutDown({ client }) {
  workloadOf(client).stopTaking(undefined);
  return client.close();
}

/** With the deadline, and the time of the signal of a job. */
const DRAINS = [
  ['close()', ({ client }) => client.close(), 4000, 3000],
  ['close({ timeoutMs })', ({ client }) => client.close({ timeoutMs: 8000 }), 8000, 6000],
  ['drain()', ({ client }) => client.drain(), 25_000, 23_000],
  ['a stop signal', shutDown, 25_000, 23_000],
];

const closeRecipe = ({ recipe }) => recipe[Symbol.asyncDispose]();
const fromInside = (end) => Object.assign((parts) => end(parts), { isInside: true });

describe.each(Object.entries(PLACES))('%s', (name, place) => {
  const once = { starts: 1, errors: [] };
  const works = ({ sleep }) => sleep(1500);
  // A step that outlasts its signal runs again.
  const successor = place.isDoneOnce ? undefined : 1500;

  describe.each(DRAINS)('at %s', (_, end, deadlineMs, jobSignalMs) => {
    const isLock = place.kind === 'callback' && !place.isElection && name !== 'a key of shards';
    const signal = place.kind === 'job' || (isLock && end === shutDown) ? jobSignalMs : 0;

    it('runs to its end first', async () => {
      const isApplied = name === 'a step of a migration' && signal > 0;
      expect(await play(place, end, works)).toMatchObject({
        ...once,
        ended: 1500,
        successor: isApplied ? undefined : successor,
      });
    });

    it('gets its signal, and passes on when it has cleaned up', async () => {
      const cleansUp = ({ listen, sleep }) => aborted(listen()).then(() => sleep(500));
      const at = signal + 500;
      expect(await play(place, end, cleansUp)).toEqual({ ...once, signal, ended: at, successor: at });
    });

    it('passes on at the deadline if it hangs, without a crash', async () => {
      const at = place.kind === 'handle' ? 2000 : deadlineMs;
      const hangs = ({ listen }) => listen() && forever();
      expect(await play(place, end, hangs)).toEqual({ ...once, signal, ended: at, successor: at });
    });
  });

  if (!place.isLoop && place.kind !== 'handle')
    it('awaits the close of its client at once, and keeps what it holds until it returns', async () => {
      const end = fromInside(({ client }) => client.close());
      expect(await play(place, end, works)).toMatchObject({ ...once, ended: 0, successor });
    });
  else
    it('awaits the close of its client until its time is up, because nothing shows who asks', async () => {
      const end = fromInside(({ client }) => client.close());
      expect(await play(place, end, forever)).toMatchObject({ ended: place.isLoop ? 4000 : 2000 });
    });

  const hasClose = place.isElection || place.kind === 'job' || name === 'a key of shards';
  if (hasClose)
    it('runs to its end when its recipe closes', async () => {
      expect(await play(place, closeRecipe, works)).toMatchObject({ ...once, ended: 1500, successor });
    });

  if (hasClose && !place.isLoop)
    it('awaits the close of its recipe at once, and keeps what it holds until it returns', async () => {
      expect(await play(place, fromInside(closeRecipe), works)).toMatchObject({ ...once, ended: 0, successor });
    });

  if (place.isElection) {
    const release = ({ held }) => held.release();

    it('runs to its end when it is released', async () => {
      expect(await play(place, release, works)).toMatchObject({ ...once, ended: 1500, successor });
    });

    it('awaits its own release at once, and leads until it returns', async () => {
      expect(await play(place, fromInside(release), works)).toMatchObject({ ...once, ended: 0, successor });
    });
  }
});
