/** `zkcli jobs` and `zkcli schedule`, as real processes beside real workers. */
// @module-tag long
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CREATOR_ALL_ACL, type CuratorFramework, connect } from 'zookeeper-client-ts';
import { bytes, JobQueue, readSchedule, schedule } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { Terminal, whyNoTerminal } from './terminal.fixture.ts';
import { ZKCLI, Zkcli } from './zkcli.fixture.ts';

let server: TestingServer;
let client: CuratorFramework;

beforeAll(async () => {
  server = await TestingServer.start();
  client = await connect(server.connectString);
  client.on('error', () => undefined);
});
afterAll(async () => {
  await client.close();
  await server.close();
});

const start = (...words: string[]) => new Zkcli(['-server', server.connectString, '-waitforconnection', ...words]);
const zkcli = (...words: string[]) => start(...words).finish();

/** Types the lines into one shell, and returns their answers. */
async function asJson(...lines: string[]) {
  const { out } = await start('--json').finish(`${lines.join('\n')}\n`);
  return out
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
}

const EVIL = 'x\x1b[2J\x9b\u202e\nERROR: forged';
/** Any control character but the end of a line. */
const UNSAFE = /[^\P{Cc}\n]|\u202e|^ERROR: forged/mu;

it('the help has the commands that need recipes, and the others load no recipes', async () => {
  expect((await zkcli('--help')).out).toMatch(/\tjobs path.*\t\tclean state.*\tlock path.*\tschedule path/s);
  const hook = `export const load = (url, context, next) => (process._rawDebug(url), next(url, context))`;
  const register = `import { register } from 'node:module'; register(${JSON.stringify(`data:text/javascript,${hook}`)})`;
  const loadedBy = async (...words: string[]) => {
    const wrapper = ['env', `NODE_OPTIONS=--import=data:text/javascript,${encodeURIComponent(register)}`];
    return (await new Zkcli(['-server', server.connectString, ...words], wrapper).finish()).err;
  };
  // Only the recipes import it.
  expect(await loadedBy('jobs', '/none')).toContain('croner');
  expect(await loadedBy('get', '/')).not.toContain('croner');
});

it.skipIf(whyNoTerminal() !== undefined)('the tab key completes them', async () => {
  await using terminal = new Terminal([process.execPath, ZKCLI, '-server', server.connectString], {
    ZKCLI_HISTFILE: '',
  });
  await terminal.sees('(CONNECTED) 0] ');
  terminal.type('sched\t');
  await terminal.sees('schedule ');
});

it('no subcommand creates a znode at a mistyped path', async () => {
  await client.create('/plain', { data: 'text' });
  const jobs = ['', 'list failed', 'get a', 'add 1', 'retry a', 'retry-all', 'promote a', 'cancel a', 'remove a'];
  const lines = ['/none/below', '/plain'].flatMap((path) => [
    ...[...jobs, 'clean done', 'pause', 'resume', 'schedules'].map((words) => `jobs ${path} ${words}`),
    ...['', 'run', 'pause', 'resume'].map((words) => `schedule ${path} ${words}`),
  ]);
  const [before, ...answers] = await asJson('ls -R /', ...lines, 'ls -R /');
  expect(answers.pop()).toEqual(before);
  expect(answers.map(({ error }) => `${error.code} ${error.message.slice(0, 11)}`)).toEqual(
    lines.map(() => 'NO_NODE there is no'),
  );
  expect(await zkcli('jobs', '/none', 'pause')).toEqual({
    code: 1,
    out: '',
    err: expect.stringContaining('there is no job queue at /none'),
  });
});

describe('zkcli jobs', () => {
  it('shows trouble first, then the counts, the limits and the workers', async () => {
    await using queue = new JobQueue(client, '/status');
    await queue.configure({ concurrency: 4, rate: { max: 100, perMs: 1000 } });
    await queue.add(1);
    expect((await zkcli('jobs', '/status')).out).toMatch(
      /^(HINT|ERROR): One job waits, and no worker is up\.\n\nwaiting +1\n.*paused +no\nworkers +0\nlimits +4 at once, 100 in 1 s\n$/s,
    );
    queue.work(() => undefined);
    await expect.poll(() => queue.counts()).toMatchObject({ done: 1 });
    expect((await zkcli('jobs', '/status')).out).toMatch(
      new RegExp(`^Nothing needs attention.*WORKER.*:${process.pid} `, 's'),
    );
    expect(JSON.parse((await zkcli('--json', 'jobs', '/status', 'status')).out)).toMatchObject({
      troubles: [],
      counts: { done: 1 },
      isPaused: false,
      workers: [{ running: 0, startedAt: expect.any(Number) }],
      limits: { concurrency: 4 },
    });
  });

  it('adds, lists and edits jobs', async () => {
    await using queue = new JobQueue(client, '/edit');
    await queue.setSchedule('yearly', { everyMs: 365 * 86_400_000 }, 'tick');
    const run = (...lines: string[]) => asJson(...lines.map((line) => `jobs /edit ${line}`));
    expect(
      await run(
        `add '{"to":"a"}' -id a -priority -3 -key k`,
        'add 2 -id a',
        'add 3 -id b -delay 12h',
        'add 4 -id c',
        'add 5 -id d',
        'get b',
        'promote b',
        'promote b',
        'cancel c',
        'remove d',
        'get d',
        'list waiting -offset 1 -limit 1',
        'schedules',
        'pause',
      ),
    ).toMatchObject([
      { id: 'a', outcome: 'added' },
      { id: 'a', outcome: 'ignored' },
      ...[{ id: 'b' }, { id: 'c' }, { id: 'd' }],
      { job: { state: 'delayed', data: '3', dueAt: expect.toSatisfy((at) => at > Date.now() + 11 * 3_600_000) } },
      { id: 'b' },
      { error: { code: 'RECIPE_STATE', message: expect.stringContaining('is waiting') } },
      ...[{ id: 'c' }, { id: 'd' }],
      { error: { code: 'JOB_NOT_FOUND' } },
      { jobs: [{ id: 'b' }] },
      { schedules: [{ name: 'yearly', data: '"tick"', tick: expect.any(Number) }] },
      { isPaused: true },
    ]);
    expect(await queue.getJob('a')).toMatchObject({ data: { to: 'a' }, priority: -3, key: 'k' });
    expect(await queue.isPaused()).toBe(true);
    await run('resume');
    const stop = queue.work(() => Promise.reject(new Error('no')), { attempts: 1 });
    await expect.poll(() => queue.counts()).toMatchObject({ failed: 3 });
    await stop();
    expect(await run('retry a', 'retry-all', 'clean failed -older 1h', 'clean failed', '')).toMatchObject([
      ...[{ id: 'a' }, { count: 1 }, { count: 0 }, { count: 1 }],
      { counts: { waiting: 2, failed: 0 } },
    ]);
  });

  it('counts dependent jobs, shows what they wait for and when they expire, and cancels and removes them', async () => {
    await using pages = new JobQueue(client, '/pages');
    await using books = new JobQueue(client, '/books');
    const ids = [EVIL, ...Array.from({ length: 102 }, (_, at) => `page-${at}`)];
    const after = await pages.addBulk(ids.map((id) => ({ id, data: 1 })));
    const expiresAt = new Date('2099-01-01T00:00:00Z');
    await books.add(1, { id: 'book', after, expiresAt });
    for (const id of ['shelf', 'poster', 'review']) await books.add(1, { id, after: ['book'] });
    const { out } = await start().finish('jobs /books\njobs /books list dependent\njobs /books get book\n');
    expect(out).toMatch(/Nothing needs attention.*\ndelayed +0\ndependent +4\nrunning +0\n/s);
    expect(out).toMatch(
      /EXPIRES .* WAITS FOR\nbook .* 2099-01-01T00:00:00Z .* in \/pages and 102 more\nshelf .* book\n/,
    );
    expect(out).toMatch(
      /\nexpires +2099-01-01T00:00:00Z\n.*\nWAITS FOR +QUEUE\nx\\u001b.*\npage-98 +\/pages\nand 3 more/s,
    );
    expect(out).not.toMatch(UNSAFE);
    const lines = ['get book', 'find shelf', 'cancel shelf', 'remove poster', 'clean dependent -match review', ''];
    expect(await asJson(...lines.map((line) => `jobs /books ${line}`))).toMatchObject([
      { job: { expiresAt: Number(expiresAt), waitsFor: ids.map((id) => ({ queue: '/pages', id })) } },
      { jobs: [{ id: 'shelf', state: 'dependent' }] },
      ...[{ id: 'shelf' }, { id: 'poster' }, { count: 1 }, { counts: { dependent: 1, failed: 1 } }],
    ]);
    for (const queue of [books, pages]) await queue.destroy();
  });

  it('finds jobs in all states, and retries and removes only the matches', async () => {
    await using queue = new JobQueue<string>(client, '/find');
    for (const [id, data] of Object.entries({ a: 'Acme', b: 'Bolt', c: 'Core' })) await queue.add(data, { id });
    const stop = queue.work(({ id }) => Promise.reject(new Error(id === 'b' ? 'timeout' : 'no')), { attempts: 1 });
    await expect.poll(() => queue.counts()).toMatchObject({ failed: 3 });
    await stop();
    await queue.add('', { id: 'd', key: 'acme' });
    const lines = [
      'find acme',
      'find --limit 1 acme',
      'list failed --match=bolt',
      'retry-all -match timeout',
      'clean failed -match acme',
      'list failed',
    ];
    expect(await asJson(...lines.map((line) => `jobs /find ${line}`))).toMatchObject([
      { jobs: [{ id: 'd' }, { id: 'a' }] },
      ...[{ jobs: [{ id: 'd' }] }, { jobs: [{ id: 'b' }] }, { count: 1 }, { count: 1 }, { jobs: [{ id: 'c' }] }],
    ]);
  });

  it('lists and finds all jobs, unless it has a limit', async () => {
    await using queue = new JobQueue<string>(client, '/many');
    await queue.addBulk(Array.from({ length: 130 }, () => ({ data: 'acme' })));
    const answers = await asJson('jobs /many list waiting', 'jobs /many find acme', 'jobs /many find acme -limit 101');
    await queue.destroy();
    expect(answers.map(({ jobs }) => jobs.length)).toEqual([130, 130, 101]);
  });

  it('lists the queues, and takes --limit and --json anywhere', async () => {
    await using first = new JobQueue(client, '/app/a');
    await using second = new JobQueue(client, '/app/deep/b');
    await first.add(1);
    await second.configure({ rate: { max: 9, perMs: 1000, burst: 5 }, perKey: { ordered: false } });
    expect((await zkcli('jobs')).out).toMatch(/^QUEUE +WAITING.*\n\/app\/a +1 .* no\n\/app\/deep\/b +0 /);
    for (const line of ['--limit 1 jobs --json', 'jobs /app --json queues --limit=1'])
      expect(JSON.parse((await zkcli(...line.split(' '))).out)).toMatchObject({ queues: [{ path: '/app/a' }] });
    const { out } = await start().finish(
      'jobs /app/a add 2 -id --json\njobs /app/a --json remove -- --json\njobs /app/deep/b\n',
    );
    expect(out).toContain('Added job --json\n{"path":"/app/a","id":"--json"}\n');
    expect(out).toMatch(/9 in 1 s \(bursts of 5\), .*no order within a key/);
    expect(await zkcli('--limit', '1', 'ls', '/')).toMatchObject({ code: 2 });
  });

  it('refuses wrong words with the remedy', async () => {
    const refusals = {
      'retyr a': 'It has: status, list',
      'list broken': 'one of waiting, delayed',
      'clean running': 'one of waiting, delayed, dependent, failed, done',
      'clean done -older 7': '-older takes a time',
      'clean done -limit 7': 'jobs path clean state [-older time]',
      'remove a b': 'jobs path remove id',
      'list done -limit many': '-limit takes a whole number',
      'clean failed -match ""': 'search text is empty',
      'clean failed --match=': 'search text is empty',
      'clean failed -match': 'Missing argument',
      'clean failed -match --json': 'search text is missing',
      'clean failed acme': 'jobs path clean state',
      'retry-all -match " "': 'search text is empty',
      'find a -limit 0': 'at least 1',
      'add {a:1}': 'pass -bytes',
      add: 'either the data or -file',
    };
    const answers = await asJson(...Object.keys(refusals).map((words) => `jobs /none ${words}`));
    expect(answers).toEqual(
      Object.values(refusals).map((text) => ({ error: { code: 'COMMAND', message: expect.stringContaining(text) } })),
    );
  });

  it('carries bytes exactly, and escapes what others have written', async () => {
    await using queue = new JobQueue(client, '/bytes', { serializer: bytes });
    await queue.add(Buffer.from(EVIL), { id: EVIL, key: EVIL });
    const stop = queue.work(() => Promise.reject(new Error(EVIL)), { attempts: 1 });
    await expect.poll(() => queue.counts()).toMatchObject({ failed: 1 });
    await stop();
    for (const words of [
      ['list', 'failed'],
      ['find', EVIL],
      ['get', EVIL],
      ['retry', EVIL],
    ]) {
      const { out } = await zkcli('jobs', '/bytes', ...words);
      expect(out).toContain('x\\u001b[2J');
      expect(out).not.toMatch(UNSAFE);
    }
    expect((await zkcli('--raw', 'jobs', '/bytes', 'get', EVIL)).out).toBe(EVIL);
    const { out: id } = await start('--raw', 'jobs', '/bytes', 'add', '-bytes', '-file', '-').finish(
      Buffer.of(0xff, 0),
    );
    expect(await asJson(`jobs /bytes get ${id}`)).toMatchObject([{ job: { dataBase64: '/wA=' } }]);
  });

  it('uses the identities of addauth, and keeps a protected queue protected', async () => {
    await using owner = await connect(server.connectString, {
      authorization: [{ scheme: 'digest', auth: 'app:secret' }],
      aclProvider: { getDefaultAcl: () => CREATOR_ALL_ACL, getAclForPath: () => CREATOR_ALL_ACL },
    });
    await using queue = new JobQueue(owner, '/protected');
    await queue.add(1);
    const add = 'jobs /protected add 2 -id b';
    expect(await asJson(add, 'addauth digest app:secret', add, 'connect', add)).toMatchObject([
      ...[{ error: { code: 'NO_AUTH' } }, {}, { outcome: 'added' }, {}],
      { error: { code: 'NO_AUTH' } },
    ]);
    await expect(client.getData('/protected/jobs/b')).rejects.toMatchObject({ code: 'NO_AUTH' });
  });
});

it('zkcli schedule runs, shows, pauses and resumes a schedule', async () => {
  const timing = { cron: '0 0 29 2 *', timeZone: 'Europe/Berlin', catchUp: 'skip' } as const;
  await using _instance = schedule(client, '/report', timing, () => Promise.reject(new Error(EVIL)));
  await expect.poll(() => readSchedule(client, '/report')).toMatchObject({ cron: timing.cron });
  expect(await zkcli('schedule', '/report', 'run')).toEqual({ code: 0, out: 'Requested a run of /report\n', err: '' });
  await expect.poll(async () => (await readSchedule(client, '/report'))?.runs[0]?.outcome).toBe('failed');
  const { out } = await zkcli('schedule', '/report');
  expect(out).toMatch(
    /^ERROR: .*\n\ntiming +0 0 29 2 \* \(Europe\/Berlin\)\n.*next run .*OUTCOME.*failed \(manual\).*x\\u001b/s,
  );
  expect(out).not.toMatch(UNSAFE);
  expect(await asJson(...['pause', '', 'resume', 'status'].map((words) => `schedule /report ${words}`))).toMatchObject([
    { isPaused: true },
    { isPaused: true, troubles: [] },
    { isPaused: false },
    { isPaused: false, troubles: [{ code: 'failing-schedule' }], nextRunAt: expect.any(Number) },
  ]);
});
