/** The service of migration.test.ts, ported as the manual says. Arguments: the library that it replaces, connect string, id. */
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'zookeeper-client-ts';
import {
  InterProcessMutex,
  json,
  LeaderLatch,
  makeServiceInstance,
  PathChildrenCache,
  PersistentNode,
  ServiceDiscovery,
} from 'zookeeper-recipes-ts';

const [library, connectString, id] = process.argv.slice(2);
const say = (text) => console.log(`${id} ${text}`);
let isStopping = false;
process.once('SIGTERM', () => {
  isStopping = true;
});

const client = await connect(connectString);

async function besideCurator() {
  const discovery = new ServiceDiscovery(client, '/services').start();
  await discovery.registerService(
    makeServiceInstance({ name: 'web', id, payload: { owner: id }, payloadClass: 'CuratorService$Details' }),
  );
  return {
    latch: new LeaderLatch(client, '/leader', { id }),
    mutex: new InterProcessMutex(client, '/lock'),
    readOwners: async () => (await discovery.queryForInstances('web')).map(({ payload }) => payload.owner),
  };
}

async function besideOldClient() {
  const serializer = json();
  await new PersistentNode(client, `/services/web/${id}`, { data: { owner: id }, serializer })
    .start()
    .waitForInitialCreate();
  const instances = await new PathChildrenCache(client, '/services/web', { serializer }).start();
  return {
    latch: new LeaderLatch(client, '/leader', { id, plainName: 'n_' }),
    mutex: new InterProcessMutex(client, '/lock', { plainName: 'lock-' }),
    async readOwners() {
      await instances.rebuild();
      return instances.getCurrentData().map(({ value }) => value.owner);
    },
  };
}

const { latch, mutex, readOwners } = await (library === 'curator' ? besideCurator() : besideOldClient());
say('registered');
latch.on('leader', () => say('leads'));
latch.on('notLeader', () => say('resigns'));
latch.start();
while (!isStopping) {
  await mutex.using(async () => {
    say('locks');
    say(`sees ${(await readOwners()).join(' ')}`);
    await sleep(20);
    say('unlocks');
  });
}
await latch.close();
say('leaves');
await client.close();
