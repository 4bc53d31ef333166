/** `npm run bench -- workers`: the rate of one and of ten worker processes on one queue, with jobs of 20 to 50 ms. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import { DistributedQueue, string } from 'zookeeper-recipes-ts';
import { MeasuredServer } from './servers.ts';

const JOBS_PER_WORKER = 155;

async function measure(client: CuratorFramework, hosts: string, delivery: string, count: number) {
  const path = `/${delivery}-${count}`;
  let left = count * JOBS_PER_WORKER;
  await using queue = new DistributedQueue(client, path, { serializer: string });
  await Promise.all(Array.from({ length: left }, (_, index) => queue.put(`${20 + ((index * 13) % 31)}`)));
  const program = new URL('./workers-process.js', import.meta.url);
  const all = Array.from({ length: count }, () => ({ child: fork(program, [hosts, path, delivery]), jobs: 0 }));
  await Promise.all(all.map(({ child }) => once(child, 'message')));
  const startedAt = performance.now();
  await new Promise<void>((resolve, reject) => {
    for (const worker of all) {
      worker.child.on('exit', (code) => reject(new Error(`a worker has exited with code ${code}`)));
      worker.child.on('message', () => {
        worker.jobs++;
        if (--left === 0) resolve();
      });
      worker.child.send('start');
    }
  });
  const rate = (1000 * count * JOBS_PER_WORKER) / (performance.now() - startedAt);
  for (const { child } of all) child.disconnect();
  await Promise.all(all.map(({ child }) => once(child, 'exit')));
  return { rate, shares: all.map(({ jobs }) => jobs) };
}

export async function workers(): Promise<void> {
  await using server = await MeasuredServer.start('ours');
  await using client = await connect(server.hosts);
  console.log(`| delivery | one worker, jobs per second | ten | ratio | jobs per worker |\n${'| --- '.repeat(5)}|`);
  for (const delivery of ['at-least-once', 'at-most-once']) {
    const one = await measure(client, server.hosts, delivery, 1);
    const { rate, shares } = await measure(client, server.hosts, delivery, 10);
    const figures = [one.rate, rate, rate / one.rate].map((figure) => figure.toFixed(1)).join(' | ');
    console.log(`| ${delivery} | ${figures} | ${Math.min(...shares)} to ${Math.max(...shares)} |`);
  }
}
