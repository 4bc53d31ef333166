/** Servers that purge, on volumes that hold a small part of what is written to them. */
import { describe, expect, it } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { type Clock, type Disk, Server } from 'zookeeper-server-ts';
import type { Answered, BackgroundDisk } from '../../../server/src/ports.ts';
import { attempt } from '../../../server/src/storage/background.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { World } from '../../support/simulator/world.ts';

const KB = 1000;
const VOLUME_BYTES = 1000 * KB;
const VALUE = Buffer.alloc(5 * KB);
const PURGES = 'autopurge.purgeInterval=1';
const NO_PURGES = 'autopurge.purgeInterval=0';
const LOGS = 'version-2';
const SNAPSHOTS = 'snapshots';

interface Layout {
  readonly members?: number;
  readonly seed?: number;
  /** Gives the snapshots a volume of their own, of this size. */
  readonly snapshotVolumeBytes?: number;
  readonly zooCfg?: readonly string[];
}

/** As a real disk, it answers later, and its answers may be outdated by then. */
function inBackground(disk: Disk, clock: Clock): Disk {
  const later = <T>(call: () => T, done: Answered<T>): void => {
    const outcome = attempt(call);
    clock.soon(() => done(outcome));
  };
  const list = () => {
    const names = disk.list();
    const gone = { size: 0, readAt: () => new Uint8Array(), close: () => undefined };
    const open = (name: string) => (disk.list().includes(name) ? disk.open(name) : gone);
    return { list: () => names, open, usedBy: (name: string) => disk.usedBy?.(name) ?? 0 };
  };
  const background: BackgroundDisk = {
    space: (done) => later(() => disk.space?.(), done),
    list: (done) => later(list, done),
    create: (name, done) => later(() => disk.open(name), done),
  };
  return { ...disk, background };
}

class Volumes {
  readonly names: readonly string[];
  readonly world: World;
  readonly log: string[] = [];
  readonly stops: string[] = [];
  /** The version of `/0` that the last acknowledged write has made. */
  acknowledged = 0;
  readonly #layout: Layout;
  readonly #servers = new Map<string, Server>();

  constructor(layout: Layout = {}) {
    this.#layout = layout;
    this.names = Array.from({ length: layout.members ?? 1 }, (_, i) => `s${i + 1}`);
    this.world = new World({
      seed: layout.seed ?? 1,
      network: { chop: 'whole' },
      observe: (seen) => seen.kind === 'log' && this.log.push(`${seen.process}: ${seen.line}`),
    });
    for (const name of this.names) {
      this.world.disk(name, LOGS).capacityBytes = VOLUME_BYTES;
      this.world.disk(name, SNAPSHOTS).capacityBytes = layout.snapshotVolumeBytes ?? 0;
    }
  }

  async start(names = this.names, purges: readonly string[] = []): Promise<this> {
    const { snapshotVolumeBytes, zooCfg = [] } = this.#layout;
    const members = this.names.length === 1 ? [] : this.names.map((name, i) => `server.${i + 1}=${name}:2888:3888`);
    for (const name of names) {
      this.powerLoss(name);
      const process = this.world.spawn(name);
      const apart = { snapshotDisk: process.disk(SNAPSHOTS), noteDisk: process.disk('data') };
      const server = startServer(process, {
        ...{ myid: this.names.indexOf(name) + 1, preAllocSizeKiB: 64 },
        zooCfg: ['tickTime=500', 'initLimit=10', 'syncLimit=5', ...purges, ...members, ...zooCfg],
        onFailure: ({ message }) => this.stops.push(`${name}: ${message}`),
        create: (options) => {
          const logDisk = inBackground(options.logDisk, options.clock);
          const snapshotDisk = inBackground(apart.snapshotDisk, options.clock);
          return new Server({
            ...options,
            logDisk,
            ...(snapshotVolumeBytes !== undefined && { ...apart, snapshotDisk }),
          });
        },
      });
      this.#servers.set(name, server);
    }
    await this.world.runFor(2000);
    return this;
  }

  powerLoss(name: string): void {
    const process = this.world.running(name);
    if (process !== undefined) this.world.powerLoss(process);
  }

  /** Creates znodes with so many bytes in all. The first is `/0`, unless they have a prefix. */
  grow(bytes: number, prefix = ''): Promise<unknown> {
    return this.#ask((client) => times(bytes, (i) => client.create(`/${prefix}${i}`, { data: VALUE })));
  }

  /** Writes `/0` again and again. All writes are sent at once, and end with the first failure. */
  rewrite(bytes: number): Promise<unknown> {
    const write = async (client: ZooKeeper) => {
      this.acknowledged = Math.max((await client.setData('/0', VALUE)).version, this.acknowledged);
    };
    return this.#ask((client) => times(bytes, () => write(client)));
  }

  /** What `/0` has on each member that serves. */
  versions(): Promise<unknown[]> {
    return this.#each(async (client) => {
      await client.sync('/');
      return (await client.exists('/0'))?.version;
    });
  }

  snapshots(name = 's1'): string[] {
    const folder = this.#layout.snapshotVolumeBytes === undefined ? LOGS : SNAPSHOTS;
    return [...this.world.disk(name, folder).durableNames()].filter((file) => file.includes('snapshot.'));
  }

  /** The snapshots and logs in the folder of the log. */
  files(name = 's1'): string[] {
    return [...this.world.disk(name, LOGS).durableNames()].filter((file) => /^(log|snapshot)\./.test(file));
  }

  /** Another program takes all but so many bytes. */
  leave(bytes: number, name = 's1'): void {
    const disk = this.world.disk(name, LOGS);
    disk.place('other', Buffer.alloc(disk.capacityBytes - disk.usedBytes - bytes));
  }

  async #each(call: (client: ZooKeeper) => Promise<unknown>): Promise<unknown[]> {
    const results: unknown[] = [];
    for (const name of this.names) results.push(await this.#ask(call, name));
    return results;
  }

  /** @returns the result, or the error */
  async #ask(call: (client: ZooKeeper) => Promise<unknown>, name = this.names.at(-1)): Promise<unknown> {
    const process = this.world.spawn('client', { usesPromises: true });
    const options = { connectString: `${name}:2181`, sessionTimeoutMs: 10_000, ports: process.clientPorts };
    const result = await this.world.perform(process, () => call(new ZooKeeper(options)).catch((error) => error));
    this.world.kill(process);
    return result;
  }
}

const times = (bytes: number, write: (i: number) => Promise<unknown>) =>
  Promise.all(Array.from({ length: bytes / VALUE.length }, (_, i) => write(i)));

async function expectToOutlast(volumes: Volumes, bytes = 3 * VOLUME_BYTES): Promise<void> {
  const expected = Number((await volumes.versions())[0]) + bytes / VALUE.length;
  await volumes.rewrite(bytes);
  expect([volumes.stops, volumes.acknowledged]).toEqual([[], expected]);
  await volumes.start();
  expect(await volumes.versions()).toEqual(volumes.names.map(() => expected));
}

describe('a server that purges', () => {
  it('takes three times its volume in one burst, and keeps three snapshots of a small tree', async () => {
    const volumes = await new Volumes().start();
    await volumes.grow(10 * KB);
    await expectToOutlast(volumes);
    expect(volumes.snapshots().length).toBeGreaterThanOrEqual(3);
    expect(volumes.log.join()).not.toContain('room is short');
  });

  it('keeps fewer snapshots of a tree that takes 40 % of the volume, and says so', { tags: ['long'] }, async () => {
    const volumes = await new Volumes().start();
    await volumes.grow(400 * KB);
    await expectToOutlast(volumes, VOLUME_BYTES);
    expect(volumes.snapshots()).toHaveLength(1);
    expect(volumes.log.join()).toContain('fewer snapshots are kept');
  });

  it('has a tree that is larger than the volume of its log', { tags: ['long'] }, async () => {
    const volumes = await new Volumes({ snapshotVolumeBytes: 8 * VOLUME_BYTES }).start();
    await volumes.grow(1500 * KB);
    await expectToOutlast(volumes);
  });

  it('gives way to another program on its volume', async () => {
    const volumes = await new Volumes().start();
    await volumes.grow(10 * KB);
    await volumes.rewrite(300 * KB);
    volumes.leave(0);
    await volumes.world.runFor(1000);
    await expectToOutlast(volumes, VOLUME_BYTES);
  });

  it('neither takes snapshots nor purges early while its volume has room', async () => {
    const volumes = new Volumes({ zooCfg: ['snapCount=20'] });
    volumes.world.disk('s1', LOGS).capacityBytes = 50 * VOLUME_BYTES;
    await volumes.start();
    await volumes.grow(10 * KB);
    for (let round = 0; round < 5; round++) await volumes.rewrite(100 * KB);
    expect(volumes.snapshots().length).toBeGreaterThan(4);
    expect(volumes.log.join()).not.toContain('purged');
  });

  it('says that its tree has outgrown the volume, and has every write on a larger one', {
    tags: ['long'],
  }, async () => {
    const volumes = await new Volumes().start();
    await volumes.grow(700 * KB);
    await volumes.rewrite(VOLUME_BYTES);
    expect(volumes.stops).toEqual([expect.stringContaining('ENOSPC')]);
    expect(volumes.log.join()).toContain('no room for another snapshot');
    volumes.world.disk('s1', LOGS).capacityBytes *= 2;
    await volumes.start();
    expect((await volumes.versions())[0]).toBeGreaterThanOrEqual(volumes.acknowledged);
  });
});

describe('the files that a first start finds', () => {
  /** A server that didn't purge has left several snapshots and logs. */
  async function upgraded(capacityBytes: number, members = 1) {
    const volumes = new Volumes({ members, zooCfg: ['snapCount=10', 'commitLogCount=1', 'snapshotSizeFactor=0'] });
    for (const name of volumes.names) volumes.world.disk(name, LOGS).capacityBytes = capacityBytes;
    await volumes.start(volumes.names, [NO_PURGES]);
    await volumes.grow(5 * KB);
    await writeRounds(volumes, 6);
    const before = volumes.files();
    expect(volumes.snapshots().length).toBeGreaterThan(4);
    await volumes.start();
    // The start adds a snapshot of what it has found.
    return { volumes, found: [...before, ...volumes.snapshots()] };
  }
  async function writeRounds(volumes: Volumes, rounds: number): Promise<void> {
    for (let round = 0; round < rounds; round++) await volumes.rewrite(50 * KB);
  }

  it('stay while later ones are purged within the hour, and go when the setting asks for it', async () => {
    const { volumes, found } = await upgraded(50 * VOLUME_BYTES);
    await volumes.world.runFor(3_500_000);
    await writeRounds(volumes, 8);
    const later = () => volumes.snapshots().filter((name) => !found.includes(name)).length;
    expect(later()).toBeGreaterThan(6);
    await volumes.world.runFor(100_000);
    expect(later()).toBe(3);
    await volumes.start();
    expect(volumes.files()).toEqual(expect.arrayContaining(found));
    await volumes.start(volumes.names, [PURGES]);
    expect(volumes.files().filter((name) => found.includes(name))).toEqual([]);
    expect(await volumes.versions()).toEqual([140]);
  });

  it('stay on a volume that is short of room, until writes need theirs', async () => {
    const { volumes, found } = await upgraded(VOLUME_BYTES);
    volumes.leave(62 * KB);
    await volumes.start();
    await volumes.rewrite(5 * KB);
    expect(volumes.files()).toEqual(expect.arrayContaining(found));
    await expectToOutlast(volumes, VOLUME_BYTES);
    expect(volumes.files()).not.toContain('log.1');
    expect(volumes.log.join()).toContain('the oldest files go');
  });

  it('are not sent to a member that has missed the purged logs behind them', { tags: ['long'] }, async () => {
    const { volumes } = await upgraded(50 * VOLUME_BYTES, 3);
    await writeRounds(volumes, 2);
    volumes.powerLoss('s1');
    for (let epoch = 0; epoch < 4; epoch++) {
      await volumes.start(['s2', 's3']);
      await writeRounds(volumes, 2);
    }
    await volumes.start(['s2', 's3']);
    await volumes.start(['s1']);
    expect(volumes.log.join()).toContain('s1: the leader sends a snapshot');
    expect(volumes.log.join()).not.toMatch(/aside|another history/);
    expect([volumes.stops, ...(await volumes.versions())]).toEqual([[], 160, 160, 160]);
  });
});

/** Fills the volumes with one log each, as a server does that doesn't purge. */
async function filled(layout: Layout): Promise<Volumes> {
  const volumes = new Volumes(layout);
  for (const [i, name] of volumes.names.entries()) volumes.world.disk(name, LOGS).capacityBytes += i * 30 * KB;
  await volumes.start(volumes.names, [NO_PURGES]);
  await volumes.grow(10 * KB);
  const hasQuorum = () => volumes.stops.length < volumes.names.length / 2;
  for (let round = 0; round < 30 && hasQuorum(); round++) await volumes.rewrite(50 * KB);
  for (const name of volumes.names) volumes.powerLoss(name);
  expect(volumes.stops.splice(0)).toContainEqual(expect.stringContaining('ENOSPC'));
  return volumes;
}

const CANT_TRUNCATE = "the history can't be truncated";

describe('a volume that one log has filled', () => {
  it('is freed at the start, if the snapshots have their own', async () => {
    const volumes = await filled({ snapshotVolumeBytes: 2 * VOLUME_BYTES });
    await volumes.start();
    expect((await volumes.versions())[0]).toBeGreaterThanOrEqual(volumes.acknowledged);
    expect(volumes.world.disk('s1', LOGS).usedBytes).toBeLessThan(VOLUME_BYTES / 10);
  });

  it('is freed on all members, whose logs end differently, also if the power fails meanwhile', seeded(), () =>
    runSeeds({
      name: 'full volumes',
      file: 'test/simulation/ensemble/volumes-fill.test.ts',
      covers: [CANT_TRUNCATE],
      async run(seed) {
        const volumes = await filled({ members: 3, seed });
        for (const [i, name] of volumes.names.entries()) {
          // Room for the snapshot, which `zkserver` finds in its spare folder.
          volumes.world.disk(name, LOGS).capacityBytes += 20 * KB;
          volumes.world.at(volumes.world.nowMs + 1 + ((seed * (i + 3)) % 23) / 2, () => volumes.powerLoss(name));
        }
        await volumes.start();
        // The longest log may come last, and find a leader that lacks its end.
        const late = volumes.names[seed % 3] ?? '';
        await volumes.start(volumes.names.filter((name) => name !== late));
        await volumes.start([late]);
        await volumes.world.runFor(5000);
        const [version, ...others] = await volumes.versions();
        expect(version).toBeGreaterThanOrEqual(volumes.acknowledged);
        expect(others).toEqual([version, version]);
        await expectToOutlast(volumes, VOLUME_BYTES);
        return new Map(volumes.log.join().includes(CANT_TRUNCATE) ? [[CANT_TRUNCATE, 1]] : []);
      },
    }),
  );
});

describe('an ensemble that purges', { tags: ['long'] }, () => {
  it.each([10, 200, 400])('outlasts a burst with a tree of %d kB, and a slow member', async (kilobytes) => {
    const volumes = await new Volumes({ members: 3 }).start();
    volumes.world.disk('s1', LOGS).shape({ syncMs: [5, 10] });
    await volumes.grow(kilobytes * KB);
    await expectToOutlast(volumes);
  });

  it('makes room on a follower for the snapshot that it receives', async () => {
    const volumes = await new Volumes({ members: 3, zooCfg: ['commitLogCount=1'] }).start();
    await volumes.grow(100 * KB);
    await volumes.rewrite(VOLUME_BYTES);
    volumes.powerLoss('s1');
    volumes.leave(250 * KB);
    await volumes.grow(200 * KB, 'more');
    await volumes.rewrite(VOLUME_BYTES);
    await volumes.start(['s1']);
    expect(volumes.log.join()).toContain('s1: the leader sends a snapshot');
    expect([volumes.stops, ...(await volumes.versions())]).toEqual([[], 400, 400, 400]);
  });
});
