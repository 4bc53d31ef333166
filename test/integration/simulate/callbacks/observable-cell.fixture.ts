/**
 * The cells in which a program's code returns an Observable. Each has a twin, whose code returns a promise that takes the
 * signal and ends in the same way. A program must not be able to tell the two apart.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { defer, finalize, map, NEVER, timer } from 'rxjs';
import { expect } from 'vitest';
import { type SimulatedProcess, simulate } from 'zookeeper-simulator-ts';
import { instance, provoke, type Seen, toLogger } from './cell.fixture.ts';
import type { Code, Place } from './place.fixture.ts';

/** SIGTERM fires the signal in the last two. The calls after the restart complete. */
export const ENDS = ['completes', 'fails', 'never ends', 'comes after the signal'] as const;
type End = (typeof ENDS)[number];

const WORK_MS = 1000;

export async function compareWithPromise(place: Place, end: End): Promise<void> {
  const { subscriptions, ...seen } = await run(place, end, 'Observable');
  const { subscriptions: _none, ...ofPromise } = await run(place, end, 'promise');
  expect(seen).toEqual(ofPromise);
  expect(subscriptions.begun).toBe(seen.calls.length - Number(end === 'comes after the signal'));
  const open = Number(end === 'never ends' && place.observable === 'runs without a signal');
  expect(subscriptions.ended).toBe(subscriptions.due - open);
  // A lock's error goes to its caller, and not to the log.
  const isReported = seen.lines.some((line) => line.includes('the bug')) || seen.hasCallerFailed;
  expect(isReported).toBe(end === 'fails');
  if (end === 'completes' || open > 0 || seen.hasCallerFailed) return;
  expect(seen.calls.length, 'the work is not done, and is called again').toBeGreaterThan(1);
}

export async function checkNotSubscribed(place: Place): Promise<void> {
  expect((await run(place, 'completes', 'Observable')).subscriptions.begun).toBe(0);
}

async function run(place: Place, end: End, form: 'Observable' | 'promise') {
  let seen: Seen = { calls: [], entries: [], finished: 0 };
  let subscriptions = { begun: 0, due: 0, ended: 0 };
  let hasCallerFailed = false;
  await simulate({ seeds: 1, budgetMs: Number.POSITIVE_INFINITY }, async (world) => {
    // The first seed runs twice.
    seen = { calls: [], entries: [], finished: 0 };
    subscriptions = { begun: 0, due: 0, ended: 0 };
    const [hosts, startedAt] = [await world.ensemble(1), Date.now()];
    const endAt = startedAt + 60_000;
    const toObservable = (end: End) =>
      defer(() => {
        // Work that repeats may still be running when the cell ends.
        const isDue = Number(Date.now() + 2 * WORK_MS < endAt);
        subscriptions.begun++;
        subscriptions.due += isDue;
        const source = end === 'never ends' ? NEVER : timer(WORK_MS).pipe(map(() => resultOf(end)));
        return source.pipe(finalize(() => (subscriptions.ended += isDue)));
      });
    const code = (...args: unknown[]): unknown => {
      const signal = signalIn(args);
      const isFirst = seen.calls.push(Date.now() - startedAt) === 1;
      if (!isFirst || end === 'completes' || end === 'fails') {
        const now = end === 'fails' ? end : 'completes';
        return form === 'Observable' ? toObservable(now) : sleep(WORK_MS).then(() => resultOf(now));
      }
      const sentAt = Date.now();
      void self.sigterm(0).then(() => (seen.shutdownMs = Date.now() - sentAt));
      const fired = new Promise((resolve) => signal?.addEventListener('abort', resolve));
      if (form === 'promise') return fired.then(() => signal?.throwIfAborted());
      return end === 'never ends' ? toObservable(end) : fired.then(() => toObservable('completes'));
    };
    // A place reads the behaviour only to start in another way for a hang or a shutdown.
    const cell = { place, behaviour: 'throws' } as const;
    const self: SimulatedProcess = world.process('i0', () =>
      instance(cell, { hosts, logger: toLogger(seen) }, code as Code),
    );
    await provoke(place, [self], hosts);
    await sleep(endAt - Date.now());
    hasCallerFailed = /the caller got:.*the bug/.test(String(self.output));
  });
  const { calls, entries, shutdownMs } = seen;
  expect(calls, 'the code is called').not.toEqual([]);
  // The stacks differ.
  return {
    calls,
    shutdownMs,
    hasCallerFailed,
    lines: entries.map(({ line }) => line.split('\n')[0] ?? ''),
    subscriptions,
  };
}

function resultOf(end: End): string {
  if (end === 'fails') throw new TypeError('the bug');
  return 'the result';
}

const signalIn = (args: readonly unknown[]): AbortSignal | undefined =>
  args.map((each) => (Object(each).held ?? Object(each)).signal).find(Boolean);
