/** A job queue under a hard quota, on a real server that enforces it. */
import { expect } from 'vitest';
import { type CuratorFramework, connect, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { JobQueue } from 'zookeeper-recipes-ts';

export interface FullQueue {
  readonly limit: 'count' | 'byte';
  /** It must refuse one of {@link OFFERED} jobs. */
  readonly max: number;
  /** How many keys the jobs share. */
  readonly keys: number;
  readonly fill: 'one by one' | 'in bulk';
  readonly chroot?: string;
}

/** What the producers are made of. */
interface Version {
  readonly connect: typeof connect;
  readonly JobQueue: typeof JobQueue;
}

const QUOTAS = [
  { limit: 'count', max: 200 },
  { limit: 'byte', max: 12_000 },
] as const;

export const FULL_QUEUES: readonly FullQueue[] = QUOTAS.flatMap((quota) =>
  [0, 1, 40].flatMap((keys) => (['one by one', 'in bulk'] as const).map((fill) => ({ ...quota, keys, fill }))),
);

export const UNREADABLE = OPEN_ACL.map((entry) => ({ ...entry, perms: Permission.WRITE }));

const OFFERED = 1_000;
const PATIENCE = { timeout: 60_000, interval: 20 };
const ignore = () => undefined;
const OPTIONS = { sessionTimeoutMs: 30_000, logger: { debug: ignore, info: ignore, warn: ignore, error: ignore } };

/** Fills a queue until it refuses a job. One worker must then run each stored job once, and make room for new ones. */
export async function checkFullQueue(
  connectString: string,
  { limit, max, keys, fill, chroot = '' }: FullQueue,
  producers: Version = { connect, JobQueue },
): Promise<void> {
  const path = `/${limit}-${keys}-${fill.replaceAll(' ', '-')}`;
  await using admin = await connect(connectString, OPTIONS);
  await admin.ensurePath(chroot + path);
  await using producing = await producers.connect(connectString + chroot, OPTIONS);
  await using producer = new producers.JobQueue<number>(producing, path, { partitions: 4 });
  await producer.resume();
  await setQuota(admin, chroot + path, { limit, max });
  // `addBulk` adds nothing if it sees that the quota is too small.
  if (fill === 'in bulk') await admin.setACL(`/zookeeper/quota${chroot}${path}/zookeeper_limits`, UNREADABLE);

  const keyOf = (number: number) => (keys === 0 ? undefined : `key ${number % keys}`);
  const jobs = upTo(OFFERED).map((data) => ({ data, key: keyOf(data) }));
  const fillUp = async () => {
    if (fill === 'in bulk') await producer.addBulk(jobs);
    else for (const { data, key } of jobs) await producer.add(data, { key });
  };
  await expect(fillUp()).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' });
  const { waiting: stored } = await producer.counts();
  expect(stored).toBeGreaterThan(20);

  await using working = await connect(connectString + chroot, OPTIONS);
  await using worker = new JobQueue<number>(working, path);
  const errors: unknown[] = [];
  worker.on('error', (error) => errors.push(error));
  const ran: number[] = [];
  worker.work(({ data }) => void ran.push(data), { concurrency: 4 });
  const progress = async () => ({ ran: ran.length, ...(await worker.counts()), errors });
  await expect.poll(progress, PATIENCE).toMatchObject({ ran: stored, waiting: 0, running: 0 });
  expect([...ran].sort((a, b) => a - b)).toEqual(upTo(stored));
  for (const key of upTo(keys).map(keyOf)) {
    const hasKey = (number: number) => keyOf(number) === key;
    expect(ran.filter(hasKey)).toEqual(upTo(stored).filter(hasKey));
  }

  // The jobs that have just ended may still fill the quota.
  await expect.poll(() => worker.add(OFFERED), PATIENCE).toMatchObject({ outcome: 'added' });
  await expect.poll(progress, PATIENCE).toMatchObject({ ran: stored + 1, running: 0, failed: 0, errors: [] });
}

/** Writes what `setquota` of the shell writes. */
export async function setQuota(
  client: CuratorFramework,
  path: string,
  { limit, max }: Pick<FullQueue, 'limit' | 'max'>,
): Promise<void> {
  const folder = `/zookeeper/quota${path}`;
  const data = `count=-1,bytes=-1=;${limit}HardLimit=${max}`;
  await client.create(`${folder}/zookeeper_limits`, { parents: true, data });
  await client.create(`${folder}/zookeeper_stats`, { data: 'count=0,bytes=0' });
}

const upTo = (length: number): number[] => Array.from({ length }, (_, number) => number);
