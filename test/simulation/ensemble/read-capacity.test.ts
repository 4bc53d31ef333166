/**
 * What docs/operate/modes.md promises of observers and of a leader without clients, and docs/reference/server.md of
 * several addresses. On simulated servers. `lease.test.ts` cuts off observers behind followers.
 */
import { describe, expect, it } from 'vitest';
import { ZooKeeper } from 'zookeeper-client-ts';
import { CreateMode, toServerId } from 'zookeeper-protocol-ts';
import { type Network, Server, type ServerOptions, type StreamHandler } from 'zookeeper-server-ts';
import { answerFourLetterWord } from '../../../server/src/admin/four-letter-words.ts';
import { monitorValues } from '../../../server/src/admin/monitor.ts';
import { whyNotReady } from '../../../server/src/admin/readiness.ts';
import { startServer } from '../../../simulator/src/machine/start-server.ts';
import { QUORUM_PORT, QuorumWire, type SeenPacket } from '../../support/simulator/quorum-wire.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';
import { World } from '../../support/simulator/world.ts';
import { liveEnsemble, QUICK } from './ensemble-life.fixture.ts';
import { likeApache, likeApacheInAllRoles, type MemberOptions, MixedEnsemble, SYNC_LIMIT } from './versions.fixture.ts';

const TICK_MS = 500;
const MASTER_PORT = 2191;
const MASTERS = `observerMasterPort=${MASTER_PORT}`;

/** By default s3 leads, s1 and s2 follow, and s4 and s5 observe. */
class Stage {
  readonly log: string[] = [];
  readonly packets: SeenPacket[] = [];
  readonly world: World;
  readonly ensemble: MixedEnsemble;
  #clients = 0;

  constructor({ voters = 3, observers = 2, seed = 1 } = {}) {
    const wire = new QuorumWire();
    this.world = new World({
      seed,
      network: { chop: 'whole' },
      observe: (seen) => {
        if (seen.kind === 'log') this.log.push(seen.line);
        if (seen.kind === 'written' && [QUORUM_PORT, MASTER_PORT].includes(seen.port))
          this.packets.push(...wire.packets(seen));
      },
    });
    this.ensemble = new MixedEnsemble(this.world, { voters, observers, tickMs: TICK_MS });
  }

  async start(zooCfg: readonly string[], exceptions: Record<string, MemberOptions> = {}): Promise<this> {
    const { names, voters } = this.ensemble;
    for (const name of [...names.slice(0, voters).reverse(), ...names.slice(voters)]) {
      this.ensemble.start(name, { zooCfg, ...exceptions[name] });
      await this.world.runFor(TICK_MS);
    }
    await this.ensemble.settle();
    return this;
  }

  /** @returns a function that runs calls of one session */
  async connect(...servers: string[]) {
    const process = this.world.spawn(`c${++this.#clients}`, { usesPromises: true });
    const connectString = servers.map((server) => `${server}:2181`).join();
    const options = { connectString, sessionTimeoutMs: 20 * TICK_MS, ports: process.clientPorts };
    const client = await this.world.perform(process, () => new ZooKeeper(options));
    await this.world.runFor(4 * TICK_MS);
    return <T>(run: (client: ZooKeeper) => Promise<T>) => this.world.perform(process, () => run(client));
  }

  monitored(key: string, ...names: string[]): unknown[] {
    return names.map((name) => new Map(monitorValues(this.ensemble.server(name).view())).get(key));
  }

  routesOf(packet: SeenPacket['name']): string[] {
    return [
      ...new Set(this.packets.filter(({ name }) => name === packet).map(({ from, to }) => `${from}>${to}`)),
    ].sort();
  }
}

describe('observerMasterPort', { tags: ['long'] }, () => {
  it('is off by default', async () => {
    expect((await new Stage().start([])).monitored('observer_master_id', 's4', 's5')).toEqual([3, 3]);
  });

  it('spreads the observers over the followers, and the leader sends them no transaction', async () => {
    const stage = await new Stage().start([MASTERS]);
    const call = await stage.connect('s3');
    stage.packets.length = 0;
    await call((client) => Promise.all(Array.from({ length: 100 }, () => client.setData('/', 'x'))));
    expect(stage.routesOf('INFORM')).toEqual(['s1>s4', 's2>s5']);
    expect(stage.packets.filter(({ name }) => name === 'RELAY').length).toBeLessThan(10);
    expect(stage.monitored('observer_master_id', 's4', 's5')).toEqual([1, 2]);
    expect(stage.monitored('synced_observers', 's1', 's2', 's3')).toEqual([1, 1, 0]);
  });

  it('gives the observers the session secret', async () => {
    const stage = await new Stage().start([MASTERS]);
    await stage.world.runFor(TICK_MS);
    expect(stage.log.filter((line) => line.includes("passwords from the ensemble's secret"))).toHaveLength(5);
  });

  describe.each([
    { leader: 'our leader', program: undefined, expiryTicks: 30 },
    // It is ours all the same, so it delays the expiry as behind Apache's follower: see below.
    { leader: "a leader with only Apache's packets", program: likeApacheInAllRoles, expiryTicks: 60 },
  ])('under $leader', ({ program, expiryTicks }) => {
    it('keeps an idle session, also when its follower dies', async () => {
      const stage = await new Stage().start([MASTERS], { s3: { program } });
      const call = await stage.connect('s4');
      await call((client) => client.create('/mine', { mode: CreateMode.EPHEMERAL }));
      stage.ensemble.kill('s1');
      await stage.world.runFor(60 * TICK_MS);
      expect(stage.monitored('observer_master_id', 's4')).toEqual([2]);
      expect(await call((client) => client.setData('/mine', 'still'))).toMatchObject({ version: 1 });
      stage.ensemble.kill('s4');
      await stage.world.runUntil(() => stage.ensemble.server('s5').database.tree.ephemeralCount === 0, {
        withinMs: expiryTicks * TICK_MS,
      });
    });

    it("relays the clients' identities, and answers each sync where it was asked", async () => {
      const stage = await new Stage().start([MASTERS], { s3: { program } });
      const [observer, follower] = [await stage.connect('s4'), await stage.connect('s1')];
      await observer((client) => client.addAuth('digest', 'alice:secret'));
      await observer((client) => client.create('/a', { acl: [{ perms: 31, id: { scheme: 'auth', id: '' } }] }));
      await expect(follower((client) => client.setData('/a', ''))).rejects.toMatchObject({ code: 'NO_AUTH' });
      stage.world.network.block('s3', 's1');
      const synced: number[] = [];
      for (const [index, call] of [follower, observer, follower].entries()) {
        await call(async (client) => void client.sync('/').then(() => synced.push(index)));
        await stage.world.runFor(20);
      }
      stage.world.network.heal();
      await stage.world.runFor(2 * TICK_MS);
      expect(synced.sort()).toEqual([0, 1, 2]);
    });

    it('drops a silent observer', async () => {
      const stage = await new Stage().start([MASTERS], { s3: { program } });
      stage.world.network.block('s4', 's1');
      await stage.world.runFor((SYNC_LIMIT + 1) * TICK_MS);
      expect(stage.monitored('synced_observers', 's1')).toEqual([0]);
    });
  });

  it.each([
    ['a snapshot', -1],
    ['the log', 0],
  ])('lets a follower send %s to an observer that is far behind', async (what, factor) => {
    const stage = await new Stage().start([MASTERS, 'commitLogCount=2', `snapshotSizeFactor=${factor}`]);
    const call = await stage.connect('s3');
    stage.ensemble.kill('s4');
    for (let i = 0; i < 20; i++) await call((client) => client.setData('/', 'x'));
    stage.ensemble.start('s4', { zooCfg: [MASTERS] });
    const read = await stage.connect('s4');
    expect(await read((client) => client.exists('/'))).toMatchObject({ version: 20 });
    expect(stage.monitored('observer_master_id', 's4')).toEqual([1]);
    expect(stage.log.join('\n')).toMatch(new RegExp(`server 4 .* is sent ${what}`));
  });

  it('lets an observer wait for a follower that lags behind it', async () => {
    // With the usual limit, the follower would leave its silent leader first.
    const stage = await new Stage().start([MASTERS, 'syncLimit=6']);
    const { world, ensemble } = stage;
    const call = await stage.connect('s4');
    world.network.block('s3', 's2');
    await call((client) => client.create('/seen'));
    ensemble.kill('s1');
    await world.runFor(2 * TICK_MS);
    const waiting = [...(ensemble.server('s2').view().ensemble?.observers ?? [])];
    expect(waiting.find(({ id }) => id === toServerId(4))?.phase).toBe('accepted');
    world.network.heal();
    await ensemble.settle();
    expect(stage.routesOf('TRUNC')).toEqual([]);
    expect(stage.monitored('observer_master_id', 's4')).toEqual([2]);
  });

  it('moves the observers of a follower that becomes the leader', async () => {
    const stage = await new Stage().start([MASTERS]);
    stage.ensemble.kill('s3');
    await stage.world.runFor(4 * TICK_MS);
    expect(stage.ensemble.leader).toBe('s2');
    expect(stage.monitored('observer_master_id', 's4', 's5')).toEqual([1, 1]);
  });

  it('falls back to the leader after syncLimit ticks, and stays there', async () => {
    const stage = await new Stage().start([]);
    stage.ensemble.start('s4', { zooCfg: [MASTERS] });
    await stage.world.runFor(SYNC_LIMIT * TICK_MS);
    expect(stage.ensemble.server('s4').view().mode).toBeUndefined();
    await stage.world.runFor(2 * TICK_MS);
    stage.ensemble.start('s1', { zooCfg: [MASTERS] });
    await stage.world.runFor(20 * TICK_MS);
    expect(stage.monitored('observer_master_id', 's4')).toEqual([3]);
    expect(stage.log.join('\n')).toContain(`server 1 can't be reached at s1:${MASTER_PORT}`);
  });

  it('dials the only voter at once', async () => {
    const stage = await new Stage({ voters: 1, observers: 1 }).start([MASTERS, 'standaloneEnabled=false']);
    expect(stage.world.nowMs).toBeLessThan(3 * TICK_MS);
  });

  it('follows a reconfiguration in which an observer and its follower swap roles', async () => {
    const stage = await new Stage().start([MASTERS, 'reconfigEnabled=true', 'skipACL=yes']);
    const call = await stage.connect('s5');
    const joining = ['server.1=s1:2888:3888:observer;2181', 'server.4=s4:2888:3888:participant;2181'];
    await call((client) => client.reconfig({ joining }));
    await stage.world.runFor(4 * TICK_MS);
    expect(stage.routesOf('INFORMANDACTIVATE')).toEqual(['s1>s4', 's2>s5']);
    stage.ensemble.kill('s2');
    await stage.world.runFor(8 * TICK_MS);
    expect(stage.monitored('observer_master_id', 's1', 's5')).toEqual([4, 4]);
    await call((client) => client.create('/after'));
  });

  it("delays the expiry of sessions behind Apache's follower as stated", async () => {
    const stage = await new Stage().start([MASTERS], { s1: { program: likeApache } });
    const { world, ensemble } = stage;
    const call = await stage.connect('s4');
    await call((client) => client.create('/mine', { mode: CreateMode.EPHEMERAL }));
    const since = world.nowMs;
    // The next ping tells the leader of that request.
    await world.runFor(TICK_MS);
    ensemble.kill('s4');
    await world.runUntil(() => ensemble.server('s3').database.tree.ephemeralCount === 0);
    const delayTicks = (world.nowMs - since) / TICK_MS - 20;
    expect(Math.abs(delayTicks - 1.11 * (20 + 2 * (SYNC_LIMIT + 1)))).toBeLessThan(2);
  });

  it('carries the writes and the upgrade of a local session', async () => {
    const stage = await new Stage().start([MASTERS, 'localSessionsEnabled=true', 'localSessionsUpgradingEnabled=true']);
    const call = await stage.connect('s4');
    const { database } = stage.ensemble.server('s3');
    await call((client) => client.create('/local'));
    expect(database.sessions.size).toBe(0);
    await call((client) => client.create('/mine', { mode: CreateMode.EPHEMERAL }));
    await stage.world.runFor(60 * TICK_MS);
    expect(database.tree.ephemeralCount).toBe(1);
  });

  const name = 'keeps all promises under faults';
  it(name, seeded(), () =>
    runSeeds({
      ...{ name, file: 'test/simulation/ensemble/read-capacity.test.ts' },
      covers: ['observer', 'sync'],
      run: (seed) =>
        liveEnsemble(seed, {
          ...QUICK,
          observers: [2, 4],
          zooCfg: [MASTERS, `leaderServes=${seed % 3 ? 'yes' : 'no'}`],
        }),
    }),
  );
});

describe('leaderServes=no', () => {
  it('sends the clients of each leader to other members', async () => {
    const stage = await new Stage({ observers: 0 }).start(['leaderServes=no']);
    const { world, ensemble } = stage;
    const call = await stage.connect('s2', 's3');
    await call((client) => client.create('/mine', { mode: CreateMode.EPHEMERAL }));
    expect(stage.monitored('num_alive_connections', 's2', 's3')).toEqual([1, 0]);
    await world.runFor(TICK_MS);
    ensemble.kill('s3');
    await world.runUntil(() => ensemble.leader === 's2');
    await world.runFor(4 * TICK_MS);
    ensemble.start('s3', { zooCfg: ['leaderServes=no'] });
    await world.runFor(8 * TICK_MS);
    await call((client) => client.setData('/mine', 'still'));
    expect(stage.monitored('num_alive_connections', 's2', 's3')).toEqual([0, 1]);
    const view = ensemble.server('s2').view();
    expect(answerFourLetterWord({ word: 'srvr' }, view)).toContain('not currently serving requests');
    expect(whyNotReady(view)).toContain('leaderServes');
  });

  it('is ignored by a standalone server', async () => {
    const stage = new Stage();
    startServer(stage.world.spawn('alone'), { zooCfg: ['leaderServes=no'] });
    const call = await stage.connect('alone');
    expect(await call((client) => client.setData('/', 'x'))).toMatchObject({ version: 1 });
  });
});

describe('members on two networks', () => {
  /** Ports that end in 8 stand for one network, and those that end in 9 for the other. */
  function start(seed: number, lines: readonly string[] = []) {
    const world = new World({ seed, network: { chop: 'whole' } });
    const dead = { digit: 0 };
    const ids = [1, 2, 3];
    const zooCfg = [
      ...[`tickTime=${TICK_MS}`, 'initLimit=10', `syncLimit=${SYNC_LIMIT}`, 'multiAddress.enabled=true', ...lines],
      ...ids.map((id) => `server.${id}=s${id}:2888:3888|s${id}:2889:3889`),
    ];
    const create = (options: ServerOptions) =>
      new Server({ ...options, network: silenced(options.network, (port) => port % 10 === dead.digit) });
    const servers = ids.map((myid) => startServer(world.spawn(`s${myid}`), { myid, zooCfg, create }));
    /** @returns whether all members serve after that network was dead for so long */
    return async (digit: number, ticks: number) => {
      dead.digit = digit;
      await world.runFor(ticks * TICK_MS);
      return servers.every((server) => server.view().mode !== undefined);
    };
  }

  it.each([1, 2, 3, 4, 5])(
    'start without the first one, and change whenever one goes silent (seed %i)',
    async (seed) => {
      const serveWithout = start(seed);
      expect(await serveWithout(8, 8)).toBe(true);
      for (const digit of [9, 8, 9]) expect(await serveWithout(digit, SYNC_LIMIT + 10)).toBe(true);
    },
  );

  it.each(['reachabilityCheckEnabled=false', 'reachabilityCheckTimeoutMs=60000'])(
    'keep their silent connections with %s',
    async (line) => {
      const serveWithout = start(3, [`multiAddress.${line}`]);
      expect([await serveWithout(8, 8), await serveWithout(9, 40)]).toEqual([true, false]);
    },
  );
});

/** On a dead port, a dial hangs, and neither bytes nor the end of a connection arrive. */
function silenced(network: Network, isDead: (port: number) => boolean): Network {
  const wrap = (port: number, handler: StreamHandler | undefined): StreamHandler | undefined => {
    let isBroken = false;
    const arrives = () => {
      isBroken ||= isDead(port);
      return !isBroken;
    };
    return (
      handler && {
        onBytes: (bytes) => arrives() && handler.onBytes(bytes),
        onClose: (error) => arrives() && handler.onClose(error),
        onDrain: () => handler.onDrain(),
      }
    );
  };
  return {
    listen: (address, handler) =>
      network.listen(address, { ...handler, onStream: (stream) => wrap(address.port, handler.onStream(stream)) }),
    dial: (address, handler) => {
      if (isDead(address.port)) return;
      network.dial(address, { ...handler, onOpened: (stream) => wrap(address.port, handler.onOpened(stream)) });
    },
  };
}
