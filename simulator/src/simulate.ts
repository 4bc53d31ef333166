import { InvalidArgumentError } from 'zookeeper-client-ts';
import { checkOptions, optionNames } from 'zookeeper-client-ts/internal';
import type { SimulatedWorld, SimulateOptions } from './api.ts';
import { checkFunction, checkInteger, checkMs } from './arguments.ts';
import { mustBeAwaited } from './awaited.ts';
import { wrapGlobals } from './globals/globals.ts';
import { bypassHook } from './globals/real-io.ts';
import { steadyStacks } from './globals/stacks.ts';
import { hasFakeTimers } from './globals/timers.ts';
import { currentGuest } from './guest/guest.ts';
import { shared } from './guest/shared-state.ts';
import { Budget } from './search/budget.ts';
import { Progress } from './search/progress.ts';
import { SEED_VARIABLE } from './search/report.ts';
import { type Search, search } from './search/search.ts';
import { SimulationError } from './simulation-error.ts';

const OPTIONS = optionNames<keyof SimulateOptions>({ seeds: true, firstSeed: true, budgetMs: true, limitMs: true });
const SEED_MAX = 2 ** 32 - 1;
const DAY_MS = 86_400_000;

// Libraries copy functions such as `setTimeout` when they are loaded. So this can't wait for the first call.
wrapGlobals();

/**
 * Runs `body` once for each seed, each time in a new simulated world. Rejects with a {@link SimulationError} that tells
 * the story of the first failure. The environment variable `CURATOR_SEED` replays one seed.
 *
 *     await simulate({ seeds: 200 }, async (world) => {
 *       const hosts = await world.ensemble(3);
 *       for (const name of ['a', 'b', 'c']) world.process(name, () => startWorker(hosts));
 *       await world.faults({ forMs: 300_000 });
 *     });
 *
 * To shorten the story, the search removes faults, shortens them, and tries one aimed fault in place of several. The
 * first seed and each failing one run twice. If the two runs differ, the error names the first line that does. Usually
 * a variable has outlived a run. Printed text may differ. Simulations in one thread take turns.
 *
 * A failed assertion fails the run, also where a service, the client or a recipe catches it. So does a body that ends
 * while `eventually` or `faults` still waits. A simulation that passes prints the errors in its background.
 *
 * Real I/O can't be replayed, so it fails the run before anything leaves the process, even if the code catches the
 * error:
 *
 * | refused | allowed |
 * | --- | --- |
 * | `fetch`, HTTP, sockets, DNS, `listen`, child processes, threads | your own mocks of them |
 * | writing files, asynchronous reads | synchronous reads, `import()`, the standard streams |
 * | streams of `zlib` | `zlib` and `crypto` on whole buffers; the client's compression |
 * | a process that wakes another through a shared promise | promises between a process and the body |
 * | fake timers; a loop that waits for the clock without `await` | |
 *
 * In jest's ESM mode, add `curator-ts/testing/simulate` to `setupFiles`. Otherwise named imports such as
 * `node:timers/promises` stay real, and are refused. In vitest's pools `vmThreads` and `vmForks` they always are.
 */
export function simulate(options: SimulateOptions, body: (world: SimulatedWorld) => unknown): Promise<void> {
  return mustBeAwaited(runInTurn(options, body));
}

async function runInTurn(options: SimulateOptions, body: Search['test']['body']): Promise<void> {
  const planned = toSearch(options, body);
  if (currentGuest() !== undefined)
    throw new SimulationError('REFUSED', 'simulations do not nest: call simulate from a test');
  // A simulation takes over the handling of uncaught errors, so concurrent tests take turns.
  const running = Promise.resolve(shared.latestSimulation).then(() => runAlone(planned));
  // Its caller gets the failure. The next simulation only waits for the end.
  shared.latestSimulation = running.catch(() => undefined);
  await running;
}

async function runAlone(planned: Search): Promise<void> {
  if (hasFakeTimers()) {
    throw new SimulationError(
      'REFUSED',
      'fake timers are on. A simulation has its own clock: use real timers around it.',
    );
  }
  wrapGlobals();
  bypassHook.enable();
  const restoreStacks = steadyStacks();
  const notices = await search(planned).finally(() => {
    planned.progress.clear();
    bypassHook.disable();
    restoreStacks();
  });
  if (notices.length > 0) console.warn(notices.map((notice) => `simulate: ${notice}`).join('\n'));
}

function toSearch(options: SimulateOptions, body: Search['test']['body']): Search {
  checkOptions('simulate(options, body)', options, OPTIONS);
  const { firstSeed = 1, seeds = 100, budgetMs, limitMs = DAY_MS } = options;
  checkInteger('firstSeed', firstSeed, [0, SEED_MAX]);
  checkInteger('seeds', seeds, [1, SEED_MAX - firstSeed + 1]);
  const replayed = replayedSeed();
  return {
    test: { body: checkFunction('body', body), env: { ...process.env }, limitMs: checkMs('limitMs', limitMs) },
    firstSeed: replayed ?? firstSeed,
    seeds: replayed === undefined ? seeds : 1,
    isReplay: replayed !== undefined,
    budget: new Budget(budgetMs === undefined ? undefined : checkMs('budgetMs', budgetMs, { mayBeEndless: true })),
    progress: new Progress(),
  };
}

function replayedSeed(): number | undefined {
  const text = process.env[SEED_VARIABLE]?.trim() ?? '';
  if (text === '') return undefined;
  if (/^\d+$/.test(text) && Number(text) <= SEED_MAX) return Number(text);
  throw new InvalidArgumentError(
    SEED_VARIABLE,
    `${JSON.stringify(text)} is no seed: use the number that a failure names`,
  );
}
