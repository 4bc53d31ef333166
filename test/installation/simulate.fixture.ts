/** Tests of what the simulator needs from a test runner: its module loader, its `process`, its timers and its limits. */

/** Both formats of modules get these files, beside the tests. */
export const MODULES = {
  'lazy.mjs': "import 'zod';\nimport { twice } from './lazier.cjs';\nexport const answer = twice(21);",
  'lazier.cjs': 'exports.twice = (number) => 2 * number;',
  'counting.cjs': "let count = 0;\nsetInterval(() => console.log('count', ++count), 1000);",
  'counting.mjs': `
import { connect } from 'curator-ts';
let count = 0;
const client = await connect(process.env.CONNECT);
await new Promise((resolve) => setInterval(() => (console.log('count', ++count), count === 9 && resolve()), 1000));
await client.close();`,
};

/** How a process loads a module for the first time, and how it runs a program whose modules are new. */
export const LOADING = {
  vitest: { lazy: "import('./lazy.mjs')", program: "() => vi.resetModules() && import('./counting.mjs')" },
  jest: {
    lazy: "({ answer: require('./lazier.cjs').twice(21) })",
    program: "() => jest.isolateModules(() => require('./counting.cjs'))",
  },
  'node:test': { lazy: "import('./lazy.mjs')", program: "new URL('./counting.mjs', import.meta.url)" },
};

export const SURROUNDINGS_COUNT = 9;

export const surroundings = ({ lazy, program }: { lazy: string; program: string }, fakeTimers: string): string => `
import { simulate } from 'curator-ts/testing/simulate';
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { closeOnSignals, connect } from 'curator-ts';
import { nanoid } from 'nanoid';
import pino from 'pino';
import { firstValueFrom, timer } from 'rxjs';

const log = pino();
const twice = { seeds: 2 };

test('libraries follow the simulated process', () =>
  simulate(twice, async (world) => {
    const worker = world.process('a', async () => {
      await firstValueFrom(timer(3_600_000));
      log.info({ id: nanoid(), uuid: randomUUID(), region: process.env.REGION });
    }, { env: { REGION: 'north' } });
    await sleep(3_601_000);
    const { time, region } = JSON.parse(worker.output[0]);
    assert.deepEqual([new Date(time).toISOString(), region], ['2026-01-01T01:00:00.000Z', 'north']);
  }));

test('compression and tls work', () =>
  simulate(twice, async (world) => {
    const client = await connect(await world.ensemble(1), { tls: true, enableCompression: true });
    await client.create('/text', { data: 'a'.repeat(1000) });
    const { data, stat } = await client.getData('/text');
    assert.deepEqual([data.length, stat.dataLength < 100], [1000, true]);
  }));

test('time stands still while a module loads', () =>
  simulate(twice, async (world) => {
    const workers = ['a', 'b'].map((name) =>
      world.process(name, async () => {
        await sleep(100);
        const { answer } = await ${lazy};
        console.log(answer, performance.now().toFixed());
      }),
    );
    await sleep(1000);
    assert.equal(workers.map(({ output }) => output).join(), '42 100,42 100');
  }));

test('a program starts with new variables', () =>
  simulate(twice, async (world) => {
    const worker = world.process('a', ${program}, { env: { CONNECT: await world.ensemble(1) } });
    await sleep(2500);
    await worker.kill();
    await sleep(1500);
    assert.equal(worker.output.join(), 'count 1,count 2,count 1');
  }));

test('SIGTERM reaches one process', () =>
  simulate(twice, async (world) => {
    const hosts = await world.ensemble(1);
    const [a, b] = ['a', 'b'].map((name) =>
      world.process(name, async () => closeOnSignals(await connect(hosts), { close: () => console.log('closes') })),
    );
    await sleep(1000);
    await a.sigterm();
    assert.deepEqual([a.output.join(), b.output.join()], ['closes', '']);
  }));

const inProcess = (main) =>
  simulate(twice, async (world) => {
    world.process('a', main);
    await sleep(1000);
  });

test('a forgotten rejection fails the seed', () =>
  assert.rejects(inProcess(() => void Promise.reject(new Error('forgotten'))), /a crashes with Error: forgotten/));

test('real I/O is refused with the line of the user', () =>
  assert.rejects(
    inProcess(async () => {
      try {
        await writeFile('never-written', '');
      } catch {}
    }),
    /a calls fs\\.promises\\.writeFile, at \\S+surroundings\\.test\\.[cm]js:\\d+:\\d+\\. .*world\\.service/,
  ));

describe('with fake timers', () => {
  ${fakeTimers}
  test('it refuses to start', () => assert.rejects(inProcess(() => {}), /fake timers are on/));
});

test('it works again after fake timers', () => simulate(twice, () => sleep(86_000_000)));
`;

/** For runners that have a time limit. */
export const BUDGET = `
import { simulate } from 'curator-ts/testing/simulate';

test('a million seeds end before the limit', () => simulate({ seeds: 1e6 }, (world) => world.ensemble(1)), 20_000);
`;
