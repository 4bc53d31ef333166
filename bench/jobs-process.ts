/** One worker process of `jobs.ts`. It answers each order with a report. */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Closable, SYSTEMS, type SystemName, sharedNow, type Work } from './jobs-systems.ts';

export type Order =
  /** The worker continues until `stop`. */
  | { readonly kind: 'work'; readonly name: string; readonly concurrency: number; readonly notesStarts: boolean }
  /** Closes the worker, and starts another. The counts go on. */
  | { readonly kind: 'restart'; readonly name: string; readonly concurrency: number }
  | { readonly kind: 'reset' | 'report' | 'weigh' | 'stop' };

/** Counts from the last `work` or `reset`. */
export interface Report {
  readonly jobs: number;
  readonly firstEndedAt: number;
  readonly lastEndedAt: number;
  /** From `add` to the start, for the jobs that carry their time. */
  readonly waitsMs: readonly number[];
  /** Empty unless the order has asked for them. */
  readonly startTimes: readonly number[];
  readonly eventBytes: number;
  /** Over the life of the process. Only the answer to `stop` has it. */
  readonly peakMb: number;
  /** After a garbage collection. The heap includes buffers. Only the answer to `weigh` has them. */
  readonly heapMb: number;
  readonly rssMb: number;
}

const [name, port, countsEvents] = process.argv.slice(2);
const system = await SYSTEMS[name as SystemName](Number(port), countsEvents === 'true');

const newRound = () => ({
  jobs: 0,
  firstEndedAt: 0,
  lastEndedAt: 0,
  waitsMs: [] as number[],
  startTimes: [] as number[],
  eventBytes: system.eventBytes(),
});
let round = newRound();
let worker: Closable | undefined;
let notesStarts = false;

const work: Work = async ({ ms, addedAt, inputs }, readInputs) => {
  if (notesStarts) round.startTimes.push(sharedNow());
  if (addedAt !== undefined) round.waitsMs.push(sharedNow() - addedAt);
  if (ms > 0) await sleep(ms);
  const results = inputs === undefined ? undefined : (await readInputs()).filter((result) => result === 'sent');
  if (results?.length !== inputs) throw new Error(`a job has got ${results?.length} of ${inputs} results`);
  round.jobs++;
  round.lastEndedAt = sharedNow();
  round.firstEndedAt ||= round.lastEndedAt;
  return 'sent';
};

/** On Linux, `maxRSS` starts at the size of the process that has forked this one. */
function peakMb(): number {
  const status = existsSync('/proc/self/status') ? readFileSync('/proc/self/status', 'utf8') : '';
  return Number(/VmHWM:\s*(\d+)/.exec(status)?.[1] ?? process.resourceUsage().maxRSS) / 1024;
}

function weigh(): Pick<Report, 'heapMb' | 'rssMb'> {
  if (globalThis.gc === undefined) throw new Error('start this process with --expose-gc');
  globalThis.gc();
  const { heapUsed, external, rss } = process.memoryUsage();
  return { heapMb: (heapUsed + external) / 2 ** 20, rssMb: rss / 2 ** 20 };
}

process.on('message', async (order: Order) => {
  if (order.kind === 'work') {
    round = newRound();
    notesStarts = order.notesStarts;
    worker = await system.worker(order.name, order.concurrency, work);
  } else if (order.kind === 'restart') {
    await worker?.close();
    worker = await system.worker(order.name, order.concurrency, work);
  } else if (order.kind === 'reset') round = newRound();
  else if (order.kind === 'stop') await worker?.close();
  const eventBytes = system.eventBytes() - round.eventBytes;
  const memory = order.kind === 'weigh' ? weigh() : { heapMb: 0, rssMb: 0 };
  process.send?.({ ...round, ...memory, eventBytes, peakMb: order.kind === 'stop' ? peakMb() : 0 } satisfies Report);
});
process.on('disconnect', () => process.exit());
process.send?.('connected');
