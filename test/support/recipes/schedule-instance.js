/** One instance of `killed-schedules.fixture.ts`. It prints a line of JSON when its work begins, and when it returns. */
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'zookeeper-client-ts';
import { schedule } from 'zookeeper-recipes-ts';

const [connectString, path, everyMs, id] = process.argv.slice(2);
const client = await connect(connectString, { sessionTimeoutMs: 2_000 });

schedule(client, path, { everyMs: Number(everyMs), catchUp: 'all', id }, async ({ signal, sessionId }, date) => {
  const print = (line) =>
    writeSync(1, `${JSON.stringify({ tick: date.getTime(), session: `${sessionId}`, ...line })}\n`);
  const { data } = await client.getData(`${path}-last-run`, { signal });
  print({ kind: 'begin', record: Date.parse(data.toString()) });
  await sleep(everyMs / 3);
  print({ kind: 'return' });
});
