/**
 * The examples that are services, on the packed tarball: three processes of each are stopped, killed, frozen, and cut off from their
 * server. What they have done must be right in the end.
 */
// @module-tag long
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { type CuratorFramework, connect } from 'zookeeper-client-ts';
import {
  DistributedQueue,
  json,
  LeaderSelector,
  makeServiceInstance,
  ServiceDiscovery,
  UriSpec,
} from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { GuardedProcess } from '../../support/process/guarded-process.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';

const installed = installExamples(['zod']);

const NAMES = ['alpha', 'bravo', 'charlie'];

let server: TestingServer;
let client: CuratorFramework;
let folder: string;
const started: Service[] = [];

beforeEach(async () => {
  // The tests wait for many sessions to expire, so the server grants shorter ones than the examples ask for.
  server = await TestingServer.start({ maxSessionTimeoutMs: 4_000 });
  client = await connect(server.connectString);
  folder = await mkdtemp(join(tmpdir(), 'example-services-'));
});
afterEach(async () => {
  await Promise.all(started.splice(0).map((service) => service.process.end('SIGKILL')));
  await client.close();
  await server.close();
  await rm(folder, { recursive: true });
});

/** One process of a service. */
class Service {
  readonly name: string;
  readonly process: GuardedProcess;
  readonly #output: string;

  private constructor(name: string, process: GuardedProcess, output: string) {
    this.name = name;
    this.process = process;
    this.#output = output;
  }

  static async start(example: string, name: string, settings: readonly string[] = []): Promise<Service> {
    const output = join(folder, name);
    await writeFile(output, '');
    const script = installed(`${example}.js`);
    const env = [`CONNECT=${server.connectString}`, `NAME=${name}`, ...settings];
    const service = new Service(
      name,
      await GuardedProcess.start(['env', ...env, process.execPath, script], output),
      output,
    );
    started.push(service);
    return service;
  }

  /** All that it has printed, errors as well. Whether it waits long enough to say for whom depends on the machine. */
  async printed(): Promise<string> {
    return (await readFile(this.#output, 'utf8')).replace(/^zookeeper:recipe waiting at .*\n/gm, '');
  }

  /** The first group of each match in what it has printed. */
  async all(pattern: RegExp): Promise<string[]> {
    return [...(await this.printed()).matchAll(pattern)].map(([, group = '']) => group);
  }
}

/** How many of these sessions have ended. */
const endedOf = (sessions: TestingServer['sessions']): number =>
  sessions.filter((session) => !server.sessions.includes(session)).length;

/** Stops it in an orderly way. Its session must have ended with it: nobody waits for what it held. */
async function stop(service: Service): Promise<void> {
  const { sessions } = server;
  expect(await service.process.end('SIGTERM'), await service.printed()).toBe(0);
  expect(endedOf(sessions)).toBeGreaterThan(0);
}

/** Resolves when its session has expired. */
async function kill(service: Service): Promise<void> {
  const { sessions } = server;
  await service.process.end('SIGKILL');
  await expect.poll(() => endedOf(sessions)).toBeGreaterThan(0);
}

/** Freezes it until its session has expired, and what must happen meanwhile has happened. */
async function freeze(service: Service, meanwhile: () => Promise<void>): Promise<void> {
  const { sessions } = server;
  service.process.signal('SIGSTOP');
  await expect.poll(() => endedOf(sessions)).toBeGreaterThan(0);
  await meanwhile();
  service.process.signal('SIGCONT');
}

it('the scheduler runs each job once, whatever becomes of its masters', async () => {
  const PERIOD_MS = 1_000;
  const start = (name: string) => Service.start('scheduler', name, ['CRON=* * * * * *']);
  const readRuns = async (): Promise<{ due: string; by: string; token: string }[]> => {
    const names = (await client.getChildren('/scheduler/runs')).toSorted();
    return Promise.all(
      names.map(async (name) => JSON.parse(String((await client.getData(`/scheduler/runs/${name}`)).data))),
    );
  };
  const participants = async () => {
    const selector = new LeaderSelector(client, '/scheduler/job', { takeLeadership: () => undefined });
    return (await selector.getParticipants()).map(({ id }) => id);
  };
  /** Who has run the last job, when it is somebody else. */
  const nextMaster = async (former?: Service): Promise<Service> => {
    const last = async () => (await readRuns()).at(-1)?.by;
    await expect.poll(last).toSatisfy((by) => by !== undefined && by !== former?.name);
    const by = await last();
    const master = started.findLast(({ name }) => name === by);
    if (master === undefined) throw new Error(`nobody is called ${by}`);
    return master;
  };

  await Promise.all(NAMES.map(start));
  await expect.poll(async () => (await participants()).toSorted()).toEqual(NAMES);

  const stopped = await nextMaster();
  await stop(stopped);
  expect(await stopped.printed()).toMatch(/^(ran .*\n)*$/);
  const killed = await nextMaster(stopped);
  await start('delta');

  await kill(killed);
  const frozen = await nextMaster(killed);
  await start('echo');

  await freeze(frozen, async () => void (await nextMaster(frozen)));
  // It learns that it leads no more, and stands in line again.
  await expect.poll(participants).toContain(frozen.name);

  await server.stop();
  await sleep(2 * PERIOD_MS);
  await server.start();
  const before = (await readRuns()).length;
  await expect.poll(async () => (await readRuns()).length).toBeGreaterThan(before);

  const running = started.filter(({ process }) => !process.hasExited);
  expect(running).toHaveLength(3);
  expect(await Promise.all(running.map(({ process }) => process.end('SIGTERM')))).toEqual([0, 0, 0]);
  // A run that the freeze or the outage has caught holds up later ticks, and is rightly reported.
  const overrun = /^.* is late in attempt \d+: .* has been running for .*\n( {4}at .*\n)*/gm;
  // The outage may cost a session or the leadership too.
  const lines = /^((ran |zookeeper:framework lost the (session|leadership)).*\n)*$/;
  for (const service of running) expect((await service.printed()).replace(overrun, '')).toMatch(lines);
  expect(await frozen.printed()).toContain('lost the session and the leadership /scheduler/job: ');

  const runs = await readRuns();
  const first = Date.parse(runs[0]?.due ?? '');
  expect(runs.map(({ due }) => Date.parse(due))).toEqual(runs.map((_, index) => first + index * PERIOD_MS));
  const tokens = runs.map(({ token }) => BigInt(token));
  expect(tokens).toEqual(tokens.toSorted((a, b) => Number(a - b)));
});

it('the mail service prints results, retries failed jobs, and finishes its jobs on SIGTERM', async () => {
  const script = installed('job-worker.js');
  const env = { ...process.env, CONNECT: server.connectString };
  const call = async (...args: string[]) =>
    (await promisify(execFile)(process.execPath, [script, ...args], { env })).stdout;
  const worker = await Service.start('job-worker', 'alpha', ['WORK_MS=500']);
  const begun = () => worker.all(/^begins (.*),/gm);
  const sent = 'sent to ann@example.org\n';
  expect([await call('ann@example.org', '300'), await call('ann@example.org')]).toEqual([sent, sent]);
  expect(await call('bob')).toMatch(/^JobFailedError: .*bob is no address\n$/);
  await call('retry');
  await expect.poll(begun).toEqual(['welcome-ann@example.org', 'welcome-bob', 'welcome-bob']);

  const last = call('cy@example.org');
  await expect.poll(begun).toContain('welcome-cy@example.org');
  await worker.process.end('SIGTERM');
  expect([await last, await client.getChildren('/jobs/mail/workers')]).toEqual(['sent to cy@example.org\n', []]);

  const source = await readFile(new URL('../../../examples/job-worker.ts', import.meta.url), 'utf8');
  expect(source.split('\n').filter((line) => !/^( \*|\/\*|$)/.test(line)).length).toBeLessThanOrEqual(25);
});

it('the queue workers do each job, and only those twice that a killed or frozen one had in hand', async () => {
  const IN_HAND_MAX = 4;
  const OUTAGE_MS = 1_000;
  await using jobs = new DistributedQueue(client, '/queues/work', {
    serializer: json<{ id: string; workMs: number }>(),
  });
  let jobsPut = 0;
  const putJobs = () =>
    Promise.all(Array.from({ length: 30 }, () => jobs.put({ id: `job-${++jobsPut}`, workMs: 200 })));
  const start = (name: string) => Service.start('queue-worker', name);
  const begun = (worker: Service) => worker.all(/^begins (.*)$/gm);
  const done = (worker: Service) => worker.all(/^has done (.*)$/gm);
  const running = () => started.filter(({ process }) => !process.hasExited);
  const doneByAll = async () => (await Promise.all(started.map(done))).flat();
  const remaining = async () => (await client.getChildren('/queues/work')).length;
  const finishAll = async () => {
    await expect.poll(remaining).toBe(0);
    expect(new Set(await doneByAll()).size).toBe(jobsPut);
  };
  const doneTwice = async () => {
    const all = await doneByAll();
    return all.filter((id, index) => all.indexOf(id) !== index);
  };
  /** Puts jobs, and lets something happen when all workers have begun some. Resolves with those that were done twice. */
  const workDuring = async (happening: () => Promise<void>): Promise<string[]> => {
    const earlier = await doneTwice();
    const workers = running();
    const countBegun = async () => (await Promise.all(workers.map(begun))).map(({ length }) => length);
    const before = await countBegun();
    const haveAllBegun = async () => {
      if ((await remaining()) < 30) await putJobs();
      return (await countBegun()).every((count, index) => count > (before[index] ?? 0));
    };
    await expect.poll(haveAllBegun).toBe(true);
    await happening();
    await finishAll();
    return (await doneTwice()).filter((id) => !earlier.includes(id));
  };

  const [stopped, killed, frozen] = (await Promise.all(NAMES.map(start))) as [Service, Service, Service];
  expect(await workDuring(() => stop(stopped))).toEqual([]);
  expect(await stopped.printed()).toMatch(/^waits for jobs\n((begins|has done) .*\n)+$/);
  expect((await done(stopped)).toSorted()).toEqual((await begun(stopped)).toSorted());
  await start('delta');

  const twiceAfterKill = await workDuring(() => kill(killed));
  expect(twiceAfterKill.length).toBeLessThanOrEqual(IN_HAND_MAX);
  expect(await begun(killed)).toEqual(expect.arrayContaining(twiceAfterKill));
  await start('echo');

  const twiceAfterFreeze = await workDuring(() => freeze(frozen, finishAll));
  expect(twiceAfterFreeze.length).toBeLessThanOrEqual(IN_HAND_MAX);
  expect(await begun(frozen)).toEqual(expect.arrayContaining(twiceAfterFreeze));

  // The one that was frozen works again.
  expect(
    running(),
    (await Promise.all(started.map((each) => each.printed()))).join('').replace(/^(begins|has done) .*\n/gm, ''),
  ).toHaveLength(3);
  const sessions = String(server.sessions);
  const twiceAfterOutage = await workDuring(async () => {
    await server.stop();
    await sleep(OUTAGE_MS);
    await server.start();
  });
  // On a machine that is busy, a session may not survive it.
  if (String(server.sessions) === sessions) expect(twiceAfterOutage).toEqual([]);
  else expect(twiceAfterOutage.length).toBeLessThanOrEqual(3 * IN_HAND_MAX);

  // All are told to stop: what they have begun is done, and the rest is still there, for whoever comes next.
  const doneBefore = (await doneByAll()).length;
  await putJobs();
  await putJobs();
  await expect.poll(async () => (await doneByAll()).length).toBeGreaterThan(doneBefore);
  expect(await Promise.all(running().map(({ process }) => process.end('SIGTERM')))).toEqual([0, 0, 0]);
  expect((await client.checkExists('/queues/work-locks'))?.numChildren ?? 0).toBe(0);
  expect((await doneByAll()).length - doneBefore + (await remaining())).toBe(60);
  expect(await client.checkExists('/queues/work-failed')).toBeUndefined();
});

it('the services with a live configuration apply the last good one, and go on with it in an outage', async () => {
  const start = (name: string) => Service.start('live-configuration', name);
  const running = () => started.filter(({ process }) => !process.hasExited);
  const greetings = (services = running()): Promise<string[]> =>
    Promise.all(
      services.map(async (service) => {
        const [port] = await service.all(/^listens on port (\d+)$/gm);
        return port === undefined ? 'not yet' : (await fetch(`http://127.0.0.1:${port}`)).text();
      }),
    );
  const greet = (greeting: string) => client.setData('/greeter/config', JSON.stringify({ greeting }));

  // A broken value at the start is reported, and the default applies.
  await client.create('/greeter/config', { data: '{"greting":"zero"}', parents: true });
  const [stopped, killed, frozen] = (await Promise.all(NAMES.map(start))) as [Service, Service, Service];
  await expect.poll(() => greetings()).toEqual(['hello', 'hello', 'hello']);
  for (const service of running())
    expect(await service.printed()).toMatch(/\/greeter\/config \(version 0, .*field greeting/);
  await greet('one');
  await expect.poll(() => greetings()).toEqual(['one', 'one', 'one']);

  await stop(stopped);
  expect(await stopped.printed()).toMatch(
    /^Deser.*\napplies {"greeting":"hello"}\nlistens.*\napplies {"greeting":"one"}\n$/,
  );
  await kill(killed);
  await Promise.all(['delta', 'echo'].map(start));
  await expect.poll(() => greetings()).toEqual(['one', 'one', 'one']);

  // Whoever was frozen has missed it.
  await freeze(frozen, async () => {
    await greet('two');
    await greet('three');
    await expect.poll(() => greetings(running().filter((service) => service !== frozen))).toEqual(['three', 'three']);
  });
  await expect.poll(() => greetings()).toEqual(['three', 'three', 'three']);

  // What can't be read is reported, and changes nothing.
  for (const [data, complaint] of [
    ['{"greeting":', 'JSON'],
    ['{"greeting":4}', 'field greeting'],
  ] as const) {
    await client.setData('/greeter/config', data);
    for (const service of running())
      await expect.poll(() => service.printed()).toMatch(new RegExp(`/greeter/config \\(version [1-9].*${complaint}`));
  }
  expect(await greetings()).toEqual(['three', 'three', 'three']);

  await server.stop();
  expect(await greetings()).toEqual(['three', 'three', 'three']);
  await server.start();
  await client.delete('/greeter/config');
  await expect.poll(() => greetings()).toEqual(['hello', 'hello', 'hello']);
  await client.create('/greeter/config', { data: '{"greeting":"four"}' });
  await expect.poll(() => greetings()).toEqual(['four', 'four', 'four']);
  expect(await Promise.all(running().map(({ process }) => process.end('SIGTERM')))).toEqual([0, 0, 0]);
});

/** Services as those of price-service.ts, in this process, where their calls can be counted. */
class CountedPrices implements AsyncDisposable {
  /** Calls at the same time, to all of them. */
  busy = 0;
  busiest = 0;
  readonly #servers: Server[] = [];
  readonly #discovery = new ServiceDiscovery(client, '/shop/services').start();

  async offer(id: string): Promise<void> {
    const http = createServer((_request, response) => {
      this.busiest = Math.max(this.busiest, ++this.busy);
      response.on('close', () => this.busy--);
      setTimeout(() => response.end('100'), 20);
    });
    this.#servers.push(http.listen(0, '127.0.0.1'));
    await once(http, 'listening');
    const { port } = http.address() as AddressInfo;
    const uriSpec = new UriSpec('http://{address}:{port}');
    await this.#discovery.registerService(
      makeServiceInstance({ name: 'prices', id, address: '127.0.0.1', port, uriSpec }),
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#discovery.close();
    for (const http of this.#servers) {
      http.closeAllConnections();
      http.close();
    }
  }
}

it('five gateways answer each order rightly, whatever becomes of them, their services and the server', async () => {
  const CALLS_MAX = 4;
  await using prices = new CountedPrices();
  await Promise.all(['here-1', 'here-2'].map((id) => prices.offer(id)));
  const gateways = await Promise.all(
    ['one', 'two', 'three', 'four', 'five'].map((name) => Service.start('gateway', name, ['PERIOD_MS=1000'])),
  );
  const [stopped, killed, frozen] = gateways as [Service, Service, Service];
  const running = () => gateways.filter(({ process }) => !process.hasExited);
  const portOf = async (gateway: Service) => (await gateway.all(/^listens on port (\d+)$/gm))[0];
  await expect.poll(async () => (await Promise.all(gateways.map(portOf))).includes(undefined)).toBe(false);

  const expected = { price: 100, currency: 'EUR' };
  const numbers: string[] = [];
  const wrong: unknown[] = [];
  /** Undefined if it says that it can't take orders now. */
  const ask = async (gateway: Service): Promise<{ number: string } | undefined> => {
    const response = await fetch(`http://127.0.0.1:${await portOf(gateway)}`, { headers: { connection: 'close' } });
    const text = await response.text();
    if (response.status === 503) return undefined;
    const order = JSON.parse(text);
    numbers.push(order.number);
    return order;
  };
  /** Resolves to whether the order was taken. Whatever else happens, what it says of it must be right. */
  const order = async (gateway: Service): Promise<boolean> => {
    const taken = await ask(gateway);
    if (taken === undefined) return false;
    const isRight = JSON.stringify(taken) === JSON.stringify({ number: taken.number, ...expected });
    if (!isRight) wrong.push({ gateway: gateway.name, taken, expected });
    return true;
  };
  /** Several at the same time, of each gateway that runs. */
  const orderOfAll = (): Promise<boolean[]> =>
    Promise.all(running().flatMap((gateway) => [1, 2, 3, 4].map(() => order(gateway))));
  const allAnswer = () => expect.poll(async () => (await orderOfAll()).every((isTaken) => isTaken)).toBe(true);
  const reports = async () => (await client.getChildren('/shop/reports')).toSorted();

  /** Orders all the time while something happens. Then all that run take orders again, and one of them writes reports. */
  const orderDuring = async (happening: () => Promise<unknown>): Promise<void> => {
    let isOver = false;
    const ordering = running().map(async (gateway) => {
      // Its end interrupts what it was asked last.
      while (!isOver && !gateway.process.hasExited) await order(gateway).catch(() => sleep(50));
    });
    await happening();
    await allAnswer();
    const { length } = await reports();
    await expect.poll(async () => (await reports()).length).toBeGreaterThan(length);
    isOver = true;
    await Promise.all(ordering);
  };

  await expect.poll(async () => [...new Set(await orderOfAll()), prices.busiest]).toEqual([true, CALLS_MAX]);

  // All apply what is changed.
  await client.setData('/shop/settings', '{"currency":"GBP"}');
  await client.create('/shop/flags/discount', { parents: true });
  Object.assign(expected, { price: 90, currency: 'GBP' });
  await expect
    .poll(async () => Promise.all(running().map(ask)))
    .toEqual(running().map(() => expect.objectContaining(expected)));

  await orderDuring(() => stop(stopped));
  await orderDuring(() => kill(killed));
  await orderDuring(() => freeze(frozen, async () => undefined));

  // Others take the place of the services.
  const others = ['there-1', 'there-2', 'there-3'];
  const [stoppedPrices, killedPrices, frozenPrices] = (await Promise.all(
    others.map((name) => Service.start('price-service', name)),
  )) as [Service, Service, Service];
  const discovery = new ServiceDiscovery(client, '/shop/services');
  const found = async () => (await discovery.queryForInstances('prices')).map(({ id }) => id);
  await expect.poll(found).toEqual(['here-1', 'here-2', ...others]);
  for (const id of ['here-1', 'here-2']) await discovery.startMaintenance({ name: 'prices', id });
  await orderDuring(() => stop(stoppedPrices));
  await orderDuring(() => kill(killedPrices));
  for (const id of ['here-1', 'here-2']) await discovery.endMaintenance({ name: 'prices', id });
  await orderDuring(() => freeze(frozenPrices, async () => undefined));

  await orderDuring(() => server.restart());
  await orderDuring(async () => {
    await server.stop();
    for (const gateway of running()) await expect.poll(() => gateway.printed()).toMatch(/LOST\n$/);
    expect(await orderOfAll()).toEqual(running().flatMap(() => Array(4).fill(false)));
    await server.start();
  });

  expect(running()).toHaveLength(3);
  expect(await Promise.all(running().map(({ process }) => process.end('SIGTERM')))).toEqual([0, 0, 0]);
  expect(await client.getChildren('/shop/calls/leases')).toEqual([]);
  expect(prices.busiest).toBe(CALLS_MAX);
  expect(wrong).toEqual([]);
  expect(new Set(numbers).size).toBe(numbers.length);
  // Each report was written once, and later ones know of no fewer orders.
  const texts = await Promise.all(
    (await reports()).map(async (name) => String((await client.getData(`/shop/reports/${name}`)).data)),
  );
  const ordersBefore = texts.map((text) => Number(/numbers below (\d+)$/.exec(text)?.[1]));
  expect(ordersBefore).toEqual(ordersBefore.toSorted((a, b) => a - b));
});
