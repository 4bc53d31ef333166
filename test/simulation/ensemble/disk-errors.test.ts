/**
 * Every place where a server uses its disk, found by watching an ensemble go through its life. The life is repeated
 * for each place, with that one operation failing. The server must name the error, and stop.
 */
import { describe, expect, it } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { Server } from 'zookeeper-server-ts';
import { CONFIG_FOLDER, startServer } from '../../../simulator/src/machine/start-server.ts';
import { DATA_FOLDER, SimulatedEnsemble } from '../../support/simulator/ensemble.ts';
import { World } from '../../support/simulator/world.ts';

const NAMES = ['s1', 's2', 's3'];
const FOLDERS = { logDisk: 'version-2', snapshotDisk: 'snapshots', noteDisk: 'data', configDisk: CONFIG_FOLDER };
const ZOO_CFG = [
  ...['dataDir=/data', 'clientPort=2181', 'tickTime=100', 'initLimit=10', 'syncLimit=5', 'maxSessionTimeout=60000'],
  ...['snapCount=8', 'commitLogCount=1', 'snapshotSizeFactor=0', 'autopurge.purgeInterval=1'],
  ...['reconfigEnabled=true', 'skipACL=yes', ...NAMES.map((name, i) => `server.${i + 1}=${name}:2888:3888`)],
];

/** The work that the manual lets fail with a warning, by what that warning says. */
const ONLY_LOGGED =
  /snapshot\.\w+ could not be (written|checked)|old snapshots and logs could not be removed|a missing log will not be noticed|all files count as found|(session-secret|the member list) is stored in/;

/** The operation, and the lines of the server that have led to it. */
function placeOf(operation: string, file: string): string {
  const trace = { stack: '' };
  const { stackTraceLimit } = Error;
  Error.stackTraceLimit = 24;
  Error.captureStackTrace(trace);
  Error.stackTraceLimit = stackTraceLimit;
  const frames = trace.stack.split('\n').filter((frame) => /:\d+:\d+/.test(frame) && !/simulat/.test(frame));
  const callers = frames.slice(0, 9).map((frame) => frame.replace(/^\s*at |\(?\S*[\\/][^:]*|:\d+\)?$/g, ''));
  return [operation, file.replace(/\.[0-9a-f]+\b/, '.N'), ...callers].join(' ');
}

class Life {
  readonly log: string[] = [];
  /** Each place, and the number of the first operation there. */
  readonly places = new Map<string, number>();
  /** The server whose operation has failed. */
  victim: string | undefined;
  readonly failures = new Map<string, string>();
  readonly #servers = new Map<string, Server>();
  readonly #world = new World({
    seed: 1,
    network: { chop: 'whole' },
    observe: (seen) => seen.kind === 'log' && this.log.push(`${seen.process}: ${seen.line}`),
  });
  /** The harness reads zoo.cfg. */
  #isStarting = false;

  /** @param failing the number of the operation that fails; without it, the places are noted */
  constructor(failing?: number) {
    let count = 0;
    for (const name of NAMES) {
      this.#world.disk(name, CONFIG_FOLDER).place('zoo.cfg', Buffer.from(ZOO_CFG.join('\n')));
      const when = (operation: string, file: string): boolean => {
        if (this.#isStarting) return false;
        const place = failing === undefined ? placeOf(operation, file) : undefined;
        if (place !== undefined && !this.places.has(place)) this.places.set(place, count);
        if (count++ !== failing) return false;
        this.victim = name;
        return true;
      };
      for (const folder of Object.values(FOLDERS)) this.#world.disk(name, folder).inject({ code: 'EIO', when });
    }
  }

  /** Ends soon after the operation has failed. */
  async run(): Promise<this> {
    for (const isDone of this.#story()) {
      await this.#world.runUntil(() => this.victim !== undefined || isDone());
      if (this.victim !== undefined) break;
    }
    await this.#world.runFor(300);
    return this;
  }

  /** Yields what to wait for. */
  *#story(): Generator<() => boolean> {
    yield* this.#start(NAMES);
    yield* this.#write('s3', 40);
    // A learner gets the log.
    this.#kill('s1');
    yield* this.#write('s3', 12);
    yield* this.#start(['s1']);
    // A leader logs a write that nobody else gets, and must truncate it.
    yield* this.#ask('s3', async (client) => {
      await client.exists('/');
      this.#world.network.partition(['s3'], ['s1', 's2']);
      await client.setData('/', 'lost').catch(() => undefined);
    });
    yield () => this.#modeOf('s2') === 'leader' && this.#modeOf('s1') === 'follower';
    this.#world.network.heal();
    yield () => this.#modeOf('s3') === 'follower';
    // A learner gets a snapshot, because a restart has purged the logs.
    this.#kill('s1');
    yield* this.#write('s2', 60);
    yield* this.#start(['s2', 's3']);
    yield this.#after(100);
    yield* this.#start(['s1']);
    yield* this.#ask('s3', (client) => client.reconfig({ joining: ['1=s1:2888:3888:observer'] }));
    yield this.#after(1000);
    yield* this.#start(NAMES);
    yield* this.#write('s3', 1);
    let isClosed = false;
    void this.#world.running('s3')?.act(() =>
      this.#servers.get('s3')?.close((error) => {
        isClosed = true;
        if (error !== null) this.failures.set('s3', error.message);
      }),
    );
    yield () => isClosed;
  }

  *#start(names: readonly string[]): Generator<() => boolean> {
    for (const name of names) {
      this.#kill(name);
      const process = this.#world.spawn(name);
      const [snapshotDisk, noteDisk] = [process.disk(FOLDERS.snapshotDisk), process.disk(FOLDERS.noteDisk)];
      this.#isStarting = true;
      startServer(process, {
        ...{ myid: NAMES.indexOf(name) + 1, hasConfigFolder: true },
        onFailure: (error) => this.failures.set(name, error.message),
        create: (options) => {
          const server = new Server({ ...options, snapshotDisk, noteDisk });
          this.#servers.set(name, server);
          this.#isStarting = false;
          return server;
        },
      });
    }
    yield () => names.every((name) => this.#modeOf(name) !== undefined);
  }

  #write(server: string, count: number): Generator<() => boolean> {
    return this.#ask(server, async (client) => {
      for (let left = count; left > 0; left--) await client.setData('/', 'x');
    });
  }

  *#ask(server: string, call: (client: ZooKeeper) => Promise<unknown>): Generator<() => boolean> {
    const process = this.#world.spawn('client', { usesPromises: true });
    let isDone = false;
    void process.act(() => {
      const options = { connectString: `${server}:2181`, sessionTimeoutMs: 60_000, ports: process.clientPorts };
      const onSettled = () => {
        isDone = true;
      };
      call(new ZooKeeper(options)).then(onSettled, onSettled);
    });
    yield () => isDone;
    this.#kill('client');
  }

  #after(ms: number): () => boolean {
    const end = this.#world.nowMs + ms;
    return () => this.#world.nowMs >= end;
  }

  #modeOf(name: string): string | undefined {
    return this.#servers.get(name)?.view().mode;
  }

  #kill(name: string): void {
    const process = this.#world.running(name);
    if (process !== undefined) this.#world.kill(process);
  }
}

/** @returns what is wrong with the server's reaction, if anything */
async function problemAt(operation: number): Promise<string | undefined> {
  try {
    const { victim = '', failures, log } = await new Life(operation).run();
    if (failures.get(victim)?.includes('EIO')) return undefined;
    const named = log.filter((line) => line.startsWith(victim) && line.includes('EIO'));
    if (!failures.has(victim) && named.some((line) => ONLY_LOGGED.test(line))) return undefined;
    return failures.get(victim) ?? `it goes on: ${named[0] ?? 'the error is never named'}`;
  } catch (error) {
    return `uncaught: ${error instanceof Error ? (error.cause ?? error) : error}`;
  }
}

async function problemsAt(places: readonly (readonly [string, number])[]): Promise<string[]> {
  const problems: string[] = [];
  for (const [place, operation] of places) {
    const problem = await problemAt(operation);
    if (problem !== undefined) problems.push(`${place}: ${problem}`);
  }
  return problems;
}

describe('a disk error is named, and stops the server', async () => {
  const { places, log, failures } = await new Life().run();

  it('in a life that has every kind of work for the disk', () => {
    const kinds = ['written: ', 'purged', 'is sent the log', 'is truncated', 'sends a snapshot', 'members are now'];
    expect(kinds.filter((kind) => !log.some((line) => line.includes(kind)))).toEqual([]);
    expect(failures.size).toBe(0);
  });

  it('while it reads its log for a learner', async () => {
    const some = [...places].filter(([place]) => /^read .*LogCursor\.read/.test(place));
    expect(some).not.toEqual([]);
    expect(await problemsAt(some)).toEqual([]);
  });

  it('at every place', { tags: ['long'], timeout: 300_000 }, async () => {
    expect(await problemsAt([...places])).toEqual([]);
  });
});

describe('a learner that needs a large snapshot', () => {
  async function behind() {
    const world = new World({ seed: 1, network: { chop: 'whole' } });
    const stops: string[] = [];
    const ensemble = new SimulatedEnsemble(world, {
      ...{ voters: 3, observers: 0, clocks: [], onlookers: [] },
      zooCfg: ['tickTime=500', 'initLimit=10', 'syncLimit=5', 'snapshotSizeFactor=-1', 'commitLogCount=1'],
      onStopped: (name, { message }) => stops.push(`${name}: ${message}`),
    });
    for (const name of ['s2', 's3']) ensemble.start(name);
    await world.runFor(1000);
    const process = world.spawn('client', { usesPromises: true });
    const client = await world.perform(process, async () => {
      const client = new ZooKeeper({ connectString: 's3:2181', ports: process.clientPorts });
      for (let i = 0; i < 6; i++) await client.create(`/${i}`, { data: Buffer.alloc(900_000) });
      return client;
    });
    const write = () => world.perform(process, () => client.setData('/', 'x'));
    return { world, ensemble, stops, write, disk: world.disk('s1', DATA_FOLDER) };
  }

  it('stops when its disk fills during the transfer', async () => {
    const { world, ensemble, stops, disk } = await behind();
    disk.capacityBytes = 500_000;
    ensemble.start('s1');
    await world.runFor(1000);
    expect(stops).toEqual([expect.stringMatching(/^s1: ENOSPC.*unfinished-snapshot/)]);
  });

  it('does not fill its disk with transfers that broke off', async () => {
    const { world, ensemble, stops, write, disk } = await behind();
    disk.capacityBytes = 6_000_000;
    ensemble.start('s1');
    await world.runUntil(() => disk.usedBytes > 2_000_000);
    world.network.partition(['s1'], ['s2', 's3']);
    world.network.resetConnections('s1');
    await write();
    world.network.heal();
    await world.runFor(5000);
    expect([stops, ensemble.running[0]?.role]).toEqual([[], 'follower']);
  });
});
