/** `zkcli jobs`, `schedule` and `lock`. */

import { TestingServer } from 'curator-ts/testing';
import { describe, expect, it } from 'vitest';
import { startProgram } from '../../support/process/program.fixture.ts';
import { JOBS } from '../data/recipes/jobs.js';
import { current, programOf, released, versions } from '../installed.ts';
import { versions as libraries } from '../recipes/versions.ts';
import { run, shapeOf } from './run-command.ts';

const PATH = '/r/jobs';
const OF_JOBS = [
  ...['', 'status', 'schedules', 'get done', 'get failed', 'list waiting -limit 2 -offset 1'],
  ...['delayed', 'running', 'failed', 'done'].map((state) => `list ${state}`),
  ...['add 17 -id new -key line -priority 3 -attempts 2 -delay 10m', 'add 18 -id new', 'get new'],
  ...['promote delayed', 'cancel late', 'retry late', 'retry-all', 'remove urgent', 'cancel claimed'],
  ...['clean done -older 7d', 'clean done', 'resume', 'pause', 'status'],
];
const SEARCHES = [
  `${PATH} find good --limit 5`,
  `${PATH} list failed -match good`,
  `${PATH} clean done -match none`,
  '/r queues',
];
const COMMANDS = [
  ...SEARCHES.map((words) => `jobs ${words}`),
  ...OF_JOBS.map((words) => `jobs ${PATH} ${words}`),
  ...['', 'pause', 'status', 'run', 'resume'].map((words) => `schedule /s ${words}`),
];

/** Runs `COMMANDS` on what a released program has left. @returns the JSON of each */
async function answersOf(version) {
  const { connect, JobQueue, schedule, readSchedule } = libraries.released;
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString);
  const tools = { ...libraries.released, client, path: PATH, connect: () => connect(server.connectString) };
  await JOBS['jobs in every state'].write(tools);
  const queue = new JobQueue(client, PATH);
  await queue.configure({ concurrency: 2 });
  await queue.setSchedule('leap', { cron: '0 0 29 2 *' }, 'tick');
  const report = schedule(client, '/s', { cron: '0 0 29 2 *' }, () => undefined);
  await expect.poll(() => client.checkExists('/s-schedule-state')).toBeDefined();
  await report.runNow();
  await expect.poll(() => readSchedule(client, '/s')).toMatchObject({ runs: [{ outcome: 'done' }] });
  await report.close();

  const options = ['-server', server.connectString, '-waitforconnection', '--json'];
  const { lines } = await run(version, 'zkcli', options, COMMANDS.join('\n'));
  return lines.map((line) => JSON.parse(line, version === released ? withDependent : undefined));
}

/** The changelog's step: the counts have one more state. */
function withDependent(key, value) {
  if (key !== 'counts') return value;
  const { waiting, delayed, ...others } = value;
  return { waiting, delayed, dependent: 0, ...others };
}

describe('the commands for recipes', () => {
  it('zkcli jobs and zkcli schedule answer each subcommand as they did', async () => {
    const [was, is] = await Promise.all(versions.map(answersOf));
    const valuesOf = ({ id, outcome, count, counts, isPaused }) => ({ id, outcome, count, counts, isPaused });
    expect(was).toHaveLength(COMMANDS.length);
    for (const [index, command] of COMMANDS.entries()) {
      expect(was[index].error?.code, command).toBeUndefined();
      expect(shapeOf(is[index]), command).toMatchObject(shapeOf(was[index]));
      expect(valuesOf(is[index]), command).toEqual(valuesOf(was[index]));
    }
  });

  it.each([
    ['released', released, current],
    ['current', current, released],
  ])('zkcli lock: what the %s version holds, the other one respects', async (_, one, other) => {
    await using server = await TestingServer.start({ maxSessionTimeoutMs: 60_000 });
    const lock = ['-server', server.connectString, '-timeout', '60000', '-waitforconnection', '--json', 'lock', '/l/a'];
    const holder = startProgram(process.execPath, [programOf(one, 'zkcli'), ...lock, '-s'], { cwd: one });
    await holder.prints('"token"');
    const contend = (...flags) =>
      run(other, 'zkcli', [...lock, ...flags, '--', 'sh', '-c', 'echo $ZK_LOCK_PATH; echo $ZK_LOCK_TOKEN; exit 7']);
    expect(await contend('-n')).toMatchObject({ exitCode: 1, lines: [''] });
    expect(await contend('-w', '0', '-E', '9')).toMatchObject({ exitCode: 9, lines: [''] });
    expect(await contend('-s', '-w', '60')).toMatchObject({ exitCode: 7 });

    const [{ exitCode, lines }] = await Promise.all([contend(), holder.stop()]);
    expect([exitCode, lines[0]]).toEqual([7, '/l/a']);
    expect(BigInt(lines[1])).toBeGreaterThan(BigInt(JSON.parse(holder.stdout).token));
  });
});
