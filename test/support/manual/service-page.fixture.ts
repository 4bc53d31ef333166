/**
 * The rest of a reader's service, around the programs of `docs/guides/in-a-service.md`: settings, cron
 * jobs and tracing. The work in `shop.ts` lasts until the test sends SIGUSR2.
 */
export const READERS_FILES = {
  'shop.ts': `
import { once } from 'node:events';
import type { Lock } from 'curator-ts';

function work(line: string, options: { signal?: AbortSignal } = {}) {
  const finished = once(process, 'SIGUSR2', options);
  console.log(line);
  return finished;
}

export async function checkOut(id: string, lock: Lock) {
  await work('checking out');
  return { id, isHeld: !lock.signal.aborted };
}

export async function writeReport(day: Date, signal: AbortSignal) {
  await work('report for ' + day.toISOString(), { signal });
}

/** Takes the place of the pause in the page's checkout. */
export async function setTimeout(_ms: number, _value: undefined, { signal }: { signal: AbortSignal }) {
  await work('checking out', { signal });
}`,

  'zookeeper.ts': `
import { type CuratorFramework, connect } from 'curator-ts';

export function connectToZooKeeper(): Promise<CuratorFramework> {
  return connect(process.env.CONNECT ?? 'localhost:2181', {
    namespace: 'shop',
    sessionTimeoutMs: 15_000,
    operationTimeoutMs: 10_000,
    logger: console,
  });
}`,

  'settings.ts': `
import { type CuratorFramework, NodeCache, type Serializer } from 'curator-ts';

interface Settings {
  readonly maxItems: number;
}

const serializer: Serializer<Settings> = {
  serialize: (settings) => Buffer.from(JSON.stringify(settings)),
  deserialize(bytes) {
    const { maxItems } = JSON.parse(Buffer.from(bytes).toString());
    if (!Number.isInteger(maxItems) || maxItems < 1) throw new TypeError('maxItems must be a positive integer');
    return { maxItems };
  },
};

export async function followSettings(client: CuratorFramework): Promise<() => Settings> {
  let settings: Settings = { maxItems: 10 };
  const cache = new NodeCache(client, '/settings', { serializer });
  cache.on('nodeChanged', (node) => {
    settings = node?.value ?? settings;
  });
  cache.on('error', (error) => console.error('settings rejected:', error));
  await cache.start(); // the first request must not see the fallback
  return () => settings;
}`,

  'settings-app.ts': `
import express from 'express';
import { followSettings } from './settings.js';
import { connectToZooKeeper } from './zookeeper.js';

const client = await connectToZooKeeper();
const settings = await followSettings(client);
const app = express();
app.get('/ready', (_request, response) => response.sendStatus(client.connected ? 200 : 503));
app.get('/settings', (_request, response) => response.json(settings()));
const server = app.listen(0, '127.0.0.1', () => console.log('listening on', JSON.stringify(server.address())));`,

  'daily-report.ts': `
import { closeOnSignals, oncePerPeriod } from 'curator-ts';
import { writeReport } from './shop.js';
import { connectToZooKeeper } from './zookeeper.js';

const client = await connectToZooKeeper();
const stop = oncePerPeriod(client, '/jobs/report', 86_400_000, ({ signal }, day) => writeReport(day, signal));
closeOnSignals(client, { close: stop }, { timeoutMs: 3_000 });`,

  'report-now.ts': `
import { lockManager } from 'curator-ts';
import { writeReport } from './shop.js';
import { connectToZooKeeper } from './zookeeper.js';

await using client = await connectToZooKeeper();
await lockManager(client, '/locks').request('report', { ifAvailable: true }, async (lock) => {
  if (lock === null) console.log('another report is running');
  else await writeReport(new Date(), lock.signal);
});`,

  'tracing.ts': `
import { context, trace } from '@opentelemetry/api';
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks';
import { ConsoleSpanExporter, SimpleSpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace';
import { collectSpans } from 'curator-ts/opentelemetry';

export const provider = new TracerProvider({
  spanProcessors: [new SimpleSpanProcessor({ exporter: new ConsoleSpanExporter() })],
});
trace.setGlobalTracerProvider(provider);
context.setGlobalContextManager(new AsyncLocalStorageContextManager());
collectSpans();`,
};
