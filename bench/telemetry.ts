/**
 * `node bench/dist/telemetry.js`: the client's CPU time for one acquire and release of a mutex, with logs, metrics and
 * traces off and on. Each variant runs in a process of its own, so the server's time doesn't count. Lines and spans are
 * built, and then dropped.
 */
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { TracerProvider } from '@opentelemetry/sdk-trace';
import { pino } from 'pino';
import { connect, pinoLogger } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { collectSpans } from 'zookeeper-recipes-ts/opentelemetry';
import { collectMetrics } from 'zookeeper-recipes-ts/prom-client';
import { TestingServer } from 'zookeeper-server-ts/testing';

const ROUNDS = Number(process.env.ROUNDS ?? 5);
const LOCKS = Number(process.env.LOCKS ?? 3000);

async function microsecondsPerLock(variant: string, connectString: string): Promise<number> {
  if (variant.includes('metrics')) collectMetrics();
  if (variant.includes('traces')) {
    trace.setGlobalTracerProvider(new TracerProvider());
    context.setGlobalContextManager(new AsyncLocalStorageContextManager());
    collectSpans();
  }
  const logger = variant.includes('logs')
    ? pinoLogger(pino({ level: 'debug' }, { write: () => undefined }))
    : undefined;
  await using client = await connect(connectString, { logger });
  const mutex = new InterProcessMutex(client, '/lock');
  const run = async () => {
    for (let count = 0; count < LOCKS; count++) await mutex.using(() => undefined);
  };
  await run();
  const before = process.cpuUsage();
  await run();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / LOCKS;
}

async function compare(): Promise<void> {
  await using server = await TestingServer.start();
  for (const variant of ['off', 'logs', 'metrics', 'traces', 'logs, metrics, traces']) {
    const words = [fileURLToPath(import.meta.url), variant, server.connectString];
    const results: number[] = [];
    while (results.length < ROUNDS) results.push(Number((await promisify(execFile)(process.execPath, words)).stdout));
    console.log(`${variant}: ${Math.min(...results).toFixed(0)} µs of CPU for each lock, the best of ${ROUNDS}`);
  }
}

const [variant, connectString] = process.argv.slice(2);
if (variant === undefined || connectString === undefined) await compare();
else console.log(String(await microsecondsPerLock(variant, connectString)));
