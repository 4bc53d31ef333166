/** One run: a new world, in which the body runs until it ends or something fails. */
import type { SimulatedWorld } from '../api.ts';
import { spendRandomPools } from '../globals/randomness.ts';
import type { BackgroundErrors } from './background-errors.ts';
import { Checks } from './checks.ts';
import { type Failure, thrownFailure } from './failure.ts';
import type { PlannedFault } from './fault-plan.ts';
import { narrate } from './narrator.ts';
import type { OpenWaits } from './open-waits.ts';
import { Scene } from './scene.ts';
import { type Line, toSeconds } from './story.ts';
import { worldOf } from './world-of.ts';

/** The real clock is read once in this many events. */
const EVENTS_PER_LOOK = 1_000;

export interface Test {
  readonly body: (world: SimulatedWorld) => unknown;
  readonly env: Readonly<NodeJS.ProcessEnv>;
  readonly limitMs: number;
}

export interface RunOptions {
  readonly seed: number;
  /** Default: the faults that the seed draws. */
  readonly plan?: readonly PlannedFault[];
  /** Gives up the run. */
  readonly isLate: () => boolean;
}

export interface Outcome {
  readonly seed: number;
  /** `late`: it was given up, and proves nothing. */
  readonly end: 'passed' | 'late' | Failure;
  readonly endedAtMs: number;
  readonly story: readonly Line[];
  /** Of all events. */
  readonly hash: string;
  readonly struck: readonly PlannedFault[];
  readonly reached: ReadonlyMap<string, boolean>;
  readonly hasLoaded: boolean;
  readonly backgroundErrors: BackgroundErrors;
  readonly doubts: ReadonlySet<string>;
}

export async function runSeed({ body, env, limitMs }: Test, { seed, plan, isLate }: RunOptions): Promise<Outcome> {
  const scene = new Scene({ seed, env });
  const checks = new Checks(scene);
  const { world, faults, waits, onEnd } = worldOf(scene, checks, plan);
  let end: 'passed' | 'late' | undefined;
  const runBody = async () => {
    try {
      await body(world);
      await finishLastCalls(scene, waits, limitMs);
      end = 'passed';
    } catch (error) {
      scene.fail(thrownFailure('CHECK_FAILED', 'the test throws', error));
    }
  };
  scene.body.process.clock.soon(() => void runBody());
  scene.later(limitMs, () => {
    const text = `the test still waits after ${toSeconds(limitMs)}. Wait with world.eventually, or raise limitMs.`;
    scene.fail({ code: 'STUCK', text, signature: 'limit' });
  });
  let eventCount = 0;
  const isOver = () => {
    if (++eventCount % EVENTS_PER_LOOK === 0 && isLate()) end ??= 'late';
    return end !== undefined || scene.failure !== undefined;
  };
  const stopNarrating = narrate(scene);
  spendRandomPools();
  try {
    await scene.world.runUntil(isOver, { withinMs: limitMs + 1 });
  } catch (error) {
    scene.fail(thrownFailure('STUCK', 'the simulation stops with', error));
  }
  if (end === 'passed') onEnd();
  else scene.failure &&= waits.explain(scene.failure);
  const outcome: Outcome = {
    seed,
    end: scene.failure ?? end ?? 'late',
    endedAtMs: scene.world.nowMs,
    story: scene.story,
    hash: scene.world.trace.hash,
    struck: faults.struck,
    reached: checks.reached,
    hasLoaded: scene.realWork.hasLoaded,
    backgroundErrors: scene.backgroundErrors,
    doubts: scene.doubts,
  };
  scene.end();
  spendRandomPools();
  stopNarrating();
  return outcome;
}

const LAST_CALLS_MS_MAX = 120_000;
const LAST_CALLS_POLL_MS = 10;
/** A condition that follows the last calls still gets the default time of `eventually`. */
const BACKGROUND_MS_MAX = 2 * LAST_CALLS_MS_MAX;

/**
 * Waits for the timers and the calls of services that the body has started just before it returned, and for those that
 * follow. They lack an `await`, and may lead to a check. What it has started earlier may be a watchdog, and must not fire.
 * It also waits for the conditions and the servers that the body has left to the background.
 */
async function finishLastCalls(scene: Scene, waits: OpenWaits, limitMs: number): Promise<void> {
  const { body, world, eventCount } = scene;
  const after = (ms: number) => Math.min(world.nowMs + ms, limitMs) - LAST_CALLS_POLL_MS;
  const [lastMs, endMs] = [after(LAST_CALLS_MS_MAX), after(BACKGROUND_MS_MAX)];
  waits.onReturn(lastMs);
  while ((body.waitsSince(eventCount) && world.nowMs < lastMs) || (waits.isPending && world.nowMs < endMs)) {
    await scene.until((done) => scene.later(LAST_CALLS_POLL_MS, done));
  }
}
