/**
 * `npm run bench [-- start-up|throughput|three-servers|tls|sessions|watchers|million|goals|ensemble|failover|starts|client|recipes|mutex|locks|embedded|proof|rates|growth|interfaces|waiters|workers|jobs|leaks|simulate|chart …]`.
 * Compares the server with Apache ZooKeeper, if Debian's `libzookeeper-java` is installed. It also compares ensembles
 * (`ensembles.ts`), clients (`client.ts`) and recipes (`recipes.ts`). Quote the ratios, because machines differ and may
 * be shared.
 *
 * `npm run bench -- day [options]` runs last, because the arguments after it are its own.
 */
import { chart } from './chart.ts';
import { clients } from './client.ts';
import { day } from './day/day.ts';
import { embedded } from './embedded.ts';
import { ensembles, failovers, parallelStarts } from './ensembles.ts';
import { GoalTable, NO_GOAL } from './goal-table.ts';
import { GROUPS, goals } from './goals.ts';
import { growth } from './growth.ts';
import { jobs } from './jobs.ts';
import { leaks } from './leaks.ts';
import { locks } from './locks.ts';
import { TIME_SCALE } from './machine.ts';
import { proof } from './proof.ts';
import { rates } from './rates.ts';
import { recipes } from './recipes.ts';
import { mutex } from './recipes-mutex.ts';
import { makes } from './servers.ts';
import { simulations } from './simulate.ts';
import { measureTlsReads } from './tls.ts';
import { waiters } from './waiters.ts';
import { workers } from './workers.ts';

const ROUNDS = Number(process.env.ROUNDS ?? 5);
if (!(Number.isInteger(ROUNDS) && ROUNDS > 0 && TIME_SCALE > 0)) {
  console.error('ROUNDS must be a positive integer, and TIME_SCALE a positive number');
  process.exit(2);
}

async function tls(): Promise<void> {
  const table = new GoalTable();
  for (const make of makes()) {
    for await (const { perSecond, perCpuSecond } of measureTlsReads(make, ROUNDS)) {
      table.add(make, perSecond, { name: 'get over TLS, 50 x 20', unit: 'per second', ...NO_GOAL });
      table.add(make, perCpuSecond, { name: 'the same', unit: 'per CPU second', ...NO_GOAL });
    }
  }
  table.printHead();
  table.printRows();
}

const given = process.argv.slice(2);
const asked = given.includes('day') ? given.slice(0, given.indexOf('day') + 1) : given;

const measurements: Record<string, () => Promise<void>> = {
  ...Object.fromEntries(Object.entries(GROUPS).map(([name, group]) => [name, () => goals(ROUNDS, [group])])),
  tls,
  client: () => clients(ROUNDS),
  recipes: () => recipes(ROUNDS),
  mutex: () => mutex(ROUNDS),
  locks: () => locks(ROUNDS),
  embedded: () => embedded(ROUNDS),
  proof,
  rates: () => rates(ROUNDS),
  day: () => day(given.slice(asked.length)),
  chart,
  growth,
  // Its cases load the joined package, which the other benchmarks don't want in their process.
  interfaces: async () => (await import('./interfaces.ts')).interfaces(),
  waiters,
  workers,
  simulate: simulations,
  jobs: () => jobs(ROUNDS),
  goals: () => goals(ROUNDS),
  ensemble: () => ensembles(ROUNDS),
  failover: () => failovers(ROUNDS),
  starts: () => parallelStarts(40 * ROUNDS),
  leaks: async () => {
    if (!(await leaks())) process.exitCode = 1;
  },
};

for (const name of asked.length > 0 ? asked : ['goals']) {
  const measurement = measurements[name];
  if (measurement === undefined) {
    console.error(`unknown: ${name}; there are ${Object.keys(measurements).join(', ')}`);
    process.exitCode = 2;
    break;
  }
  await measurement();
}
