import { expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';

it("progress that JSON can't hold fails no job, and is logged once", async () => {
  const logger = { debug() {}, info() {}, warn: vi.fn(), error: vi.fn() };
  await using server = await TestingServer.start();
  await using client = await connect(server.connectString, { logger });
  await using queue = new JobQueue(client, '/jobs');
  const handler = vi.fn((job) => {
    for (const _ of [1, 2]) job.progress(0 / 0);
    return 'done';
  });
  queue.work(handler);
  expect(await (await queue.add('empty batch')).result()).toBe('done');
  expect(handler).toHaveBeenCalledOnce();
  expect(logger.warn.mock.calls.map(([line]) => line)).toEqual([expect.stringContaining('progress is stored in part')]);
});
