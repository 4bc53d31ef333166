/**
 * A scheduler with one master. Start it on several machines: one of them runs the jobs, and the next one takes over
 * when that one stops, crashes or freezes. No run is left out, and none happens twice.
 *
 *     CONNECT=localhost:2181 node examples/dist/scheduler.js
 *
 * CONNECT is a ZooKeeper connect string; NAME is what this instance calls itself; PERIOD_MS is the time between two
 * runs (60000).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, LeaderLatch, type Ownership } from 'curator-ts';

const connectString = process.env.CONNECT ?? 'localhost:2181';
const name = process.env.NAME ?? `process ${process.pid}`;
const periodMs = Number(process.env.PERIOD_MS ?? 60_000);

/** This znode stores the time of the next run. Its children store the results. */
const RUNS = '/scheduler/runs';

/**
 * The job, for the time at which it was due. What it returns is stored once. If it writes to another system as well,
 * send `token` along: a system that refuses lower tokens than the highest it has seen is safe from a former master.
 */
async function runJob(due: number, token: bigint): Promise<string> {
  return JSON.stringify({ due, by: name, token: String(token) });
}

await using client = await connect(connectString, { sessionTimeoutMs: 4_000, operationTimeoutMs: 10_000 });
const stopping = new AbortController();
for (const signal of ['SIGTERM', 'SIGINT']) process.once(signal, () => stopping.abort());

/** One run after the other, also those that were due while nobody led. */
async function runJobs(leadership: Ownership): Promise<void> {
  const { op, signal, token } = leadership;
  if ((await client.checkExists(RUNS, { signal })) === undefined)
    await leadership.transaction([op.create(RUNS, { data: String(Date.now()) })], { signal });
  while (!stopping.signal.aborted) {
    const { data, stat } = await client.getData(RUNS, { signal });
    const due = Number(data);
    await sleep(Math.max(0, due - Date.now()), undefined, { signal: AbortSignal.any([signal, stopping.signal]) });
    const result = await runJob(due, token);
    // Both or neither, and only while this process leads. The version prevents a second write after a lost reply.
    const next = op.setData(RUNS, String(due + periodMs), { version: stat.version });
    const run = op.create(`${RUNS}/run-`, { data: result, mode: 'PERSISTENT_SEQUENTIAL' });
    await leadership.transaction([next, run], { signal });
  }
}

// The latch closes after the current run and before the client, so the next leader takes over at once.
await using latch = new LeaderLatch(client, '/scheduler/master', { id: name }).start();
while (!stopping.signal.aborted) {
  let leadership: Ownership | undefined;
  try {
    leadership = await latch.leadership({ signal: stopping.signal });
    console.log(`leads, with fencing token ${leadership.token}`);
    await runJobs(leadership);
  } catch (error) {
    // An error after a stop request or a lost leadership is only an interruption.
    if (!stopping.signal.aborted && leadership?.isHeld() !== false) throw error;
  }
  if (leadership !== undefined) console.log('leads no more');
}
