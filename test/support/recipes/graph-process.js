/**
 * One process of `killed-graph.fixture.ts`. It adds the whole graph, which its ids make harmless, and works on both queues.
 * Each completion creates a znode, so a second one would be refused.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, isRetryable } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { combine, GRAPH, LOG, PATHS, queueOf } from './graph.ts';

const client = await connect(process.argv[2], { sessionTimeoutMs: 2_000 });
const queues = PATHS.map((path) => new JobQueue(client, path));

async function perform(job) {
  const inputs = await job.inputs();
  await sleep(60);
  job.write([client.op.create(`${LOG}/${job.id}`)]);
  return combine(job.data, inputs);
}

for (const queue of queues) {
  queue.on('error', () => undefined);
  queue.work(perform, { concurrency: 2, attempts: 100, retryPauseMs: [50], maxCrashes: 100 });
}

const add = (inputs, number) =>
  queues[queueOf(number)].add(number, {
    id: `${number}`,
    ifKnown: 'ignore',
    after: inputs.map((input) => ({ queue: queues[queueOf(input)], id: `${input}` })),
  });

for (let number = 0; number < GRAPH.length;) {
  try {
    await add(GRAPH[number], number);
    number++;
  } catch (error) {
    if (!isRetryable(error)) throw error;
  }
}
