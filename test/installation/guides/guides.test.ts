/** The programs of `docs/guides/`, type-checked against the installed package, and run as their pages say. */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, expect, it } from 'vitest';
import { programsOf } from '../../support/manual/blocks.fixture.ts';
import { USER_PAGES } from '../../support/manual/pages.fixture.ts';
import { freePorts } from '../../support/process/free-ports.fixture.ts';
import { eventually, type Program } from '../../support/process/program.fixture.ts';
import { root } from '../../support/process/user.fixture.ts';
import {
  InterProcessReadWriteLock,
  JobQueue,
  play,
  programsOfGuide,
  project,
  type Reader,
  saveAndCheck,
} from './guides.fixture.ts';

interface Scenario {
  readonly shows: string;
  /** The error output of each process. None by default. */
  readonly stderr?: RegExp;
  run(reader: Reader): Promise<void>;
}

const found = ({ stdout }: Program, pattern: RegExp): string[] =>
  [...stdout.matchAll(pattern)].map(([, text = '']) => text);
const tokenOf = (program: Program): number => Number(found(program, /token (\d+)/g)[0]);

/** Three instances run for longer than a wait stays silent, and are then replaced one by one, while `feed` makes work. */
const deployment = (works: string, feed?: (reader: Reader, round: number) => Promise<unknown>): Scenario => ({
  shows: 'prints nothing of ours but the line about a wait, with three processes and a deployment',
  async run(reader) {
    const { start, server } = reader;
    const started = async (count: number) => {
      const sessions = server.sessions.length + count;
      const instances = Array.from({ length: count }, () => start());
      await eventually(() => expect(server.sessions).toHaveLength(sessions));
      return instances;
    };
    const old = await started(3);
    const next: typeof old = [];
    await sleep(4_000);
    for (const [round, instance] of old.entries()) {
      next.push(...(await started(1)));
      await feed?.(reader, round);
      await instance.terminate();
    }
    await feed?.(reader, old.length);
    await eventually(() => expect(next.map(({ program }) => program.stdout).join()).toContain(works));
    await Promise.all(next.map((instance) => instance.terminate()));
  },
});

/** A program is on the page of its name, unless it is listed here. */
const PAGES: Record<string, string> = {
  'step-down': 'leader',
  preferred: 'leader',
  stream: 'job-streams',
  primes: 'long-jobs',
  'watch-queue': 'follow-jobs',
  'worker-concurrency': 'job-limits',
  batches: 'batches-and-outbox',
  outbox: 'batches-and-outbox',
  shared: 'embedded',
  'hold-limit': 'locks',
  holders: 'locks',
  waiting: 'watching',
  book: 'dependent-jobs',
  times: 'jobs',
};
const pageOf = (program: string): string => PAGES[program] ?? program;

/** By the names of the programs, in the order of their pages. */
const SCENARIOS: Record<string, readonly Scenario[]> = {
  client: [
    {
      shows: 'prints what the page says, also when it runs again',
      async run({ finish, block }) {
        expect([await finish(), await finish()]).toEqual([block('text'), block('text')]);
      },
    },
  ],

  book: [
    {
      shows: 'prints the pages in their order, also when it runs again',
      async run({ finish }) {
        const book = 'Numbers: <h1>One</h1> <h1>Two</h1> <h1>Three</h1>\n';
        expect([await finish(), await finish()]).toEqual([book, book]);
      },
    },
  ],

  shared: [
    {
      shows: 'has one leader in its folder, and a successor after kill -9',
      async run({ startWithoutServer }) {
        const first = startWithoutServer();
        await first.program.prints('leads');
        const second = startWithoutServer();
        await second.program.prints('waiting at /master');
        expect(second.program.stdout).toBe('');
        await first.crash();
        await second.program.prints('leads');
        expect(tokenOf(second.program)).toBeGreaterThan(tokenOf(first.program));
        await second.terminate();
      },
    },
  ],

  failover: [
    {
      shows: 'has a successor after kill -9, which closes the session',
      stderr: /^(zookeeper:framework closing the session 0x\w+, because its process has died\n)?$/,
      async run({ start, hasChildren }) {
        const first = start();
        await first.program.prints('leads');
        const second = start();
        await hasChildren('/billing/leader', 2);
        process.kill(Number(found(first.program, /process (\d+)/g)[0]), 'SIGKILL');
        await second.program.prints('closing the session');
        await second.program.prints('leads');
        expect(tokenOf(second.program)).toBeGreaterThan(tokenOf(first.program));
        await second.terminate();
      },
    },
  ],

  leader: [
    deployment('sending invoices'),
    {
      shows: 'has one leader, whose successor takes over after a stop and after a crash',
      async run({ start, hasChildren }) {
        const first = start();
        await first.program.prints('leading with');
        const second = start();
        await hasChildren('/billing/leader', 2);
        const third = start();
        await hasChildren('/billing/leader', 3);
        await first.program.prints('sending invoices');
        expect(second.program.stdout + third.program.stdout).not.toContain('leading with');

        await first.terminate();
        await second.program.prints('sending invoices');
        await second.crash();
        await third.program.prints('sending invoices');
        expect(tokenOf(second.program)).toBeGreaterThan(tokenOf(first.program));
        expect(tokenOf(third.program)).toBeGreaterThan(tokenOf(second.program));
        await third.terminate();
      },
    },
  ],

  'step-down': [
    {
      shows: 'takes turns with a second process',
      async run({ start }) {
        const both = [start(), start()];
        for (const { program } of both) await program.prints(/(no longer leading.*){3}/s);
        for (const instance of both) await instance.terminate();
      },
    },
  ],

  preferred: [
    {
      shows: 'hands over to the higher priority in a folder, and to nobody in between',
      async run({ startWithoutServer }) {
        const first = startWithoutServer();
        await first.program.prints('leading with priority 0');
        const [between, preferred] = [startWithoutServer(), startWithoutServer('1')];
        await preferred.program.prints('leading with priority 1');
        expect(between.program.stdout).toBe('');
        for (const instance of [between, first, preferred]) await instance.terminate();
      },
    },
  ],

  schedules: [
    {
      shows: 'runs each tick in one process, and continues in the other',
      async run({ start, hasChildren }) {
        const first = start();
        await first.program.prints('report for');
        const second = start();
        await hasChildren('/schedules/report', 2);
        await first.program.prints(/report for.*report for/s);
        expect(second.program.stdout).not.toContain('report for');
        await first.terminate();
        await second.program.prints('report for');
        await second.terminate();
        const ticks = [first, second].flatMap(({ program }) => found(program, /report for (\S+:\d[02468]\.000Z),/g));
        expect(ticks.length).toBeGreaterThan(2);
        expect(ticks).toEqual([...new Set(ticks)].sort());
      },
    },
  ],

  shards: [
    {
      shows: 'hands some keys to a second process, and all of them when the first stops',
      async run({ start }) {
        const first = start();
        await first.program.prints(/(serving.*){6}/s);
        const second = start();
        await second.program.prints(/(serving.*){2}/s);
        await first.terminate();
        expect(found(first.program, /done with (\w+)/g)).toHaveLength(6);
        await second.program.prints(/(serving.*){6}/s);
        await second.terminate();
        expect(new Set(found(second.program, /serving (\w+)/g)).size).toBe(6);
      },
    },
  ],

  locks: [
    {
      shows: 'begins the second import when the first has ended',
      async run({ start }) {
        const [one, two] = [start().program, start().program];
        const hasBegun = ({ stdout }: Program) => stdout.includes('importing');
        const first = await eventually(() => [one, two].find(hasBegun) ?? expect.unreachable());
        const second = first === one ? two : one;
        await second.prints('importing');
        expect(first.stdout).toContain('imported');
        expect([await first.exited, await second.exited]).toEqual([0, 0]);
        expect(tokenOf(second)).toBeGreaterThan(tokenOf(first));
      },
    },
    {
      shows: 'passes the lock on after a throw and after kill -9, and keeps it through a restart of the server',
      stderr: /^$|Error: planned failure/,
      async run({ start, throwOnce, server }) {
        await throwOnce();
        expect(await start().program.exited).toBe(1);
        const killed = start();
        await killed.program.prints('importing');
        await killed.crash();
        const { program } = start();
        await program.prints('importing');
        await server.restart();
        expect([await program.exited, program.stdout]).toEqual([0, expect.stringMatching(/\nimported\n$/)]);
      },
    },
    {
      shows: 'leaves the line on SIGTERM, both as a waiter and as the holder',
      async run({ start, client, hasChildren }) {
        const held = await new InterProcessReadWriteLock(client, '/locks/import').writeLock.acquire();
        const [waiter, holder] = [start(), start()];
        await hasChildren('/locks/import', 3);
        await waiter.terminate();
        await held.release();
        await holder.program.prints('importing');
        const finishing = holder.program.prints('imported').then(() => performance.now());
        const [finishedAt] = await Promise.all([finishing, holder.terminate()]);
        expect(performance.now() - finishedAt).toBeLessThan(2_000);
        expect(waiter.program.stdout).toBe('');
      },
    },
  ],

  'hold-limit': [
    {
      shows: 'stops its work at the limit, and reports that it is unfinished',
      stderr: /^zookeeper:framework held the lock \/locks\/export past maxHoldMs\n$/,
      async run({ finish }) {
        expect(await finish()).toMatch(/^not exported: OwnershipLostError: .* is held past maxHoldMs\n$/);
      },
    },
  ],

  holders: [
    {
      shows: 'names the process that holds, and the one that waits',
      async run({ finish, client, hasChildren }) {
        const { writeLock } = new InterProcessReadWriteLock(client, '/locks/import');
        const held = await writeLock.acquire();
        const waiting = writeLock.using(() => undefined);
        await hasChildren('/locks/import', 2);
        const who = `${hostname()}:${process.pid}`;
        expect((await finish()).replace(/\d{4}-\S+Z/g, 'TIME')).toBe(
          `${who} holds import, asked at TIME\n${who} waits for import since TIME\n`,
        );
        await Promise.all([held.release(), waiting]);
      },
    },
  ],

  jobs: [
    deployment('sending to 3@', ({ client }, round) => new JobQueue(client, '/jobs/mail').add(`${round}@example.org`)),
    {
      shows: 'runs the job of a crashed worker again, without counting an attempt',
      async run({ start, finish, hasChildren }) {
        const first = start();
        const result = finish('ann@example.org');
        await first.program.prints('sending to ann@example.org');
        await first.crash();
        const second = start();
        expect(await result).toBe('sent to ann@example.org\n');
        expect(second.program.stdout).toContain('sending to ann@example.org, attempt 1');
        await hasChildren('/jobs/mail/workers', 1);
        await second.terminate();
      },
    },
    {
      shows: 'finishes its job on SIGTERM, and does not run a known id again',
      async run({ start, finish }) {
        const worker = start();
        const result = finish('bob@example.org');
        await worker.program.prints('sending to bob@example.org');
        await worker.terminate();
        expect([await result, await finish('bob@example.org')]).toEqual(Array(2).fill('sent to bob@example.org\n'));
      },
    },
    {
      shows: 'fails a job without an address at once',
      stderr: /^$|nobody is no address/,
      async run({ start, finish }) {
        const worker = start();
        expect(await finish('nobody')).toMatch(/^JobFailedError: .*nobody is no address/);
        await worker.terminate();
      },
    },
  ],

  times: [
    {
      shows: 'sends the reminder, and says that the code has expired',
      async run({ finish }) {
        expect(await finish()).toMatch(
          /^sent a reminder\nJobFailedError: .* JobExpiredError: .* had not started at .*\n$/,
        );
      },
    },
  ],

  stream: [
    {
      shows: 'fails a bad job, goes on, and finishes a running job before it completes',
      stderr: /^(job \w+, attempt \d: Error: nobody is no address\n){3}$/,
      async run({ start, client }) {
        const worker = start();
        await using mails = new JobQueue<string, string>(client, '/jobs/mail');
        await expect((await mails.add('nobody')).result()).rejects.toThrow('nobody is no address');
        const job = await mails.add('ann@example.org');
        await worker.program.prints('sending to ann');
        await worker.terminate();
        expect(await mails.getJob(job.id)).toMatchObject({ state: 'done' });
        expect(worker.program.stdout).toBe('sending to ann@example.org\nstopped\n');
      },
    },
  ],

  primes: [
    {
      shows: 'counts in a thread, and ends a cancelled job that would compute for hours',
      async run({ start, client }) {
        const worker = start();
        await using primes = new JobQueue<number, number>(client, '/jobs/primes');
        const endless = await primes.add(1e12);
        await eventually(async () => expect((await primes.counts()).running).toBe(1));
        expect(await primes.cancel(endless.id)).toBe(true);
        await expect(endless.result()).rejects.toThrow('JobCancelledError');
        expect(await (await primes.add(100)).result()).toBe(25);
        await worker.terminate();
      },
    },
  ],

  'follow-jobs': [
    {
      shows: 'shows the progress of a job, which another process cancels, and then runs its id again',
      async run({ start, finish, client }) {
        const worker = start();
        const watcher = start('render');
        await watcher.program.prints(/running \d+/);
        // A process takes longer to start than the job to run, if the machine is busy.
        await using videos = new JobQueue(client, '/jobs/videos');
        expect(await videos.cancel('intro')).toBe(true);
        expect(await watcher.program.exited).toBe(0);
        expect(watcher.program.stdout).toMatch(/\nfailed \d+\n$/);
        await worker.program.prints('intro has failed: JobCancelledError');
        expect(await finish('cancel')).toBe('false\n');
        expect(await finish('render')).toMatch(/\ndone 90\n$/);
        await worker.program.prints(/intro took \d{4,} ms/);
        await worker.terminate();
      },
    },
  ],

  'watch-queue': [
    {
      shows: 'prints the ends of jobs that another process has run or cancelled',
      async run({ start, client }) {
        const reader = start();
        await using videos = new JobQueue(client, '/jobs/videos');
        videos.work(() => undefined);
        // Nothing shows when the reader has begun.
        await eventually(async () => {
          await (await videos.add('intro.mp4')).result();
          expect(reader.program.stdout).toContain('is done');
        });
        await videos.add('outro.mp4', { id: 'outro', delayMs: 60_000 });
        await videos.cancel('outro');
        await reader.program.prints('outro has failed: JobCancelledError');
        await reader.terminate();
        expect(reader.program.stdout).not.toContain('missed');
      },
    },
  ],

  'job-limits': [
    {
      shows: "starts the small tenant's job second, and the large one's in their order",
      async run({ finish }) {
        const lines = (await finish()).trim().split('\n');
        const large = Array.from({ length: 12 }, (_, page) => `large tenant, page ${page}`);
        expect(lines).toEqual([large[0], 'small tenant, page 0', ...large.slice(1)]);
      },
    },
  ],

  'worker-concurrency': [
    {
      shows: 'runs as many jobs at once as it has set',
      async run({ finish }) {
        expect(await finish()).toBe('4 at once\n2 at once\n');
      },
    },
  ],

  'stored-schedules': [
    {
      shows: 'runs a schedule that another process has set, also after a crash, until it is removed',
      async run({ start, finish, server }) {
        expect(await finish('ann', '* * * * * *', 'Europe/Berlin')).toMatch(/^digest-ann is due at \S+\n$/);
        const first = start();
        await first.program.prints('digest for ann');
        await first.crash();
        const second = start();
        await second.program.prints(/digest for ann.*digest for ann/s);
        expect(await finish('ann')).toBe('');
        // If the kill came after the job's end, nothing has waited for the end of that session.
        await eventually(() => expect(server.sessions).toHaveLength(2));
        await second.terminate();
      },
    },
  ],

  queues: [
    deployment('shipping order3', ({ finish }, round) => finish(`order${round}`)),
    {
      shows: 'delivers each item to one consumer',
      async run({ start, finish, server, hasChildren }) {
        const consumers = [start(), start()];
        await eventually(() => expect(server.sessions).toHaveLength(3));
        await Promise.all([finish('books'), finish('tea')]);
        const shipped = () => consumers.flatMap(({ program }) => found(program, /shipping (\w+)/g)).sort();
        await eventually(() => expect(shipped()).toHaveLength(2));
        await hasChildren('/queues/orders', 0);
        await Promise.all(consumers.map((consumer) => consumer.terminate()));
        expect(shipped()).toEqual(['books', 'tea']);
      },
    },
  ],

  configuration: [
    {
      shows: 'applies a good value, and keeps it after a bad one',
      stderr: /^DeserializationError: .*\/settings.*maxItems.*\n$/,
      async run({ start, zkcli, client }) {
        const { program, terminate } = start();
        await program.prints('carts hold 10 items');
        await zkcli(0);
        await program.prints('carts hold 20 items');
        await zkcli(1);
        await program.prints('DeserializationError');
        await client.setData('/settings', '{"maxItems":30}');
        await program.prints('carts hold 30 items');
        await terminate();
        expect(found(program, /carts hold (\S+)/g)).toEqual(['10', '20', '30']);
      },
    },
  ],

  watching: [
    deployment('shop3 goes', ({ client }, round) => client.create(`/routes/shop${round}`, { parents: true })),
    {
      shows: 'follows a path that does not exist yet, also into a new session',
      stderr: /^zookeeper:framework lost the session: session 0x\w+ has ended on the servers\n$/,
      async run({ start, zkcli, client, server }) {
        const { program, terminate } = start();
        await program.prints('routes: 0');
        await zkcli(0);
        await zkcli(1);
        await program.prints('routes: 1\nshop goes to 10.0.0.7');
        for (const session of server.sessions) if (session !== client.sessionId) await server.expireSession(session);
        await client.setData('/routes/shop', '10.0.0.8');
        await program.prints('shop goes to 10.0.0.8');
        await terminate();
      },
    },
    {
      shows: 'ends at a throw, as the page warns, and leaves no session',
      stderr: /Error: planned failure/,
      async run({ start, throwOnce }) {
        await throwOnce();
        expect(await start().program.exited).toBe(1);
      },
    },
  ],

  waiting: [
    {
      shows: 'goes on when the znode is created, and ends when it is deleted',
      async run({ start, zkcli }) {
        const { program } = start();
        await program.prints('waiting');
        expect(program.stdout).toBe('waiting\n');
        await zkcli(0);
        await program.prints('ready');
        expect(program.stdout).not.toContain('gone');
        await zkcli(1);
        expect([await program.exited, program.stdout]).toEqual([0, 'waiting\nready\ngone\n']);
      },
    },
  ],

  discovery: [
    {
      shows: 'calls both instances, and drops the one that stops',
      async run({ start, hasChildren }) {
        const [one = '', two = ''] = (await freePorts(2)).map(String);
        const [first, second] = [start(one), start(two)];
        for (const { program } of [first, second])
          for (const port of [one, two]) await program.prints(`hello from ${port}`);
        await first.terminate();
        await hasChildren('/services/greeter', 1);
        const before = second.program.stdout.length;
        await eventually(() => expect(second.program.stdout.slice(before)).toContain(`hello from ${two}\n`.repeat(2)));
        await second.terminate();
      },
    },
  ],

  tracing: [
    {
      shows: "gives a request's trace to its job in another process",
      async run({ start }) {
        const [port] = await freePorts(1);
        const [worker, web] = [start(), start(String(port))];
        await web.program.prints('listening');
        for (const _ of [1, 2]) expect((await fetch(`http://127.0.0.1:${port}`, { method: 'POST' })).status).toBe(202);
        await worker.program.prints(/job in trace.*job in trace/s);
        await Promise.all([worker.terminate(), web.terminate()]);
        const traces = found(web.program, /request in trace (\w{32})/g);
        expect(new Set(traces).size).toBe(2);
        expect(found(worker.program, /job in trace (\w+)/g).sort()).toEqual(traces.sort());
        expect(worker.program.stdout).toContain("name: 'process /jobs/mail'");
      },
    },
  ],

  counters: [
    {
      shows: 'gives each of several runs another number',
      async run({ finish }) {
        const outputs = await Promise.all([finish(), finish(), finish()]);
        expect(outputs.sort()).toEqual(['invoice 1\n', 'invoice 2\n', 'invoice 3\n']);
      },
    },
  ],

  batches: [
    {
      shows: 'inserts in batches, also the rest that fills none',
      async run({ start, client }) {
        const worker = start(...Array(203).fill('home'));
        await using visits = new JobQueue(client, '/jobs/visits');
        await eventually(async () => expect((await visits.counts()).done).toBe(203));
        await worker.terminate();
        const sizes = found(worker.program, /inserted (\d+)/g).map(Number);
        expect(sizes.reduce((sum, size) => sum + size)).toBe(203);
        expect(Math.max(...sizes)).toSatisfy((size: number) => size > 1 && size <= 100);
      },
    },
    {
      shows: 'fails only the bad job of a batch',
      stderr: /^(zookeeper:.*a page has no name\n( .*\n)*)+$/,
      async run({ start, client }) {
        const worker = start('home', '', 'cart');
        await using visits = new JobQueue(client, '/jobs/visits');
        await eventually(async () => expect(await visits.counts()).toMatchObject({ done: 2, failed: 1 }));
        expect(await visits.getJobs('failed')).toMatchObject([{ data: '', attempts: 3 }]);
        await worker.terminate();
        expect(worker.program.stdout).toBe(`inserted 2\n${'inserted 0\n'.repeat(2)}`);
      },
    },
    {
      shows: 'leaves no job of a partial batch running on SIGTERM',
      async run({ start, client }) {
        const worker = start('home', 'cart');
        await using visits = new JobQueue(client, '/jobs/visits');
        await worker.program.prints('inserted');
        await visits.add('help');
        await eventually(async () => expect((await visits.counts()).waiting).toBe(0));
        await worker.terminate();
        const inserted = found(worker.program, /inserted (\d+)/g).reduce((sum, size) => sum + Number(size), 0);
        // A job that is claimed, but has not reached the loop yet, goes back.
        expect(await visits.counts()).toMatchObject({ done: inserted, waiting: 3 - inserted, running: 0 });
      },
    },
  ],

  outbox: [
    {
      shows: 'runs no second job for a row that its relay has not deleted, while the queue keeps the first',
      async run({ start, finish, client }) {
        const outbox = join(project, 'outbox');
        await using receipts = new JobQueue(client, '/jobs/receipts');
        await finish('ann@example.org');
        const [id] = readdirSync(outbox);
        const relayRow = async () => {
          const relay = start();
          await eventually(() => expect(readdirSync(outbox)).toEqual([]));
          await receipts.result(id);
          await relay.terminate();
          // This is what a crash before the deletion leaves.
          writeFileSync(join(outbox, id), 'ann@example.org');
          return relay.program.stdout;
        };
        expect([await relayRow(), await relayRow()]).toEqual(['sending to ann@example.org\n', '']);
        await receipts.remove(id);
        expect(await relayRow()).toBe('sending to ann@example.org\n');
      },
    },
  ],

  barriers: [
    {
      shows: 'begins when three are present, and does not count one that has stopped',
      async run({ start, hasChildren }) {
        const [first, stopped] = [start(), start()];
        await hasChildren('/barriers/load-test', 2);
        await stopped.terminate();
        const second = start();
        await hasChildren('/barriers/load-test', 2);
        expect(first.program.stdout + second.program.stdout).not.toContain('testing');
        for (const { program } of [first, second, start()]) {
          expect(await program.exited).toBe(0);
          expect(program.stdout).toBe('waiting for the others\ntesting\nall have finished\n');
        }
      },
    },
  ],
};

/** The guides that have a test file of their own, with their programs. */
const TESTED_ELSEWHERE = {
  'in-a-service': ['app.mts'],
  monitoring: ['monitored.mts'],
  nestjs: ['nest-app.mts'],
  nextjs: ['next.config.ts', 'lib/zookeeper.ts', 'app/mail/route.ts', 'instrumentation.ts', 'lib/start.ts'],
  simulate: ['billing.test.mts'],
  testing: ['leader.test.mts'],
};

const programs = (await Promise.all([...new Set(Object.keys(SCENARIOS).map(pageOf))].map(programsOfGuide))).flat();

beforeAll(() => saveAndCheck(programs));

it('each program has a scenario, and each guide has its program', () => {
  expect(programs.map(({ name }) => name)).toEqual(Object.keys(SCENARIOS));
});

it('no page has a program that no test runs', () => {
  const written = USER_PAGES.flatMap((page) =>
    Object.keys(programsOf(readFileSync(join(root, page), 'utf8'))).map((file) => `${page}: ${file}`),
  );
  const tested = [
    'docs/start/tutorial.md: worker.mts',
    ...programs.map(({ name }) => `docs/guides/${pageOf(name)}.md: ${name}.mts`),
    ...Object.entries(TESTED_ELSEWHERE).flatMap(([guide, files]) =>
      files.map((file) => `docs/guides/${guide}.md: ${file}`),
    ),
  ];
  expect(written.sort()).toEqual(tested.sort());
});

const cases = programs.flatMap((program) =>
  (SCENARIOS[program.name] ?? []).map((scenario) => ({ program, ...scenario })),
);

// Most of the time passes in the programs' own waits.
for (const { program, shows, run, stderr } of cases) {
  it.concurrent(`${program.name}.mts ${shows}`, (test) => play(program, run, { test, stderr }));
}
