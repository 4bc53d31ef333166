import { CuratorFramework, closeOnSignals, JobQueue, lead, lockManager, recommended } from 'curator-ts';
import { watch } from 'curator-ts/rx';
import { ZooKeeperServer } from 'curator-ts/server';

// The fluent client. With a ZooKeeper of your own, leave the server out and connect to 'zk1:2181,zk2:2181'.
const server = await ZooKeeperServer.start({ dataDir: './data', clientPort: 0 });
const client = CuratorFramework.builder(recommended).connectString(server.connectString).build().start();
closeOnSignals(server, client, { timeoutMs: 8_000 });
await client.create().orSetData().creatingParentsIfNeeded().forPath('/config/greeting', 'hello');

// Master selection: one process leads, and the next takes over if it stops or throws.
lead(client, '/master', ({ token }) => console.log(`leading, with fencing token ${token}`));

// A lock: one process at a time runs this callback.
await lockManager(client, '/locks').request('import', () => console.log('importing'));

// A queue: one worker runs each job, and another takes over if it dies.
const mails = new JobQueue(client, '/jobs/mail');
mails.work(({ data }) => console.log(`sending to ${data}`), { attempts: 5 });
await mails.add('ann@example.org');

// An RxJS watch stream: every process sees the value now, and each change.
watch(client, '/config/greeting').data$.subscribe(({ node }) => console.log(`greeting: ${node?.text()}`));
