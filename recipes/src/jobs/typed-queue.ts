/** `JobQueue` as programs get it. A class can't let the options of its constructor choose its type. */
import type { CuratorFramework } from 'zookeeper-client-ts';
import type { Jsonified } from '../json/jsonified.ts';
import type { Serializer } from '../serializer/serializer.ts';
import { JobQueueClass } from './job-queue.ts';
import type { JobQueueOptions } from './options.ts';

/**
 * A job queue for Node programs. Java's Curator can't read it.
 *
 * A job runs at least once, and only its current worker can complete it. A worker takes a job only when it can start
 * it, so no job waits behind a running one while a worker is idle.
 *
 * One worker starts jobs by priority, then by the time at which they became due. So does a queue whose `concurrency` is 1.
 * Otherwise several workers each keep that order in their own share of the partitions, and help with the more urgent jobs
 * of the others. No job waits more than two seconds while a worker is idle, even if the others are frozen.
 *
 * `T` is the type of the data that you add, and `Data` that of the data that you read. Without a `serializer` that is what
 * JSON leaves, so a `Date` is a `string`. The same holds for every result.
 *
 * Workers also move due jobs, recover those of dead workers, remove finished ones, and repair the queue.
 *
 *     const mails = new JobQueue<Mail>(client, '/jobs/mail');
 *     mails.work((job) => send(job.data, job.signal), { concurrency: 8, attempts: 5 });
 *     const job = await mails.add(mail, { id: 'welcome-17', delayMs: 60_000 });
 *     console.log(await job.result());
 */
export interface JobQueue<T = unknown, Result = unknown, Data = Jsonified<T>> extends JobQueueClass<T, Result, Data> {}

/** Makes a job queue. With a `serializer`, handlers get a `T`. Without one, they get what JSON leaves of it. */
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
} = JobQueueClass;
