/** Restarts, freezes and dropped connections interrupt no work. The seeds take the events in turn. */
import { it, onTestFinished } from 'vitest';
import { type Marks, runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import { Day } from './day.fixture.ts';
import { type DayEvent, EVENTS } from './events.fixture.ts';
import { Service } from './service.fixture.ts';

const file = 'test/simulation/ordinary-day/ordinary-day.test.ts';
const SEEDS = 3 * EVENTS.length;
const DONE_WITHIN_MS = 30_000;

async function live(seed: number, event: DayEvent, isProven: boolean): Promise<Marks> {
  const { name, servers = 3, pauseMsMax, provenPauseMsMax = pauseMsMax, happen } = event;
  const day = new Day(seed, servers, isProven);
  await day.begin();
  const first = day.pick(day.instances);
  await day.world.perform(first.process, () => first.client.create('/config'));
  const service = new Service(day, isProven ? provenPauseMsMax : pauseMsMax);
  let running = day.instances.length;
  for (const instance of day.instances) {
    instance.process
      .act(() => service.run(instance))
      .then(
        () => running--,
        (error: unknown) => day.violation(`${instance.name} throws ${error instanceof Error ? error.stack : error}`),
      );
  }
  await day.pass(day.between([1000, 4000]));
  await happen(day);
  await day.pass(2000);
  day.isWorking = false;
  await day.until('LIVENESS: all work is done', () => running === 0, DONE_WITHIN_MS);
  day.mark(name);
  return day.marks;
}

function run(seed: number, isProven = false): Promise<Marks> {
  const event = EVENTS[(seed - 1) % EVENTS.length];
  if (event === undefined) throw new Error('seeds begin at 1');
  return live(seed, event, isProven).catch((cause: unknown) => {
    throw new Error(`${event.name}: ${cause}`, { cause });
  });
}

const covers = [
  ...EVENTS.map(({ name }) => name),
  ...['leadership', 'lock', 'job', 'message', 'tick', 'outlasted a lost connection'],
];

it('an ordinary day costs no leadership, lock or job, and pauses calls only briefly', seeded(SEEDS), async () => {
  await runSeeds({ name: 'an ordinary day', file, covers, seeds: SEEDS, run });
});

it('a proven lease does the same on servers without leases', seeded(EVENTS.length), async () => {
  onTestFinished(dropLeases());
  await runSeeds({ name: 'a proven lease', file, covers, seeds: EVENTS.length, run: (seed) => run(seed, true) });
});
