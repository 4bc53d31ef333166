/** Three processes share a schedule. Its leaders and its server get `kill -9`, and each tick must be recorded once. */
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { readSchedule } from 'zookeeper-recipes-ts';
import { GuardedProcess } from '../process/guarded-process.fixture.ts';

const PROGRAM = fileURLToPath(new URL('schedule-instance.js', import.meta.url));
const PATH = '/killed/schedule';
const EVERY_MS = 300;
const VICTIMS = ['leader', 'leader', 'server', 'leader', 'leader'] as const;
const PATIENCE = { timeout: 60_000, interval: 10 };

interface Server {
  readonly connectString: string;
  kill(): Promise<void>;
  restart(): Promise<void>;
}

interface Line {
  readonly kind: 'begin' | 'return';
  readonly tick: number;
  readonly session: string;
  /** The last recorded tick when the work began. */
  readonly record?: number | null;
}

export async function checkScheduleUnderKills(server: Server): Promise<void> {
  const lines = await runWithKills(server);
  const begins = lines.filter(({ kind }) => kind === 'begin');
  const first = begins[0]?.tick ?? Number.NaN;
  const ticks = [...new Set(begins.map(({ tick }) => tick))];
  expect(ticks, 'no tick is missed').toEqual(ticks.map((_, index) => first + index * EVERY_MS));
  expect(begins.length, 'a kill has interrupted a run').toBeGreaterThan(ticks.length);

  // Each run saw its predecessor as the record: so every tick was recorded, and none ran after its own record.
  expect(begins.filter(({ tick, record }) => record !== (tick === first ? null : tick - EVERY_MS))).toEqual([]);
  const returns = lines.filter(({ kind }) => kind === 'return');
  expect(ticks.slice(0, -1).filter((tick) => !returns.some((line) => line.tick === tick))).toEqual([]);
  expect(new Set(returns.map(({ tick, session }) => `${tick} ${session}`)).size).toBe(returns.length);
}

async function runWithKills(server: Server): Promise<Line[]> {
  const folder = await mkdtemp(join(tmpdir(), 'killed-schedules-'));
  const output = join(folder, 'output');
  const instances = new Map<string | undefined, GuardedProcess>();
  await using client = await connect(server.connectString, { sessionTimeoutMs: 10_000 });
  const start = async () => {
    const id = `instance ${instances.size}`;
    const command = [process.execPath, PROGRAM, server.connectString, PATH, `${EVERY_MS}`, id];
    instances.set(id, await GuardedProcess.start(command, output));
  };
  /** Waits until the schedule has caught up and is at work, and resolves to its leader. */
  const nextRun = async () => {
    const now = Date.now();
    let leader: string | undefined;
    const runningTick = async () => {
      const status = await readSchedule(client, PATH);
      leader = status?.leader;
      return status?.running?.tick.getTime() ?? 0;
    };
    await expect.poll(runningTick, PATIENCE).toBeGreaterThan(now + EVERY_MS);
    return instances.get(leader);
  };
  try {
    for (let count = 0; count < 3; count++) await start();
    for (const victim of VICTIMS) {
      const leader = await nextRun();
      if (victim === 'server') await server.kill().then(() => server.restart());
      else await leader?.end('SIGKILL').then(start);
    }
    await nextRun();
    const lines = (await readFile(output, 'utf8')).match(/^\{.*\}$/gm) ?? [];
    return lines.map((line): Line => JSON.parse(line));
  } finally {
    await Promise.all([...instances.values()].map((instance) => instance.end('SIGKILL')));
    await rm(folder, { recursive: true });
  }
}
