/** One event on one system, from the start of the servers to the count of the harm. */
import assert from 'node:assert';
import { setTimeout as sleep } from 'node:timers/promises';
import { sharedNow } from '../jobs-systems.ts';
import { MeasuredEnsemble, type Member } from '../measured-ensemble.ts';
import type { Make } from '../servers.ts';
import type { Act, DayEvent, Server } from './events.ts';
import { countHarm, type Harm, tellStory } from './harm.ts';
import type { Instance } from './instance-process.ts';
import type { Entry } from './journal.ts';
import { RedisServer } from './redis-server.ts';
import { forkAll, type Remote } from './remote.ts';
import { INSTANCES, LONG_RUNS } from './service.ts';
import type { Remark, SystemName } from './system.ts';
import { until } from './until.ts';

/** For the service to start or recover, and for a server to rejoin. Above the longest session that a server grants. */
const PATIENCE_MS = 60_000;
/** For the last jobs, after the service has stopped adding them. */
const DRAIN_MS = 5_000;

export interface Trial extends Harm {
  /** Whether all long work ran again, and all instances were served. */
  readonly hasRecovered: boolean;
  /** Infinity if the server stayed out; undefined if it is not measured. */
  readonly rejoinMs: number | undefined;
  readonly story: readonly string[];
}

interface Plan {
  readonly system: SystemName;
  readonly servers: readonly Server[];
  readonly target: Server;
  readonly act: Act;
  readonly rejoining?: Member | undefined;
  readonly cutOff?: () => () => void;
  readonly strandsHolder?: true | undefined;
}

interface Options {
  readonly makes: readonly [Make, ...Make[]];
  /** How long it keeps counting after the service has recovered. */
  readonly tailMs: number;
}

type Instances = readonly Remote<Instance>[];

export async function runTrial(event: DayEvent, system: SystemName, options: Options): Promise<Trial> {
  for (let attempt = 0; attempt < 3; attempt++) {
    const trial = await tryTrial(event, system, options);
    if (trial !== undefined) return trial;
    console.error('a connection was lost before the event, so the trial does not count');
  }
  throw new Error('connections are lost without an event: is the machine overloaded?');
}

/** Undefined if an instance has moved before the event, which might then hit nobody. */
async function tryTrial(event: DayEvent, system: SystemName, { makes, tailMs }: Options): Promise<Trial | undefined> {
  if (system === 'redis') {
    assert(event.redis.kind !== 'none');
    await using redis = await RedisServer.create();
    redis.start();
    await redis.untilServing();
    return await measure({ system, servers: [redis], target: redis, act: event.redis.act }, tailMs);
  }
  const size = event.target === 'standalone' ? 1 : 3;
  await using ensemble = await MeasuredEnsemble.start(makes, {
    size,
    diskCanHang: event.hangsDisk ?? false,
    canBeCut: event.cuts ?? false,
  });
  const servers = ensemble.members;
  const modes = await Promise.all(servers.map((server) => server.mode()));
  const target = servers[modes.indexOf(event.target)] ?? assert.fail(`no server is ${event.target}: ${modes}`);
  const cutOff = () => {
    const { links = assert.fail('the servers have no relays') } = ensemble;
    links.cutOff(servers.indexOf(target));
    return () => links.heal();
  };
  const { act, measuresRejoin, strandsHolder } = event;
  return await measure(
    { system, servers, target, act, rejoining: measuresRejoin && target, cutOff, strandsHolder },
    tailMs,
  );
}

async function measure(plan: Plan, tailMs: number): Promise<Trial | undefined> {
  const { servers, target, act, rejoining, cutOff = () => assert.fail('there is nothing to cut') } = plan;
  await using instances = forkAll<Instance>(new URL('instance-process.js', import.meta.url), INSTANCES);
  const { leader, leaseMs } = await startService(instances, plan);
  if ((await statusesOf(instances)).some(({ hasLostConnection }) => hasLostConnection)) return undefined;

  const steps: Entry[] = [];
  const remark: Remark = (text) => steps.push({ at: sharedNow(), text: `${text}` });
  const from = sharedNow();
  await act({ servers, target, leaseMs, remark, cutOff, dropConnections: () => leader.call('dropConnections') });
  const [hasRecovered, rejoinMs] = await Promise.all([untilWorking(instances), rejoining && msToFollow(rejoining)]);
  await sleep(tailMs);
  const window = { from, to: sharedNow() };

  // A job whose completion was lost runs again only now. The pauses no longer count.
  await Promise.all(instances.map((instance) => instance.call('finish')));
  let backlog = 0;
  if (hasRecovered) {
    await until(async () => {
      // An `add` may still be in flight.
      await sleep(250);
      backlog = await leader.call('backlog');
      return backlog === 0;
    }, DRAIN_MS);
  }
  const journals = await Promise.all(instances.map((instance) => instance.call('journal')));
  return { ...countHarm(journals, window, backlog), hasRecovered, rejoinMs, story: tellStory(journals, window, steps) };
}

/** The first instance connects to the target, and leads before the others start. So an event hits where it hurts most. */
async function startService(instances: Instances, { system, servers, target, strandsHolder }: Plan) {
  const hosts = servers.map(({ host }) => host).join();
  const others = servers.filter((server) => server !== target);
  const [leader = assert.fail('no instances'), ...rest] = instances;
  const leaseMs = await leader.call('start', system, 0, {
    hosts: strandsHolder ? target.host : hosts,
    firstHost: target.host,
  });
  const leads = await until(async () => (await leader.call('status')).longRuns.includes('leadership'), PATIENCE_MS);
  await Promise.all(
    rest.map((each, at) => each.call('start', system, at + 1, { hosts, firstHost: (others[at] ?? target).host })),
  );
  const hasTicked = async () => (await statusesOf(instances)).some(({ ticks }) => ticks > 0);
  if (!(leads && (await untilWorking(instances)) && (await until(hasTicked, PATIENCE_MS)))) {
    throw new Error(`the service does not start on ${system}: ${JSON.stringify(await statusesOf(instances))}`);
  }
  await Promise.all(instances.map((instance) => instance.call('contend')));
  // The random part moves the event through the phases of ticks and pings.
  await sleep(500 + 1_000 * Math.random());
  return { leader, leaseMs };
}

const statusesOf = (instances: Instances) => Promise.all(instances.map((instance) => instance.call('status')));

/** Until all long work runs, and each instance has had a new call answered and a new change reported. */
function untilWorking(instances: Instances): Promise<boolean> {
  // Replies that were under way at the end of the event prove nothing.
  const since = sharedNow() + 100;
  return until(async () => {
    const statuses = await statusesOf(instances);
    const longRuns = statuses.flatMap((status) => status.longRuns);
    return longRuns.length >= LONG_RUNS && statuses.every(({ servedAt }) => servedAt > since);
  }, PATIENCE_MS);
}

/** A thawed leader may still call itself the leader, so it is not enough that it serves. */
async function msToFollow(server: Member): Promise<number> {
  const startedAt = performance.now();
  const follows = await until(async () => (await server.mode()) === 'follower', PATIENCE_MS);
  return follows ? performance.now() - startedAt : Number.POSITIVE_INFINITY;
}
