/**
 * A running service goes from the latest release to today's package, one process at a time, in the order of
 * docs/migrate/upgrade.md. All processes append to one journal, so the order of its lines is the order of the events.
 */
import { mkdtempSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, JobQueue } from 'curator-ts';
import { expect, it, onTestFinished } from 'vitest';
import { EnsembleOfProcesses, type Runner } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { type Program, startProgram } from '../../support/process/program.fixture.ts';
import { released as releasedServer } from '../ensemble/released-server.ts';
import { current, programOf, released } from '../installed.ts';

interface Event {
  /** A process, such as `released-1`. */
  by: string;
  did: 'entered' | 'left' | 'stored' | 'began' | 'worked' | 'fed' | 'failed';
  recipe: string;
  /** A token, an item, or the code of an error. */
  value?: string;
}

const PROGRAM = readFileSync(new URL('service-process.js', import.meta.url), 'utf8');
const HOMES = { released, current };
const LOCKS = ['lock', 'mutex'];
const QUEUES = ['queue', 'jobs'];
/** How often a phase must see each kind of progress. */
const STEPS = 5;
/** What a call may reject with when its server or its own process stops. */
const HARMLESS = /^(ABORT_ERR|CONNECTION_LOSS|OWNERSHIP_LOST|INTERRUPTED|CLIENT_CLOSED|OPERATION_TIMEOUT)$/;

const currentServer: Runner = (zooCfg) => [
  process.execPath,
  programOf(current, 'zkserver'),
  'start-foreground',
  zooCfg,
];

it('a service under load is upgraded process by process: nothing is lost, and no lock has two holders', async () => {
  await using ensemble = await EnsembleOfProcesses.start({
    runners: [releasedServer, releasedServer, releasedServer],
    // The usual ticks, which allow sessions that outlast a stall of the machine.
    settings: ['tickTime=2000', 'initLimit=10', 'syncLimit=5'],
  });
  const service = newService(ensemble.connectString);
  service.start('released-1');
  service.start('released-2');
  await service.makesProgress('before the upgrade');

  const leader = await ensemble.leader();
  for (const member of [...ensemble.others(leader), leader]) {
    await member.stop();
    await service.makesProgress(`without server ${member.id}`);
    await ensemble.restart(member, currentServer);
    await ensemble.untilServing();
    await service.makesProgress(`with the new server ${member.id}`);
  }

  // The leader goes first, so that a released process succeeds it, and a current one succeeds that.
  const first = select(service.events(), 'entered', 'leader').at(-1).by;
  for (const name of [first, ...service.running().filter((other) => other !== first)]) {
    await service.stop(name);
    await service.makesProgress(`without ${name}`);
    service.start(name.replace('released', 'current'));
    await service.makesProgress(`with the successor of ${name}`);
  }

  await service.stopFeeding();
  await using client = await connect(ensemble.connectString);
  const jobs = new JobQueue(client, '/jobs');
  const backlog = async () => {
    await client.sync('/');
    const unfinished = Object.entries(await jobs.counts()).filter(([state, count]) => state !== 'done' && count > 0);
    return { messages: (await client.checkExists('/queue'))?.numChildren ?? 0, ...Object.fromEntries(unfinished) };
  };
  await expect.poll(backlog, { message: 'the backlog drains', timeout: 120_000 }).toEqual({ messages: 0 });
  for (const name of service.running()) await service.stop(name);

  const events = service.events();
  for (const recipe of ['leader', ...LOCKS]) checkHolders(events, recipe);
  for (const recipe of QUEUES) checkItems(events, recipe);
  expect.soft(events.filter(({ did, value }) => did === 'failed' && !HARMLESS.test(value))).toEqual([]);
});

const select = (events: Event[], did: Event['did'], recipe: string) =>
  events.filter((event) => event.did === did && event.recipe === recipe);

function checkHolders(events: Event[], recipe: string) {
  const turns = events.filter((event) => event.recipe === recipe && ['entered', 'left'].includes(event.did));
  const overlaps = turns.filter(({ did }, index) => did === 'entered' && turns[index - 1]?.did === 'entered');
  expect.soft(overlaps, `${recipe}: nobody enters before the last one has left`).toEqual([]);
  const tokens = select(events, 'entered', recipe).map(({ value }) => BigInt(value));
  const stale = tokens.filter((token, index) => token <= tokens[index - 1]);
  expect.soft(stale, `${recipe}: tokens rise`).toEqual([]);
}

function checkItems(events: Event[], recipe: string) {
  const worked = select(events, 'worked', recipe);
  const handled = new Set(worked.map(({ value }) => value));
  const lost = select(events, 'stored', recipe).filter(({ value }) => !handled.has(value));
  expect.soft(lost, `${recipe}: each confirmed item is handled`).toEqual([]);
  const inherited = worked.filter(({ by, value }) => by.startsWith('current') && value.startsWith('released'));
  expect.soft(inherited.length, `${recipe}: current processes finish the old backlog`).toBeGreaterThan(0);
}

/** The processes of the service. They end with the test, which then prints a report: pass `--silent=false` to see it. */
function newService(connectString: string) {
  const folder = mkdtempSync(join(current, 'rolling-'));
  const [journal, lastOrders] = [join(folder, 'journal'), join(folder, 'last-orders')];
  writeFileSync(journal, '');
  const programs = new Map<string, Program>();
  const running = new Set<string>();
  // The last line is empty, or is still being written.
  const events = (): Event[] =>
    readFileSync(journal, 'utf8')
      .split('\n')
      .slice(0, -1)
      .map((line) => JSON.parse(line));
  onTestFinished(() => console.log(report(events(), programs)));

  return {
    events,
    running: () => [...running],
    start(name: string) {
      const words = ['--input-type=module', '--eval', PROGRAM, name, connectString, journal, lastOrders];
      programs.set(name, startProgram(process.execPath, words, { cwd: HOMES[name.split('-')[0]] }));
      running.add(name);
    },
    async stop(name: string) {
      running.delete(name);
      expect(await programs.get(name).stop('SIGTERM'), `${name} ends by its signal`).toBe('SIGTERM');
    },
    /** Waits until, from now on, somebody has led, and each process has used each lock, and has fed and served each queue. */
    async makesProgress(phase: string) {
      const from = events().length;
      const owed = [...running].flatMap((by) => [
        ...[...LOCKS, ...QUEUES].map((recipe) => `${by} worked ${recipe}`),
        ...QUEUES.map((recipe) => `${by} stored ${recipe}`),
      ]);
      const missing = () => {
        const seen = Object.groupBy(events().slice(from), ({ by, did, recipe }) =>
          recipe === 'leader' ? `${did} leader` : `${by} ${did} ${recipe}`,
        );
        return ['worked leader', ...owed].filter((key) => (seen[key]?.length ?? 0) < STEPS);
      };
      await expect.poll(missing, { message: `progress ${phase}`, interval: 100 }).toEqual([]);
    },
    /** Resolves when no put or add is under way. */
    async stopFeeding() {
      writeFileSync(lastOrders, '');
      const ended = () => events().filter(({ by, did }) => did === 'fed' && running.has(by));
      await expect.poll(ended).toHaveLength(running.size * QUEUES.length);
    },
  };
}

/** Repeats are allowed, so they are only counted. */
function report(events: Event[], programs: Map<string, Program>): string {
  const repeats = (some: Event[]) => some.length - new Set(some.map(({ value }) => value)).size;
  const failures = Map.groupBy(
    events.filter(({ did }) => did === 'failed'),
    ({ by, recipe, value }) => `${by}, ${recipe}: ${value}`,
  );
  return [
    ...['leader', ...LOCKS].map((recipe) => `${recipe}: ${select(events, 'entered', recipe).length} turns`),
    ...QUEUES.map((recipe) => {
      const [stored, began, worked] = (['stored', 'began', 'worked'] as const).map((did) =>
        select(events, did, recipe),
      );
      return `${recipe}: ${stored.length} confirmed, ${repeats(began)} begun again, ${repeats(worked)} finished again`;
    }),
    ...failures.entries().map(([failure, { length }]) => `${failure} (${length} times)`),
    ...programs.entries().map(([name, { stdout, stderr }]) => `${name} has logged:\n${stdout}${stderr}`),
  ].join('\n');
}
