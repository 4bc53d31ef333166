import { closeOnSignals, connect, JobQueue, lead, lockManager } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';
import { watch } from 'curator-ts/rx';

// CONNECT names servers, ours or Apache's, as in zk1:2181,zk2:2181. Without it, the processes share a folder.
const client = await connect(process.env.CONNECT ?? embedded('./data'));
closeOnSignals(client);
await client.create().orSetData().creatingParentsIfNeeded().forPath('/config/greeting', 'hello');

// Master selection: one process leads, and the next takes over if it stops or throws.
lead(client, '/master', ({ token }) => console.log(`leading, with fencing token ${token}`));

// A lock: one process at a time runs this callback.
await lockManager(client, '/locks').request('import', () => console.log('importing'));

// A queue: one worker runs each job, and another takes over if it dies.
const mails = new JobQueue(client, '/jobs/mail');
mails.work(({ data }) => console.log(`sending to ${data}`));
await mails.add('ann@example.org');

// An RxJS watch stream: every process sees the value now, and each change.
watch(client, '/config/greeting').data$.subscribe(({ node }) => console.log(`greeting: ${node?.text()}`));
