// @module-tag long
/** The bytes that a graph costs grow as its edges do. */
import { expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { TcpProxy } from '../../support/client/tcp-proxy.fixture.ts';

const SHAPES = {
  'one job after all others': (ids: string[]) => [...ids.map((id) => ({ id, data: 0 })), { data: 0, after: ids }],
  'all others after one job': (ids: string[]) => [
    { id: 'first', data: 0 },
    ...ids.map((id) => ({ id, data: 0, after: ['first'] })),
  ],
};

it.for(Object.entries(SHAPES))(
  '%s: 10,000 cost ten times as much as 1,000',
  { timeout: 300_000 },
  async ([, shape]) => {
    const bytesFor = async (count: number) => {
      let bytes = 0;
      await using server = await TestingServer.start();
      await using proxy = await TcpProxy.start(server.port, () => ({
        rewrite(_, chunk) {
          bytes += chunk.length;
          return { bytes: chunk, hangsUp: false };
        },
      }));
      await using client = await connect(proxy.connectString);
      const queue = new JobQueue<number, number>(client, '/jobs');
      await queue.addBulk(shape(Array.from({ length: count }, (_, number) => `${number}`.padStart(5, '0'))));
      let [jobs, inputs] = [0, 0];
      const allDone = Promise.withResolvers<void>();
      const handler = async (job: { inputs(): Promise<unknown[]> }) => {
        const { length } = await job.inputs();
        inputs += length;
        if (++jobs > count) allDone.resolve();
        return length;
      };
      queue.work(handler, { concurrency: 50 });
      await allDone.promise;
      await queue.close();
      const leftovers = await Promise.all(
        ['countdowns', 'outputs'].map((name) => client.getChildren(`/jobs/layout-3/${name}`)),
      );
      expect([inputs, leftovers]).toEqual([count, [[], []]]);
      return bytes;
    };
    expect((await bytesFor(10_000)) / (await bytesFor(1_000))).toBeLessThan(12);
  },
);
