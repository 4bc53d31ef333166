/**
 * A scheduled job. Start it on several machines: one of them runs each tick, and the next one takes over when that one
 * stops, crashes or freezes. No run is left out, and no result is stored twice.
 *
 *     npx tsx node_modules/curator-ts/examples/scheduler.ts
 *
 * CONNECT names servers in place of the folder ./data; NAME is what this instance calls itself; CRON says when the job
 * runs (every minute), in the zone TIME_ZONE (UTC).
 */
import { connect, hasCode, schedule } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const { CONNECT = embedded('./data'), NAME = `process ${process.pid}`, CRON = '* * * * *', TIME_ZONE } = process.env;

/** Its children store the results, one for each tick. */
const RUNS = '/scheduler/runs';

/**
 * The job, for the time at which it was due. After a crash it may run again. If it writes to another system, send
 * `token` along: a system that refuses lower tokens than the highest it has seen is safe from a former leader.
 */
async function runJob(due: Date, token: bigint): Promise<string> {
  return JSON.stringify({ due, by: NAME, token: String(token) });
}

await using client = await connect(CONNECT);
const stopRequested = new Promise((resolve) => process.once('SIGTERM', resolve).once('SIGINT', resolve));

const options = { cron: CRON, timeZone: TIME_ZONE, catchUp: 'all', id: NAME } as const;
// A tick that throws is retried after growing pauses, and later ticks wait. `attempts` would set a limit.
const job = schedule(client, '/scheduler/job', options, async (leadership, due) => {
  const { op, signal, token } = leadership;
  // Here an outage only delays the tick. At the start of the program it would hold up a shutdown, or end in a crash.
  await client.ensurePath(RUNS, { signal });
  const data = await runJob(due, token);
  try {
    // The server applies this only while this process leads.
    await leadership.transaction([op.create(`${RUNS}/${due.toISOString()}`, { data })], { signal });
  } catch (error) {
    // An earlier attempt has stored its result, and failed before the tick was recorded.
    if (!hasCode(error, 'NODE_EXISTS')) throw error;
  }
  console.log(`ran ${due.toISOString()}`);
});

await stopRequested;
// This waits for a running job. The next leader then takes over at once.
await job.close();
