import { setTimeout as sleep } from 'node:timers/promises';
import { type SimulatedProcessOptions, SimulationError, simulate } from 'zookeeper-simulator-ts';

/** Runs one process for ten seconds. The seed runs twice, so this also proves that it is deterministic. */
export async function outputOf(main: () => unknown, options?: SimulatedProcessOptions, seed = 1): Promise<string[]> {
  let output: readonly string[] = [];
  await simulate({ seeds: 1, firstSeed: seed }, async (world) => {
    ({ output } = world.process('a', main, options));
    await sleep(10_000);
  });
  return [...output];
}

export async function failureOf(simulation: Promise<unknown>): Promise<SimulationError> {
  const error = await simulation.then(
    () => new Error('the simulation has passed'),
    (thrown: unknown) => thrown,
  );
  if (error instanceof SimulationError) return error;
  throw error;
}
