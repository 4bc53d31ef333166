/**
 * An instance of a service: it migrates, and then appends its ids to a list until SIGTERM. It logs each step that it
 * begins, and each update that has resolved. Arguments: connect string, name, log file.
 */
import { appendFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { z } from 'zod';
import { connect, isRetryable } from 'zookeeper-client-ts';
import { migrate, model } from 'zookeeper-recipes-ts';

const [connectString, name, file] = process.argv.slice(2);
const log = (line) => appendFileSync(file, `${line}\n`);
let isStopping = false;
process.once('SIGTERM', () => {
  isStopping = true;
});

const client = await connect(connectString, { sessionTimeoutMs: 4_000, namespace: 'app', enableCompression: true });
client.on('error', (error) => log(`error ${error}`));
const list = model('/lists/{list}', z.object({ ids: z.array(z.string()) })).at(client, { list: 'all' });

const steps = ['one', 'two', 'three'].map((step) => ({
  name: step,
  async run() {
    log(`begins ${step} ${name}`);
    // Empty, so that it counts as missing.
    await client.ensurePath(list.path);
    const found = await list.read();
    await sleep(500);
    return [list.op.set({ ids: [...(found?.value.ids ?? []), step] }, { version: found?.stat.version })];
  },
}));
await migrate(client, '/migrations', steps);

for (let count = 0; !isStopping; count++) {
  const id = `${name}/${count}`;
  try {
    await list.update(({ ids }) => ({ ids: [...ids, id] }));
    log(`updated ${id}`);
  } catch (error) {
    if (!isRetryable(error)) throw error;
  }
  await sleep(10);
}
await client.close();
