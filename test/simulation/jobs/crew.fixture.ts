/** Many workers of one queue, each in a process of its own, with a count of their requests and watch events. */

import { CuratorFramework, type Ports, RetryNTimes, type ZookeeperCompatibility } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import type { Job, JobOptions } from 'zookeeper-recipes-ts';
import type { Process } from '../../../simulator/src/machine/process.ts';
import { forever, newJobs, withJobs } from './jobs.fixture.ts';

export interface CrewOptions {
  /** Their number, or the concurrency of each. */
  readonly workers: number | readonly number[];
  readonly partitions?: number;
  /** Whether the server makes offers. Default: unless SIM_OFFERS is off. */
  readonly hasOffers?: boolean;
  readonly servers?: ZookeeperCompatibility;
}

export const [EVENT_XID, PING_XID] = [-1, -2];

/** A job's data is its name, a space, and how many ms it takes. The queue is empty, and the workers are idle. */
export async function withCrew({ workers, partitions = 256, servers = 'LATEST', hasOffers }: CrewOptions) {
  const world = await withJobs({ partitions }, { hasOffers });
  const { run, jobs, sleep } = world;
  const traffic = { events: 0, requests: 0 };
  const onFrame = (xid: number) => {
    if (xid === EVENT_XID) traffic.events++;
    else if (xid !== PING_XID) traffic.requests++;
  };
  /** In the order of their starts. */
  const starts: { name: string; at: number; worker: number }[] = [];
  await run.perform(() => jobs.resume());
  const concurrencies = typeof workers === 'number' ? Array.from({ length: workers }, () => 1) : workers;
  const crew = [];
  for (const [worker, concurrency] of concurrencies.entries()) {
    const process: Process = run.world.spawn(`worker${worker}`, { usesPromises: true });
    const client = CuratorFramework.builder()
      .connectString('s1:2181')
      .retryPolicy(new RetryNTimes(3, 100))
      .ensembleTracker(false)
      .zookeeperCompatibility(servers)
      .defaultData(`${worker}`)
      .ports(countingFrames(process.clientPorts, onFrame))
      .build();
    await run.perform(() => client.start().blockUntilConnected());
    internalsOf(client).watchScope.connection.features.product = { name: 'ZooKeeper' };
    const handler = ({ data }: Job<string>) => {
      const [name = '', ms] = data.split(' ');
      starts.push({ name, at: run.world.nowMs, worker });
      return ms === 'Infinity' ? forever() : Number(ms) > 0 ? sleep(Number(ms)) : undefined;
    };
    const queue = newJobs(client);
    queue.jobs.work(handler, { concurrency });
    crew.push({ ...queue, process, client });
  }
  await run.runFor(2_000);
  const members = crew;
  const ranked = run
    .childrenAt('/jobs/workers')
    .flatMap((name) => members[Number(run.textAt(`/jobs/workers/${name}`))] ?? []);
  let serial = 0;
  return {
    ...world,
    starts,
    /** By their rank. */
    crew: ranked,
    /** Adds jobs at a steady rate. */
    async trickle(count: number, gapMs: number, jobMs = 0, options: JobOptions = {}) {
      for (let added = 0; added < count; added++) {
        void run.world.running('c1')?.act(() => jobs.add(`trickle ${jobMs}`, options));
        await run.runFor(gapMs);
      }
    },
    /** Adds one job. Resolves to the time until it starts, which is infinite after 5 s. */
    async waitOf(jobMs = 0, options: JobOptions = {}) {
      const [name, addedAt] = [`job${serial++}`, run.world.nowMs];
      const start = () => starts.findLast((each) => each.name === name);
      await run.perform(() => jobs.add(`${name} ${jobMs}`, options));
      await run.runUntil(() => start() !== undefined, 5_000);
      return (start()?.at ?? Number.POSITIVE_INFINITY) - addedAt;
    },
    /** What all workers together send and receive meanwhile, without pings. */
    async trafficOf(during: () => Promise<unknown>) {
      const before = { ...traffic };
      await during();
      return { events: traffic.events - before.events, requests: traffic.requests - before.requests };
    },
  };
}

/** Reports the xid of each frame from the server. */
export function countingFrames(ports: Ports, onFrame: (xid: number) => void): Ports {
  const connect: Ports['transport']['connect'] = (address, handler) => {
    let rest = Buffer.alloc(0);
    return ports.transport.connect(address, {
      onOpen: () => handler.onOpen(),
      onClose: (error) => handler.onClose(error),
      onBytes(bytes) {
        rest = Buffer.concat([rest, bytes]);
        for (
          ;
          rest.length >= 8 && rest.length >= 4 + rest.readInt32BE(0);
          rest = rest.subarray(4 + rest.readInt32BE(0))
        )
          onFrame(rest.readInt32BE(4));
        handler.onBytes(bytes);
      },
    });
  };
  return { ...ports, transport: { connect } };
}
