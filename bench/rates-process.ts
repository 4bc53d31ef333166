/** One client process of `rates.ts`. It answers each order with a report. */
import { SYSTEMS, type SystemName } from './rates-systems.ts';

export type Order =
  | { readonly kind: 'lock'; readonly name: string; readonly inFlight: number; readonly ms: number }
  | { readonly kind: 'fill'; readonly name: string; readonly count: number }
  /** The worker continues until `stop`. */
  | { readonly kind: 'consume'; readonly name: string; readonly inFlight: number }
  | { readonly kind: 'report' | 'stop' };

/** Counts from the last `lock` or `consume`. */
export interface Report {
  readonly operations: number;
  /** Until the last operation. */
  readonly elapsedMs: number;
  readonly cpuUs: number;
}

const system = await SYSTEMS[process.argv[2] as SystemName](Number(process.argv[3]));

const newRound = () => ({ startedAt: performance.now(), cpu: process.cpuUsage(), operations: 0, elapsedMs: 0 });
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

process.on('message', async (order: Order) => {
  switch (order.kind) {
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
  const { operations, elapsedMs } = round;
  const cpu = process.cpuUsage(round.cpu);
  process.send?.({ operations, elapsedMs, cpuUs: cpu.user + cpu.system } satisfies Report);
});
process.on('disconnect', () => process.exit());
process.send?.('connected');
