/** The release's examples and the programs of its manual, unchanged, as processes with today's package. */
import { mkdtempSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { connect, DistributedQueue, JobQueue, json, RetryForever, ServiceDiscovery } from 'curator-ts';
import { TestingServer } from 'curator-ts/testing';
import { beforeAll, expect, inject, it } from 'vitest';
import { freePort } from '../../support/process/free-ports.fixture.ts';
import { eventually, startProgram } from '../../support/process/program.fixture.ts';
import { run } from '../../support/process/user.fixture.ts';
import { codeOf, compilePrograms } from './manual.ts';

const project = inject('project');

/** A program that ends by itself. Each line of its output is that text, or matches that pattern. */
const prints =
  (...lines) =>
  async ({ finish }) =>
    expect((await finish()).trimEnd().split('\n')).toEqual(
      lines.map((line) => (line instanceof RegExp ? expect.stringMatching(line) : line)),
    );

/**
 * A program that runs until SIGTERM. It must work at its start, after a restart of the server, and after the loss of its session.
 * @param exit its exit code, or the signal that ends it
 * @param works resolves when the program has done new work
 * @param badData a znode that holds broken JSON before the start
 */
const service =
  (exit, works, { badData, start = (stage) => stage.start() } = {}) =>
  async (stage) => {
    const { server, client } = stage;
    if (badData !== undefined) await client.create(badData, { data: '{"broken', parents: true });
    const program = await start(stage);
    const sessions = () => server.sessions.filter((id) => id !== client.sessionId);
    await works({ ...stage, program, round: 1 });

    await server.restart();
    await works({ ...stage, program, round: 2 });

    const lost = sessions();
    await Promise.all(lost.map((id) => server.expireSession(id)));
    await eventually(() => expect(sessions()).not.toEqual([]));
    await works({ ...stage, program, round: 3 });

    expect(await program.stop('SIGTERM')).toBe(exit);
    expect(sessions()).toEqual([]);
  };

const printsAgain =
  (text) =>
  ({ program }) => {
    const { length } = program.stdout;
    return eventually(() => expect(program.stdout.slice(length)).toContain(text));
  };

const checksOut = ({ answers, round }) => answers(`POST /carts/${round}/checkout`, `{"id":"${round}","paid":true}`);

const runsMails = service(
  'SIGTERM',
  async ({ finish, round }) => expect(await finish(`${round}@example.org`)).toBe(`sent to ${round}@example.org\n`),
  {
    async start({ client, start }) {
      const job = await new JobQueue(client, '/jobs/mail').add('nobody');
      const program = start();
      await expect(job.result()).rejects.toThrow('nobody is no address');
      return program;
    },
  },
);

const ITEMS = '/queues/work';

const runsItems = service(
  0,
  async ({ client, program, round }) => {
    await new DistributedQueue(client, ITEMS, { serializer: json() }).put({ id: `job ${round}`, workMs: 1 });
    await program.prints(`has done job ${round}`);
  },
  { badData: `${ITEMS}/queue-0000000000` },
);

const passesInNode = async ({ finish }) => expect(await finish()).toMatch(/\bpass [1-9]/);

async function passesInVitest({ node, file }) {
  const patience = ['--testTimeout=120000', '--expect.poll.timeout=60000'];
  const vitest = node('../node_modules/vitest/vitest.mjs', 'run', '--root=../manual/dist', ...patience, file);
  expect(await vitest.exited).toBe(0);
}

/** How each program is run, or why it isn't. */
const DRIVERS = {
  'examples/quick-start.ts': async ({ start }) => {
    const program = start();
    await Promise.all(
      ['leading, with fencing token', 'importing', 'sending to ann@example.org', 'greeting: hello'].map(program.prints),
    );
    expect([await program.stop('SIGTERM'), program.stderr]).toEqual(['SIGTERM', '']);
  },
  'examples/transactions.ts': prints(
    'savings 0, current 100, after 10 transfers',
    'refused as a whole: OK, BAD_VERSION',
  ),
  'examples/locks.ts': prints(
    'the report has 6 lines',
    'without waiting: taken',
    /^\/example\/report was not granted within 100 ms: /,
    'carol holds the lock: false',
    'refused, somebody else has had the lock since: carol goes on regardless',
    '2 presses run, a third one has to wait',
    'both locks held: true',
  ),
  'examples/read-write-lock.ts': prints(
    'readers at the same time: 2',
    'bob reads: apples, pears',
    'alice still reads: true; bob could write: false',
    'from reading to writing: refused',
  ),
  'examples/queue.ts': prints('alpha was killed with jobs in hand: SIGKILL', /^200 jobs were put, 200 were done, /),
  'examples/service-discovery.ts': prints(
    'services: greeter',
    'hello from one, hello from two, hello from one',
    'hello from two, hello from two, hello from two, hello from two',
    'announced: 2, given: 1',
    'versions: one 1.0, two 1.1',
    'all gone',
  ),
  'examples/watch-streams.ts': async ({ finish }) => {
    const output = await finish();
    expect(output.match(/^limit: .*$/gm).at(-1)).toBe('limit: 20');
    expect(output).toMatch(
      /\+alpha.*SUSPENDED.*RECONNECTED.*tree: current \/workers\/bravo\ntree: synced \/workers\n$/s,
    );
  },
  'examples/ten-tests.ts': passesInNode,
  'examples/simulated-bugs.ts': passesInNode,
  'examples/master-selector.ts': service(
    0,
    async (stage) => {
      await stage.program.prints('joined with');
      await printsAgain('leads, with fencing token')(stage);
    },
    { badData: '/MASTER_SELECTOR/stranger' },
  ),
  'examples/scheduler.ts': service(0, async ({ client }) => {
    const runs = async () => (await client.checkExists('/scheduler/runs'))?.numChildren ?? 0;
    const before = await runs();
    await eventually(async () => expect(await runs()).toBeGreaterThan(before));
  }),
  'examples/job-worker.ts': runsMails,
  'examples/queue-worker.ts': runsItems,
  'examples/live-configuration.ts': service(
    0,
    async ({ answers, store, round }) => {
      await answers('GET /', round === 1 ? 'hello' : `hello ${round - 1}`);
      await store('/greeter/config', { greeting: `hello ${round}` });
      await answers('GET /', `hello ${round}`);
    },
    {
      badData: '/greeter/config',
      async start({ start }) {
        const program = start();
        await program.prints('/greeter/config');
        return program;
      },
    },
  ),
  'examples/price-service.ts': service(0, async ({ client, program, answers, port }) => {
    await program.prints('is found at');
    const discovery = new ServiceDiscovery(client, '/shop/services');
    await eventually(async () => expect(await discovery.queryForInstances('prices')).toMatchObject([{ port }]));
    await answers('GET /', '100');
  }),
  'examples/gateway.ts': service(
    0,
    async ({ node, answers, store, round }) => {
      const prices = node('--eval', 'process.env.PORT = 0; import("../examples/dist/price-service.js")');
      await prices.prints('is found at');
      await store('/shop/settings', { currency: `coin ${round}` });
      await answers('GET /', `"price":100,"currency":"coin ${round}"`);
      expect(await prices.stop()).toBe(0);
    },
    { badData: '/shop/services/prices/stranger' },
  ),
  'examples/monitored-service.ts': service(0, async ({ program, answers, round }) => {
    await answers(`POST /orders/${round}`, 'accepted');
    await program.prints(`"order":"${round}","msg":"booked"`);
    await program.prints('"span":"acquire lock"');
    await answers('GET /metrics', 'zookeeper_election_leading{path="/shop/master"} 1');
  }),
  'examples/nestjs/src/main.ts': async (stage) => {
    const cwd = join(project, 'examples/nestjs');
    await run(join(project, 'node_modules/.bin/tsc'), [], { cwd });
    const works = async ({ program, answers, round }) => {
      await answers('GET /ready', '"zookeeper":{"status":"up"');
      await checksOut({ answers, round });
      await program.prints(`sent: receipt for cart ${round}`);
      await program.prints('reading the prices');
    };
    await service('SIGTERM', works, { start: ({ node }) => node(join(cwd, 'dist/src/main.js')) })(stage);

    const config = {
      rootDir: join(cwd, 'dist'),
      transform: {},
      testTimeout: 120_000,
      cacheDirectory: join(cwd, 'cache'),
    };
    const jest = stage.node(
      '--experimental-vm-modules',
      '../../node_modules/jest/bin/jest.js',
      '--runInBand',
      `--config=${JSON.stringify(config)}`,
    );
    expect(await jest.exited).toBe(0);
  },

  'manual/shared.mts': async ({ start }) => {
    const first = start();
    await first.prints('leads, with token');
    const second = start();
    await first.stop('SIGKILL');
    await second.prints('leads, with token');
    expect([await second.stop('SIGTERM'), second.stderr]).toEqual(['SIGTERM', '']);
  },
  // The session outlasts the wait, so the successor leads only because it can prove that the leader is dead.
  'manual/failover.mts': async ({ start, client }) => {
    const first = start();
    await first.prints('leads with token');
    const second = start();
    await eventually(async () => expect(await client.getChildren('/billing/leader')).toHaveLength(2));
    const killedAt = performance.now();
    await first.stop('SIGKILL');
    await second.prints('leads with token');
    expect(performance.now() - killedAt).toBeLessThan(30_000);
    expect(await second.stop('SIGTERM')).toBe('SIGTERM');
  },
  'manual/client.mts': prints('CONNECTED, after the start', 'apples: 9'),
  'manual/locks.mts': prints(/^importing with token \d+$/, 'imported'),
  'manual/counters.mts': async ({ finish }) =>
    expect((await Promise.all([finish(), finish()])).sort()).toEqual(['invoice 1\n', 'invoice 2\n']),
  'manual/barriers.mts': (stage) =>
    Promise.all([stage, stage, stage].map(prints('waiting for the others', 'testing', 'all have finished'))),
  'manual/leader.test.mts': passesInVitest,
  'manual/billing.test.mts': passesInVitest,
  'manual/worker.mts': service('SIGTERM', printsAgain('sending invoices')),
  'manual/leader.mts': service('SIGTERM', printsAgain('sending invoices'), { badData: '/billing/leader/stranger' }),
  'manual/schedules.mts': service('SIGTERM', printsAgain('report for'), {
    badData: '/schedules/report-schedule-state',
    async start({ start, client }) {
      const program = start();
      // A later version may have written that state, so the schedule waits until somebody repairs it.
      await program.prints('DeserializationError');
      await client.delete('/schedules/report-schedule-state');
      return program;
    },
  }),
  'manual/jobs.mts': runsMails,
  'manual/stream.mts': service('SIGTERM', async ({ client, round }) => {
    const job = await new JobQueue(client, '/jobs/mail').add(`${round}@example.org`);
    expect(await job.result()).toBe(`sent to ${round}@example.org`);
  }),
  'manual/batches.mts': service('SIGTERM', async ({ client }) => {
    const [bad, ...good] = await new JobQueue(client, '/jobs/visits').addBulk(
      ['', '/a', '/b'].map((data) => ({ data })),
    );
    await Promise.all(good.map((job) => job.result()));
    await expect(bad.result()).rejects.toThrow('a page has no name');
  }),
  'manual/outbox.mts': service('SIGTERM', async ({ program, finish, round }) => {
    await finish(`${round}@example.org`);
    await program.prints(`sending to ${round}@example.org`);
  }),
  'manual/tracing.mts': service('SIGTERM', async ({ program, start, port }) => {
    const web = start(String(port));
    await web.prints('listening');
    expect((await fetch(`http://127.0.0.1:${port}`, { headers: { connection: 'close' } })).status).toBe(202);
    await web.prints(/request in trace \w{32}/);
    await program.prints(`job in trace ${/request in trace (\w+)/.exec(web.stdout)[1]}`);
    expect(await web.stop()).toBe('SIGTERM');
  }),
  // The driver calls the files as Next.js does.
  'manual/instrumentation.ts': service(
    'SIGTERM',
    async ({ node, program, round }) => {
      const web = `
        const { POST } = await import('../manual/dist/app/mail/route.js');
        const { status } = await POST(new Request('http://shop', { method: 'POST', body: '${round}@example.org' }));
        await globalThis.curatorClient.close();
        process.exitCode = status;`;
      expect(await node('--input-type=module', '--eval', web).exited).toBe(202);
      await program.prints(`sent to ${round}@example.org`);
    },
    {
      start: ({ node, file }) =>
        node('--eval', `process.env.NEXT_RUNTIME = 'nodejs'; import('${file}').then(({ register }) => register())`),
    },
  ),
  'manual/lib/start.ts': 'it runs as a part of instrumentation.ts',
  'manual/lib/zookeeper.ts': 'it runs as a part of instrumentation.ts',
  'manual/app/mail/route.ts': 'it runs as a part of instrumentation.ts',
  'manual/next.config.ts': 'it only has a setting of Next.js',
  'manual/primes.mts': service('SIGTERM', async ({ client }) => {
    const job = await new JobQueue(client, '/jobs/primes').add(100);
    expect(await job.result()).toBe(25);
  }),
  'manual/job-limits.mts': async ({ finish }) => {
    const lines = (await finish()).trimEnd().split('\n');
    const small = lines.indexOf('small tenant, page 0');
    // The large tenant has two places.
    expect([1, 2]).toContain(small);
    expect(lines.toSpliced(small, 1)).toEqual(Array.from({ length: 12 }, (_, page) => `large tenant, page ${page}`));
  },
  'manual/stored-schedules.mts': service('SIGTERM', async ({ program, finish, round }) => {
    expect(await finish(`user${round}`, '* * * * * *', 'Europe/Berlin')).toContain(`digest-user${round} is due at`);
    await program.prints(`digest for user${round} at`);
    expect(await finish(`user${round}`)).toBe('');
  }),
  'manual/follow-jobs.mts': service(
    'SIGTERM',
    async ({ program, finish, round }) => {
      expect(await finish('render', `film ${round}`)).toMatch(/^running \d+\n.*^done/ms);
      await program.prints(`film ${round} took`);
    },
    {
      // Without a worker, the job can't end before it is cancelled.
      async start({ start, finish }) {
        const follower = start('render');
        await follower.prints('waiting');
        expect([await finish('cancel'), await follower.exited]).toEqual(['true\n', 0]);
        expect(follower.stdout).toContain('failed');
        return start();
      },
    },
  ),
  // The loss of the session ends the work of all six keys, which then begins again.
  'manual/shards.mts': service('SIGTERM', ({ program, round }) =>
    eventually(() => {
      const [begun, ended] = ['serving ', 'done with '].map((text) => program.stdout.split(text).length - 1);
      expect(begun - ended).toBe(6);
      if (round === 3) expect(ended).toBeGreaterThanOrEqual(6);
    }),
  ),
  'manual/queues.mts': service(
    'SIGTERM',
    async ({ program, finish, round }) => {
      await finish(`order ${round}`);
      await program.prints(`shipping order ${round}`);
    },
    { badData: '/queues/orders/queue-0000000000' },
  ),
  'manual/configuration.mts': service(
    'SIGTERM',
    async ({ program, store, round }) => {
      await program.prints(/carts hold 10 items.*DeserializationError/s);
      await store('/settings', { maxItems: round });
      await program.prints(`carts hold ${round} items`);
    },
    { badData: '/settings' },
  ),
  'manual/watching.mts': service('SIGTERM', async ({ program, store, round }) => {
    await store('/routes/shop', round);
    await program.prints(`shop goes to ${round}`);
  }),
  'manual/discovery.mts': service('SIGTERM', printsAgain('hello from'), {
    badData: '/services/greeter/stranger',
    start: ({ start, port }) => start(String(port)),
  }),
  'manual/monitored.mts': service('SIGTERM', ({ answers }) =>
    answers('GET /metrics', 'zookeeper_election_leading{path="/master"} 1'),
  ),
  'manual/app.mts': service('SIGTERM', checksOut),
  'manual/console-app.mts': service('SIGTERM', ({ port }) =>
    eventually(async () => {
      const ask = (cookie) =>
        fetch(`http://127.0.0.1:${port}/admin/jobs`, { headers: { cookie, connection: 'close' } });
      expect((await ask('role=guest')).status).toBe(403);
      const page = await ask('role=admin');
      expect([page.status, await page.text()]).toEqual([200, expect.stringContaining('<script')]);
    }),
  ),
  'manual/nest-app.mts': service('SIGTERM', printsAgain('sending the report for')),
};

/** The text of each program of a project, by its name. */
function programsOf(folder) {
  const examples = readdirSync(join(folder, 'examples'), { recursive: true }).filter((path) =>
    /^([^/]+|.*\/main)\.ts$/.test(path),
  );
  return Object.fromEntries([
    ...examples.map((path) => [`examples/${path}`, readFileSync(join(folder, 'examples', path), 'utf8')]),
    ...Object.entries(codeOf(folder).programs).map(([file, code]) => [`manual/${file}`, code]),
  ]);
}

it('each driver has its program', () => {
  expect(Object.keys(DRIVERS).filter((name) => !(name in programsOf(project)))).toEqual([]);
});

beforeAll(() => compilePrograms(project));

it.concurrent.for(Object.entries(programsOf(project)))('%s works', async ([name, code], test) => {
  const drive = DRIVERS[name] ?? expect.unreachable(`${name} needs a driver`);
  test.skip(typeof drive === 'string', drive);

  // The programs ask for short sessions, which a busy machine would end at a time of its own choosing.
  await using server = await TestingServer.start({ minSessionTimeoutMs: 60_000, maxSessionTimeoutMs: 60_000 });
  await using client = await connect(server.connectString, { retry: new RetryForever(50) });
  const port = await freePort();
  const place = { CONNECT: server.connectString, ZOOKEEPER: server.connectString, HOST: '127.0.0.1', PORT: `${port}` };
  // These programs start a server of their own, unless they are given one. Some wait for a short session to end.
  if (code.includes('with yours') || name === 'manual/shared.mts') place.CONNECT = undefined;
  const env = { ...place, HOLD_MS: '200', PERIOD_MS: '200', CRON: '* * * * * *', CURATOR_SEED: '1' };
  const file = join(project, name.replace('/', '/dist/').replace(/ts$/, 'js'));
  // Several programs keep their data in `./data`.
  const cwd = mkdtempSync(join(project, 'run-'));
  const node = (...words) => {
    const program = startProgram(process.execPath, words, { cwd, env, test });
    test.onTestFailed(({ task }) => {
      task.result.errors[0].message += `\n\n${words.join(' ')} printed:\n${(program.stdout + program.stderr).slice(-2_000)}`;
    });
    return program;
  };
  await drive({
    server,
    client,
    port,
    file,
    node,
    start: (...words) => node(file, ...words),
    async finish(...words) {
      const program = node(file, ...words);
      expect(await program.exited).toBe(0);
      return program.stdout;
    },
    store: (path, value) => client.create(path, { data: JSON.stringify(value), parents: true, orSetData: true }),
    answers: (request, text) =>
      eventually(async () => {
        const [method, path] = request.split(' ');
        const response = await fetch(`http://127.0.0.1:${port}${path}`, { method, headers: { connection: 'close' } });
        expect(await response.text()).toContain(text);
      }),
  });
});
