import { closeOnSignals, connect, LeaderLatch, recommended } from 'curator-ts';
import { ZooKeeperServer } from 'curator-ts/server';

// With a ZooKeeper of your own, leave the server out and connect to 'zk1:2181,zk2:2181'.
const server = await ZooKeeperServer.start({ dataDir: './data', clientPort: 0 });
const client = await connect(server.connectString, recommended);

const latch = new LeaderLatch(client, '/master', { id: `process ${process.pid}` });
latch.on('leader', ({ token }) => console.log(`leading, with fencing token ${token}; Ctrl-C ends it`));
latch.on('notLeader', () => console.log('leading no more'));
latch.start();

closeOnSignals(server, client, latch);
