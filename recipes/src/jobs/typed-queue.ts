/** `JobQueue` as programs get it. A class can't let the options of its constructor choose its type. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import type { Jsonified } from '../json/jsonified.ts';
import type { Serializer } from '../serializer/serializer.ts';
import { JobQueue as Queue } from './job-queue.ts';
import type { JobQueueOptions } from './options.ts';

export interface JobQueue<T = unknown, Result = unknown, Data = Jsonified<T>> extends Queue<T, Result, Data> {}

/** With a `serializer`, handlers get a `T`. Without one, they get what JSON leaves of it. */
export const JobQueue: {
  new <T = unknown, Result = unknown>(
    client: CuratorFramework,
    path: string,
    options: JobQueueOptions<T> & { readonly serializer: Serializer<T> },
  ): JobQueue<T, Result, T>;
  new <T = unknown, Result = unknown, Data = Jsonified<T>>(
    client: CuratorFramework,
    path: string,
    options?: JobQueueOptions<T>,
  ): JobQueue<T, Result, Data>;
  readonly prototype: JobQueue;
} = Queue;
