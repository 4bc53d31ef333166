/**
 * Elect a master: the classic first program with ZooKeeper and Curator. Start it several times, on one machine or on
 * many: one instance leads, the others wait, and when the leader dies or gives up, the next one takes over.
 *
 *     npx tsx node_modules/curator-ts/examples/master-selector.ts
 *
 * CONNECT names servers in place of the folder ./data; NAME is what this instance calls itself; HOLD_MS is for how long
 * it leads before it gives up by itself (5000).
 */
import {
  CreateMode,
  CuratorFramework,
  ExponentialBackoffRetry,
  LeaderSelector,
  UnknownContenderError,
} from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

const connectString = process.env.CONNECT ?? embedded('./data');
const name = process.env.NAME ?? `process ${process.pid}`;
const holdMs = Number(process.env.HOLD_MS ?? 5000);

/** The master's work: here it only waits for its time to be over, or for the signal that it must stop. */
const lead = (signal: AbortSignal): Promise<void> =>
  new Promise((resolve) => {
    const timer = setTimeout(resolve, holdMs);
    signal.addEventListener('abort', () => {
      clearTimeout(timer);
      resolve();
    });
  });

async function compete(): Promise<void> {
  // Curator's builder, with a short session for a quick demonstration. A service uses `connect(hosts)`.
  const client = CuratorFramework.builder()
    .connectString(connectString)
    .sessionTimeoutMs(4000)
    .connectionTimeoutMs(3000)
    .retryPolicy(new ExponentialBackoffRetry(1000, 3))
    .build();
  client.on('error', (error) => {
    // The selector reports znodes in its path that don't compete. This program creates some itself, below.
    const isOwn =
      error instanceof UnknownContenderError && error.children.every((child) => child.startsWith('create_order'));
    if (!isOwn) console.error(error);
  });

  const selector = new LeaderSelector(
    client,
    '/MASTER_SELECTOR',
    {
      /** Leads until it returns, or throws. What Java does by interrupting the thread is `leadership.signal` here. */
      async takeLeadership(_client, leadership) {
        const since = performance.now();
        console.log(`leads, with fencing token ${leadership.token}`);
        await lead(leadership.signal);
        console.log(`gives up leadership after ${((performance.now() - since) / 1000).toFixed(1)} s`);
      },
      stateChanged(_client, newState) {
        console.log(`is ${newState}`);
      },
    },
    { id: name },
  );

  const leave = async (): Promise<void> => {
    await selector.close();
    await client.close();
  };
  process.once('SIGTERM', leave);
  process.once('SIGINT', leave);

  try {
    // The selector may be started first: it waits for the client.
    selector.autoRequeue().start();
    client.start();
    const path = await client
      .create()
      .creatingParentsIfNeeded()
      .withMode(CreateMode.EPHEMERAL_SEQUENTIAL)
      .forPath('/MASTER_SELECTOR/create_order', '123');
    console.log(`joined with ${path}`);
  } catch (error) {
    await leave();
    throw error;
  }
}

try {
  await compete();
} catch (error) {
  console.error(error instanceof Error ? error.message : String(error));
  process.exitCode = 1;
}
