/**
 * Two more bugs that `simulate` finds; docs/guides/simulate.md has the first. Each "wrong" comment shows the mistake
 * that fails a test.
 *
 *     npx tsx node_modules/curator-ts/examples/simulated-bugs.ts
 *
 * For vitest, import `test` from 'vitest'. For jest, remove that import. Give each test a minute in both.
 */
import { simulate } from 'curator-ts/testing/simulate';

// That import comes first: it wraps timers, Date and random numbers before libraries copy them.

import { test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { CuratorCache, connect, JobQueue, string } from 'curator-ts';

// A consumer is not idempotent
// A job runs again if its worker dies between the work and the acknowledgement. The other system must recognize it.

async function startPayer(hosts: string, bank: { pay(order: number, key?: string): Promise<void> }) {
  const payments = new JobQueue<number>(await connect(hosts), '/payments');
  payments.work((job) => bank.pay(job.data, job.id)); // wrong: payments.work((job) => bank.pay(job.data));
}

test('no order is paid twice', () =>
  simulate({ seeds: 200 }, async (world) => {
    const hosts = await world.ensemble(3);
    const [paid, keys] = [[] as number[], new Set<string>()];
    const bank = world.service('bank', {
      pay(order: number, key?: string) {
        if (key === undefined || !keys.has(key)) paid.push(order);
        if (key !== undefined) keys.add(key);
      },
    });
    const payments = new JobQueue<number>(await connect(hosts), '/payments');
    for (let order = 0; order < 20; order++) await payments.add(order, { delayMs: order * 5000 });
    for (const name of ['a', 'b']) world.process(name, () => startPayer(hosts, bank));
    world.always('each order once', () => new Set(paid).size === paid.length);
    await world.faults({ forMs: 100_000 });
    await world.eventually('all orders are paid', () => paid.length === 20);
  }));

// Check, then act, on a cache
// A cache is always a little behind, and far behind in an outage. Let the server compare the version.

async function sellSeats(hosts: string, printer: { print(seat: number): Promise<void> }) {
  const client = await connect(hosts);
  const cache = await new CuratorCache(client, '/seat', { serializer: string }).start();
  for (;;) {
    await sleep(Math.random() * 10_000);
    const node = cache.get('/seat');
    if (node === undefined) continue;
    const [seat, { version }] = [Number(node.value), node.stat];
    try {
      await client.setData('/seat', `${seat + 1}`, { version }); // wrong: await client.setData('/seat', `${seat + 1}`);
      await printer.print(seat);
    } catch (error) {
      console.log(`could not sell seat ${seat}: ${error}`);
    }
  }
}

test('no seat is sold twice', () =>
  simulate({ seeds: 200 }, async (world) => {
    const hosts = await world.ensemble(3);
    await (await connect(hosts)).create('/seat', { data: '1' });
    const tickets: number[] = [];
    const printer = world.service('printer', { print: (seat: number) => void tickets.push(seat) });
    for (const name of ['a', 'b']) world.process(name, () => sellSeats(hosts, printer));
    world.always('each seat once', () => new Set(tickets).size === tickets.length);
    world.sometimes('twenty seats are sold', () => tickets.length >= 20);
    await world.faults({ forMs: 120_000 });
  }));
