/** One instance of the service of `stops.ts` and `kills.ts`: a leader and three queues, with the shutdown that each system's manual teaches. */
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { sharedNow } from '../jobs-systems.ts';
import { type Report, stoppingSystem } from './stopping-systems.ts';
import type { SystemName } from './system.ts';

// The parent passes these.
const [system, hosts, crashFolder] = process.argv.slice(2) as [SystemName, string, string];

/** Written at once, so that it outlasts the process. */
const report = (kind: Report['kind'], id = ''): void =>
  void writeSync(1, `${JSON.stringify({ kind, id, at: sharedNow() } satisfies Report)}\n`);

process.on('message', () => {
  report('throws');
  throw new Error('a planted bug');
});
process.on('disconnect', () => process.exit());

const stopping = stoppingSystem(system, crashFolder || undefined);
report('connects');
await stopping.serve(hosts, {
  async lead(signal) {
    report('leads');
    await new Promise((resolve) => signal.addEventListener('abort', () => resolve(report('resigns'))));
  },
  async work(id, ms, signal) {
    report('starts', id);
    await sleep(ms, undefined, { signal });
    report('ends', id);
  },
});
report('serves');
