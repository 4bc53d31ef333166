/** Node's globals follow a simulated process, and stay real outside it. */
import { AsyncLocalStorage } from 'node:async_hooks';
import crypto, { randomBytes, randomInt, randomUUID } from 'node:crypto';
import { writeSync } from 'node:fs';
import { createRequire } from 'node:module';
import { hostname } from 'node:os';
import { env } from 'node:process';
import timers from 'node:timers';
import { scheduler, setTimeout as sleep, setInterval as ticks, setImmediate as yieldOnce } from 'node:timers/promises';
import { promisify } from 'node:util';
import { gunzip, gzip } from 'node:zlib';
import { nanoid } from 'nanoid';
import { nanoid as nanoid5 } from 'nanoid5';
import { pino } from 'pino';
import { firstValueFrom, timer } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { simulate } from 'zookeeper-simulator-ts';
import { failureOf, outputOf } from './one-process.fixture.ts';

const START = Date.parse('2026-01-01T00:00:00Z');
const nanoid3 = createRequire(createRequire(import.meta.url).resolve('postcss'))('nanoid').nanoid;

describe('timers', () => {
  it.each(
    Object.entries({
      setTimeout: () => new Promise((resolve) => setTimeout(resolve, 5000)),
      setInterval: () => new Promise((resolve) => setInterval(resolve, 5000)),
      'node:timers': () => new Promise((resolve) => timers.setTimeout(resolve, 5000)),
      'node:timers/promises': () => sleep(5000),
      promisify: () => promisify(setTimeout)(5000),
      'scheduler.wait': () => scheduler.wait(5000),
      'an iterated interval': async () => {
        for await (const _ of ticks(1000)) if (Date.now() >= START + 5000) break;
      },
      'AbortSignal.timeout': () => sleep(9000, 0, { signal: AbortSignal.timeout(5000) }).catch(() => undefined),
      RxJS: () => firstValueFrom(timer(5000)),
      refresh: () =>
        new Promise((resolve) => {
          const timeout = setTimeout(resolve, 3000);
          setTimeout(() => timeout.refresh(), 2000);
        }),
      'a loop that yields': async () => {
        await sleep(4999);
        while (Date.now() < START + 5000) await yieldOnce();
      },
    }),
  )('%s waits in simulated time', async (_name, wait) => {
    const output = await outputOf(async () => {
      await wait();
      console.log(Date.now() - START);
    });
    expect(output).toEqual(['5000']);
  });

  it('are cleared by their object or their number, pass their arguments, and keep the order of Node', async () => {
    const output = await outputOf(() => {
      clearTimeout(setTimeout(console.log, 1, 'cleared'));
      clearInterval(Number(setInterval(console.log, 1, 'cleared by number')));
      clearImmediate(setImmediate(console.log, 'cleared immediate'));
      setTimeout(console.log, 2 ** 31, 'too long for Node');
      setTimeout(console.log, 0, 'timeout');
      setImmediate(console.log, 'immediate');
      process.nextTick(console.log, 'tick');
    });
    expect(output).toEqual(['tick', 'immediate', 'too long for Node', 'timeout']);
  });

  it("reject with Node's AbortError", async () => {
    const output = await outputOf(() =>
      sleep(9000, 0, { signal: AbortSignal.timeout(1) }).catch((error) => console.log(error.code, error.cause.name)),
    );
    expect(output).toEqual(['ABORT_ERR TimeoutError']);
  });

  it('keep their async context, so a timer can re-enter its lock', () =>
    simulate({ seeds: 1 }, async (world) => {
      const storage = new AsyncLocalStorage();
      const mutex = new InterProcessMutex(await connect(await world.ensemble(1)), '/lock', { reentrant: true });
      const inner = () => new Promise((resolve) => setTimeout(() => resolve(mutex.using(() => storage.getStore())), 5));
      expect(await storage.run('request 7', () => mutex.using(inner))).toBe('request 7');
    }));

  it('never overtake a chain of ticks and promises', async () => {
    const output = await outputOf(async () => {
      for (let step = 0; step < 1000; step++) await new Promise((resolve) => process.nextTick(resolve));
      console.log(Date.now() - START);
    });
    expect(output).toEqual(['0']);
  });
});

it.each(
  Object.entries({
    'Date.now': () => Date.now(),
    'new Date()': () => Date.parse(new Date().toISOString()),
    'Date()': () => Date.parse(Date()),
    'a subclass of Date': () => new (class extends Date {})().getTime(),
    'performance.now': () => performance.now(),
    'performance.timeOrigin': () => performance.timeOrigin + performance.now(),
    'process.uptime': () => process.uptime() * 1000,
    'process.hrtime': () => process.hrtime()[0] * 1000,
    'process.hrtime.bigint': () => Number(process.hrtime.bigint() / 1_000_000n),
    ...('Temporal' in globalThis && {
      'Temporal.Now.instant': () => Temporal.Now.instant().epochMilliseconds,
      'Temporal.Now.plainTimeISO': () => Temporal.Now.plainTimeISO('UTC').second * 1000,
    }),
  }),
)('%s shows simulated time', async (_name, read) => {
  const [before, after] = await outputOf(async () => {
    console.log(read());
    await sleep(7000);
    console.log(read());
  });
  expect(after - before).toBeCloseTo(7000);
});

it.each(
  Object.entries({
    'Math.random': () => Math.random(),
    randomUUID: () => randomUUID(),
    'the global randomUUID': () => globalThis.crypto.randomUUID(),
    randomInt: () => randomInt(5, 2 ** 40),
    randomBytes: () => randomBytes(8).toString('hex'),
    'randomBytes with a callback': async () => (await promisify(randomBytes)(8)).toString('hex'),
    randomFill: async () => (await promisify(crypto.randomFill)(Buffer.alloc(12), 2, 8)).toString('hex'),
    getRandomValues: () => globalThis.crypto.getRandomValues(new Uint32Array(2)).join(),
    'nanoid 5': () => nanoid5(),
    'a number after ids of nanoid 6': () => nanoid() && Math.random(),
    'nanoid 3': () => nanoid3(),
  }),
)('%s follows the seed', async (_name, draw) => {
  const drawTwo = async () => console.log(`${await draw()}\n${await draw()}`);
  const first = await outputOf(drawTwo);
  const real = String(await draw());
  expect(await outputOf(drawTwo)).toEqual(first);
  const all = [...first, ...(await outputOf(drawTwo, {}, 2)), real, String(await draw())];
  expect(new Set(all).size).toBe(6);
});

it('calculations in the thread pool take no time, and end in the order of their calls', async () => {
  const output = await outputOf(async () => {
    crypto.pbkdf2('secret', 'salt', 20_000, 8, 'sha256', () => console.log('slow'));
    void crypto.subtle.digest('SHA-256', Buffer.of(1)).then(({ byteLength }) => console.log(byteLength));
    await promisify(gunzip)(Buffer.of(1, 2, 3)).catch((error) => console.log(error.code));
    console.log(String(await promisify(gunzip)(await promisify(gzip)('text'))), Date.now() - START);
  });
  expect(output).toEqual(['slow', '32', 'Z_DATA_ERROR', 'text 0']);
});

it('each process has its own environment, arguments, id and host name', async () => {
  await simulate({ seeds: 1 }, async (world) => {
    const main = async () => {
      process.env.SET_BY = `${process.env.SET_BY ?? ''}${hostname()}`;
      await sleep(10);
      console.log(process.env.ROLE, env.SET_BY, process.argv.slice(2).join(), process.pid, 'PATH' in process.env);
    };
    const [a, b] = ['a', 'b'].map((name) => world.process(name, main, { env: { ROLE: `${name}!` }, args: ['-v'] }));
    await sleep(100);
    expect([a.output, b.output]).toEqual([['a! a -v 1002 true'], ['b! b -v 1003 true']]);
  });
  expect([process.env.SET_BY, process.env.ROLE, env.SET_BY]).toEqual([undefined, undefined, undefined]);
});

it('each way to print reaches the output, also from a logger that is shared', async () => {
  const log = pino({ base: undefined }, pino.destination({ dest: 1, sync: false }));
  const output = await outputOf(() => {
    console.error('%s and %d', 'one', 2);
    process.stdout.write('in ');
    process.stderr.write(Buffer.from('parts\n'));
    writeSync(2, Buffer.from('..by descriptor\n'), 2);
    log.info('first');
    log.info('second');
  });
  const logged = ['first', 'second'].map((msg) => JSON.stringify({ level: 30, time: START, msg }));
  expect(output).toEqual(['one and 2', 'in parts', 'by descriptor', ...logged]);
});

it('a loop that waits for the clock is refused', async () => {
  const waiting = outputOf(() => {
    while (Date.now() < START + 1);
  });
  expect((await failureOf(waiting)).message).toMatch(/a waits for the clock in a loop, at \S+globals\.test\.ts/);
});

it('the globals stay real outside the processes, also during a run', async () => {
  const running = simulate({ seeds: 20 }, (world) => world.ensemble(1));
  const before = performance.now();
  await sleep(30);
  expect(performance.now() - before).toBeGreaterThan(25);
  expect(Date.now()).toBeGreaterThan(START + 86_400_000);
  expect([new Date() instanceof Date, new Date(0).constructor === Date, Date.name]).toEqual([true, true, 'Date']);
  await running;
});
