/** One client process of `rates.ts`. It answers each order with a report. */
import { setTimeout as sleep } from 'node:timers/promises';
import { SYSTEMS, type SystemName } from './rates-systems.ts';

/** How the callers of one process use locks. */
export interface Shape {
  /** `known`: each caller keeps a name of its own. `new`: each request has another. `one`: all have the same. */
  readonly names: 'known' | 'new' | 'one';
  readonly callers: number;
  readonly hasSignals?: boolean;
  readonly holdMs?: number;
}

export type Order =
  | (Shape & { readonly kind: 'shape'; readonly ms: number })
  | { readonly kind: 'lock'; readonly name: string; readonly inFlight: number; readonly ms: number }
  | { readonly kind: 'fill'; readonly name: string; readonly count: number }
  /** The worker continues until `stop`. */
  | { readonly kind: 'consume'; readonly name: string; readonly inFlight: number }
  | { readonly kind: 'report' | 'stop' };

/** Counts from the last `shape`, `lock` or `consume`. */
export interface Report {
  readonly operations: number;
  /** Until the last operation. */
  readonly elapsedMs: number;
  readonly cpuUs: number;
  /** From each request to its grant, if all callers want one lock. */
  readonly waitsMs: readonly number[];
}

const system = await SYSTEMS[process.argv[2] as SystemName](Number(process.argv[3]));

const newRound = () => ({
  startedAt: performance.now(),
  cpu: process.cpuUsage(),
  operations: 0,
  elapsedMs: 0,
  waitsMs: [] as number[],
});
let round = newRound();
let worker: { close(): Promise<unknown> } | undefined;

function count(): void {
  round.operations++;
  round.elapsedMs = performance.now() - round.startedAt;
}

async function lockFor(ms: number, name: string): Promise<void> {
  while (round.elapsedMs < ms) {
    await system.lock(name);
    count();
  }
}

let newNames = 0;

async function holdFor(ms: number, { names, hasSignals = false, holdMs }: Shape, caller: number): Promise<void> {
  if (system.hold === undefined) throw new Error(`${process.argv[2]} has no shapes`);
  const name = names === 'one' ? 'one' : `${names}-${process.pid}-${caller}`;
  let askedAt = 0;
  const work = () => {
    if (names === 'one') round.waitsMs.push(performance.now() - askedAt);
    return holdMs === undefined ? undefined : sleep(holdMs);
  };
  while (round.elapsedMs < ms) {
    askedAt = performance.now();
    await system.hold(names === 'new' ? `${name}-${newNames++}` : name, work, hasSignals);
    count();
  }
}

process.on('message', async (order: Order) => {
  switch (order.kind) {
    case 'shape':
      round = newRound();
      await Promise.all(Array.from({ length: order.callers }, (_, caller) => holdFor(order.ms, order, caller)));
      break;
    case 'lock':
      round = newRound();
      await Promise.all(Array.from({ length: order.inFlight }, (_, at) => lockFor(order.ms, `${order.name}-${at}`)));
      break;
    case 'fill':
      await system.queue?.fill(order.name, order.count);
      break;
    case 'consume':
      round = newRound();
      worker = system.queue?.consume(order.name, order.inFlight, count);
      break;
    case 'stop':
      await worker?.close();
  }
  const { operations, elapsedMs, waitsMs } = round;
  const cpu = process.cpuUsage(round.cpu);
  process.send?.({ operations, elapsedMs, waitsMs, cpuUs: cpu.user + cpu.system } satisfies Report);
});
process.on('disconnect', () => process.exit());
process.send?.('connected');
