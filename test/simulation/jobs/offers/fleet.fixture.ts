/** A producer and workers, each in a process of its own, on any servers. It counts what the servers send to them. */

import { CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import type { Job, JobOptions } from 'zookeeper-recipes-ts';
import type { Server } from 'zookeeper-server-ts';
import type { Process } from '../../../../simulator/src/machine/process.ts';
import { SeededRandom } from '../../../../simulator/src/machine/random.ts';
import { startServer } from '../../../../simulator/src/machine/start-server.ts';
import { World } from '../../../support/simulator/world.ts';
import { countingFrames, PING_XID } from '../crew.fixture.ts';
import { forever, newJobs } from '../jobs.fixture.ts';

export interface FleetOptions {
  readonly workers: number;
  readonly concurrency?: number;
  /** The fourth is an observer. Default: one. */
  readonly servers?: number;
  readonly zooCfg?: (myid: number) => readonly string[];
  /** It is created first. */
  readonly chroot?: string;
  readonly namespace?: string;
}

/** A job's data is its name, a space, and how many ms it takes. The queue is empty, and the workers are idle. */
export async function withFleet(options: FleetOptions) {
  const { concurrency = 1, servers: count = 1, chroot = '', namespace } = options;
  const world = new World({ seed: 1, network: { chop: 'whole' } });
  const random = new SeededRandom(1, 'fleet');
  const ids = Array.from({ length: count }, (_, index) => index + 1);
  const members = ids.map((id) => `server.${id}=s${id}:2888:3888${id > 3 ? ':observer' : ''}`);
  const servers = new Map<number, Server>();
  const start = (id: number, more = options.zooCfg?.(id) ?? []) => {
    const zooCfg = ['tickTime=2000', ...(count > 1 ? ['initLimit=10', 'syncLimit=5', ...members] : []), ...more];
    servers.set(id, startServer(world.spawn(`s${id}`), { myid: count > 1 ? id : 0, zooCfg }));
  };
  for (const id of ids) start(id);
  await world.runFor(5_000);
  let [clients, messages, added] = [0, 0, 0];
  const starts: { name: string; at: number; worker: string }[] = [];

  /** The servers get the clients in turn. */
  function newMember(root = chroot) {
    const process: Process = world.spawn(`c${clients}`, { usesPromises: true });
    const builder = CuratorFramework.builder()
      .connectString(`s${1 + (clients++ % count)}:2181${root}`)
      .sessionTimeoutMs(30_000)
      .retryPolicy(new RetryNTimes(20, 500))
      .ensembleTracker(false)
      .defaultData(process.name)
      .ports(countingFrames(process.clientPorts, (xid) => xid !== PING_XID && messages++));
    const client = (namespace === undefined || root !== chroot ? builder : builder.namespace(namespace)).build();
    process.act(() => client.start());
    const perform = <T>(act: () => Promise<T>) => world.perform(process, act);
    return { process, client, perform, ...newJobs(client, { partitions: 256 }) };
  }

  function newWorker() {
    const member = newMember();
    const { process, jobs } = member;
    const handler = ({ data }: Job<string>) => {
      const [name = '', ms] = data.split(' ');
      starts.push({ name, at: world.nowMs, worker: process.name });
      return ms === 'Infinity' ? forever() : new Promise<void>((resolve) => process.clock.after(Number(ms), resolve));
    };
    process.act(() => jobs.work(handler, { concurrency }));
    return { ...member, stop: () => process.act(() => jobs.close().then(() => member.client.close())) };
  }

  if (chroot !== '') {
    const { client, perform } = newMember('');
    await perform(() => client.create(chroot));
  }
  const producer = newMember();
  await producer.perform(() => producer.jobs.resume());
  const workers = Array.from({ length: options.workers }, newWorker);
  await world.runFor(3_000);
  const add = (jobMs: number, job?: JobOptions) => {
    const name = `job${added++}`;
    void producer.process.act(() => producer.jobs.add(`${name} ${jobMs}`, job));
    return name;
  };
  /** As the gaps between a service's requests are spread. */
  const draw = (mean: number) => Math.round(Math.min(-Math.log(1 - random.next()), 4) * mean);

  return {
    ...{ world, servers, producer, workers, starts, newWorker, add },
    async restart(id: number, zooCfg?: readonly string[]) {
      world.kill(world.running(`s${id}`) as never);
      await world.runFor(1_000);
      start(id, zooCfg);
      await world.runFor(8_000);
    },
    async byRank() {
      const { client, perform } = producer;
      const names = (await perform(() => client.getChildren('/jobs/workers'))).sort();
      const znodes = await perform(() => Promise.all(names.map((name) => client.getData(`/jobs/workers/${name}`))));
      return znodes.flatMap(({ data }) => workers.filter(({ process }) => process.name === `${data}`));
    },
    /** Adds jobs with random gaps and lengths. */
    async load(jobs: number, gapMs: number, jobMs: number, beforeJob?: (index: number) => void, job?: JobOptions) {
      for (let index = 0; index < jobs; index++) {
        beforeJob?.(index);
        add(draw(jobMs), job);
        await world.runFor(draw(gapMs));
      }
    },
    /** Adds one job. Resolves to the time until it starts. */
    async waitOf(jobMs = 0, job?: JobOptions) {
      const [name, addedAt] = [add(jobMs, job), world.nowMs];
      await world.runUntil(() => starts.at(-1)?.name === name, { withinMs: 20_000 });
      return world.nowMs - addedAt;
    },
    /** The replies and events for all clients, without pings, for each job that is added meanwhile, until all have ended. */
    async costOf(during: () => Promise<unknown>) {
      const before = { messages, added, starts: starts.length };
      await during();
      const jobs = added - before.added;
      const running = `${chroot}${namespace === undefined ? '' : `/${namespace}`}/jobs/running`;
      const isIdle = () => servers.get(1)?.database.tree.usageOf(running).count === 1;
      await world.runUntil(() => starts.length - before.starts >= jobs && isIdle(), { withinMs: 60_000 });
      await world.runFor(100);
      return (messages - before.messages) / Math.max(jobs, 1);
    },
  };
}

export type Fleet = Awaited<ReturnType<typeof withFleet>>;
