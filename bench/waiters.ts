/** `npm run bench -- waiters`: the hand-over of a mutex with 10 and with 5,000 waiters, in one process and in ten. */
import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { MeasuredServer } from './servers.ts';
import type { Order } from './waiters-process.ts';

/** The long line comes first and warms the processes up. The short one is repeated to get enough hand-overs. */
const LINES = [
  { length: 5000, rounds: 1 },
  { length: 10, rounds: 30 },
];

export async function waiters(): Promise<void> {
  await using server = await MeasuredServer.start('ours');
  for (const processes of [1, 10]) {
    const children = Array.from({ length: processes }, () =>
      fork(new URL('waiters-process.js', import.meta.url), [server.hosts]),
    );
    const exits = children.map((child) => once(child, 'exit'));
    try {
      const failure = Promise.race(exits).then(() =>
        Promise.reject(new Error('a process with waiters lost its connection')),
      );
      await Promise.race([measure(server, children), failure]);
    } finally {
      for (const child of children) if (child.connected) child.disconnect();
      await Promise.all(exits);
    }
  }
  console.log('no connection or session was lost');
}

async function measure(server: MeasuredServer, children: readonly ChildProcess[]): Promise<void> {
  const answers = () => Promise.all(children.map((child) => once(child, 'message')));
  await answers();
  await using client = await connect(server.hosts);
  for (const { length, rounds } of LINES) {
    const path = `/line-${children.length}-${length}`;
    const gapsMs: number[] = [];
    let requests = 0;
    for (let round = 0; round < rounds; round++) {
      const held = await new InterProcessMutex(client, path).acquire();
      const answered = answers();
      for (const child of children) child.send({ path, count: length / children.length } satisfies Order);
      while ((await server.watchCount()) < length) await sleep(20);
      const before = await server.requestCount();
      await held.release();
      const grants: number[] = (await answered).flatMap(([times]) => times).sort((a, b) => a - b);
      requests += (await server.requestCount()) - before;
      gapsMs.push(...grants.slice(1).map((at, index) => at - (grants[index] ?? at)));
    }
    const medianMs = gapsMs.sort((a, b) => a - b)[gapsMs.length >> 1] ?? Number.NaN;
    const each = (requests / length / rounds).toFixed(1);
    console.log(
      `${length} waiters, processes: ${children.length}; a hand-over: ${medianMs.toFixed(2)} ms, ${each} requests`,
    );
  }
}
