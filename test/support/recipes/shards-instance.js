/** One instance of `killed-shards.fixture.ts`. It prints a line of JSON when the work for a key begins, and when it ends. */
import { once } from 'node:events';
import { writeSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { closeOnSignals, connect } from 'zookeeper-client-ts';
import { shards } from 'zookeeper-recipes-ts';

const [connectString, path, id, ...keys] = process.argv.slice(2);
const client = await connect(connectString, { sessionTimeoutMs: 4_000 });
const print = (line) => writeSync(1, `${JSON.stringify({ id, ...line })}\n`);
const tried = new Set();

const instance = shards(client, path, { keys, id }, async (key, { signal, token }) => {
  print({ kind: 'begin', key, token: `${token}` });
  try {
    if (key.startsWith('flaky') && !tried.has(key)) {
      tried.add(key);
      throw new Error('the first run fails');
    }
    if (!signal.aborted) await once(signal, 'abort');
    await sleep(50);
  } finally {
    print({ kind: 'end', key });
  }
});
instance.on('error', (error, key) => print({ kind: 'error', key, message: error.message }));
closeOnSignals(client, { timeoutMs: 20_000 });
