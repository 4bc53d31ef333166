/**
 * `npm run bench -- day`: what restarts, lost connections and frozen servers cost a running service. Three instances
 * run `service.ts`, on our servers or on Redis. Each event of `events.ts` gets new servers and instances, so that it
 * inherits no harm from the one before. In the events of `stops.ts` and `kills.ts`, the instances stop and the
 * servers stay. `--overload` measures slow servers instead: see `overload.ts`. `--apache` replaces our servers
 * with Apache's, and `--mixed` some of them.
 *
 * The exit code is 1 if our system misses a goal.
 */
import { loadavg } from 'node:os';
import { watchNoise } from '../machine.ts';
import { hasPeer } from '../rates.ts';
import { apacheVersion } from './apache.ts';
import { cleanUpAtExit } from './clean-up.ts';
import { EVENTS, type EventName } from './events.ts';
import { isKill, measureKills } from './kills.ts';
import { makesOf } from './lineup.ts';
import { type Options, readOptions, USAGE } from './options.ts';
import { overload } from './overload.ts';
import { isStop, measureStops } from './stops.ts';
import type { SystemName } from './system.ts';
import { missesOf, printResults, type Result } from './table.ts';
import { runTrial } from './trial.ts';

export async function day(args: string[]): Promise<void> {
  let options: Options;
  try {
    options = readOptions(args);
  } catch (error) {
    console.error(`${error instanceof Error ? error.message : error}\n\n${USAGE}`);
    process.exitCode = 2;
    return;
  }
  if (options.help) return console.log(USAGE);
  cleanUpAtExit();
  try {
    if (options.lineup !== 'ours') console.log(`Our client runs on Apache ZooKeeper ${await apacheVersion()}.`);
  } catch (error) {
    console.error(error instanceof Error ? error.message : error);
    process.exitCode = 2;
    return;
  }
  const noise = watchNoise();
  console.log(`Load average at the start: ${loadavg()[0]?.toFixed(1)}.`);
  await (options.overload ? overload(options) : ordinaryDay(options));
  console.log(`\n${noise()}`);
}

async function ordinaryDay(options: Options): Promise<void> {
  const systems = options.systems.filter((system) => system !== 'redis' || hasPeer('Redis'));
  const [stops, kills] = [options.events.filter(isStop), options.events.filter(isKill)];
  const outages = options.events.filter((name) => !isStop(name) && !isKill(name));
  if (outages.length > 0) await measureOutages(outages, systems, options);
  if (stops.length > 0) await measureStops(stops, systems, options);
  if (kills.length > 0) await measureKills(kills, systems, options);
}

async function measureOutages(names: EventName[], systems: SystemName[], options: Options): Promise<void> {
  const results = names.flatMap((name) =>
    systems.map((system): Result => ({ name, event: EVENTS[name], system, lineup: options.lineup, trials: [] })),
  );
  for (let run = 1; run <= options.runs; run++) {
    for (const { name, event, system, trials } of results) {
      if (system === 'redis' && event.redis.kind === 'none') continue;
      if (event.hangsDisk && options.lineup !== 'ours') continue;
      if (event.target === 'standalone' && options.lineup === 'mixed') continue;
      console.error(`run ${run} of ${options.runs}: ${name}, ${system}`);
      const trial = await runTrial(event, system, { ...options, makes: makesOf(options.lineup, run) });
      if (options.verbose) for (const line of trial.story) console.error(`  ${line}`);
      trials.push(trial);
    }
  }
  printResults(results);
  if (results.some((result) => missesOf(result).length > 0)) process.exitCode = 1;
}
