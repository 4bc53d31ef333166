/** The search of `npm run sim`, on scenarios that pass, fail, crash and hang on purpose. */
// @module-tag long
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { root, write } from '../../support/process/user.fixture.ts';
import { Search } from '../../tools/search.js';

/** @param profiles the body of each profile's `run`, which sees `seed` */
async function search(profiles, options, env = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'search-'));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const tests = Object.entries(profiles).map(
    ([name, body]) => `it('${name}', seeded(), () => runSeeds({ name: '${name}', file: 'trial.test.ts', covers: [],
      async run(seed) { ${body}; return new Map(); } }));`,
  );
  await write(folder, {
    'vitest.config.mjs': `export default ${JSON.stringify({ root: folder, test: { globals: true, tags: [{ name: 'seeds' }] } })}`,
    'trial.test.ts': `import { writeFileSync } from 'node:fs';
      import { runSeeds, seeded } from ${JSON.stringify(join(root, 'test/support/simulator/seeds.fixture.ts'))};
      const PID_FILE = ${JSON.stringify(join(folder, 'pid'))};
      const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));
      it('takes no seed', () => expect.unreachable());
      ${tests.join('\n')}`,
  });
  const lines = [];
  const log = vi.spyOn(console, 'log').mockImplementation((line) => lines.push(line));
  onTestFinished(() => log.mockRestore());
  const runs = [{ files: ['trial.test.ts'], env, config: join(folder, 'vitest.config.mjs') }];
  const searching = new Search(runs, { first: 100, count: Infinity, ms: Infinity, jobs: 1, ...options });
  const output = () => lines.join('\n');
  return { searching, output, isWell: searching.run(), pid: () => Number(readFileSync(join(folder, 'pid'), 'utf8')) };
}

it('a search runs each seed once, also on several cores, and no other test', async () => {
  const { isWell, output } = await search({ one: '', other: '' }, { count: 5, jobs: 2 });
  expect(await isWell, output()).toBe(true);
  expect(output()).toMatch(/ 5 {2}trial, one\n +5 {2}trial, other\n10 seeds from 100 on, 2 profiles, 0 failures/);
});

it('a search prints a failure at once with its replay, goes on, and ends a busy seed when it is stopped', async () => {
  const faulty = `if (seed === 101) throw new Error('planned');
    if (seed === 103) { writeFileSync(PID_FILE, String(process.pid)); for (;;); }`;
  const { searching, isWell, output, pid } = await search({ faulty }, { count: 10 }, { SIM_POLICY: 'proven' });
  await expect.poll(pid).toBeGreaterThan(0);
  await expect
    .poll(output)
    .toBe(
      "FAILED trial (proven), faulty: seed 101: Error: planned\n  replay: SIM_POLICY=proven SIM_SEED=101 SIM_SEEDS=1 npx vitest run trial.test.ts -t 'faulty'",
    );
  searching.stop();
  expect(await isWell).toBe(false);
  expect(output()).toContain('1 failures');
  await expect.poll(() => isRunning(pid())).toBe(false);
});

it.each([
  ['hangs', 'for (;;);', 'nothing has ended for 15 s'],
  ['crashes', "process.kill(process.pid, 'SIGKILL'); await sleep(60_000)", 'Worker exited unexpectedly'],
])('a search names the seed that %s', async (_, fault, text) => {
  const { isWell, output } = await search({ faulty: `if (seed === 101) { ${fault} }` }, { count: 2, hangMs: 15_000 });
  expect(await isWell).toBe(false);
  expect(output()).toMatch(new RegExp(`^FAILED trial, faulty: .*${text}.*replay: SIM_SEED=101 SIM_SEEDS=1 `, 's'));
});

it('a search shares its time among quick and slow profiles, and ends by itself', async () => {
  const { isWell, output } = await search({ quick: 'await sleep(10)', slow: 'await sleep(200)' }, { ms: 20_000 });
  expect(await isWell, output()).toBe(true);
  const [quick, slow] = [...output().matchAll(/(\d+) {2}trial/g)].map(([, seeds]) => Number(seeds));
  expect(slow).toBeGreaterThan(1);
  expect(quick).toBeGreaterThan(2 * slow);
});

/** A killed orphan may stay a zombie, where no process reaps it. */
function isRunning(pid) {
  try {
    process.kill(pid, 0);
    return process.platform !== 'linux' || !/\) Z /.test(readFileSync(`/proc/${pid}/stat`, 'utf8'));
  } catch {
    return false;
  }
}
