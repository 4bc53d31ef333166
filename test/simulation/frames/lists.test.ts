/** Every recipe that lists children works where their list is longer than the client's frames. */
import { firstValueFrom, from } from 'rxjs';
import { expect, it } from 'vitest';
import { watch } from 'zookeeper-client-ts/rx';
import * as recipes from 'zookeeper-recipes-ts';
import { watchLeader } from 'zookeeper-recipes-ts/rx';
import { BYTES_MAX, play, range, type Scene } from './frames.fixture.ts';

const COUNT = 250;
const uuids = range(COUNT).map((index) => `00000000-0000-4000-8000-${`${index}`.padStart(12, '0')}`);
const longIds = range(40).map((index) => `${index}`.padEnd(250, 'x'));
const { string: serializer } = recipes;

const expectTooLong = ({ client }: Scene, path: string) =>
  expect(client.getChildren(path)).rejects.toMatchObject({ code: 'FRAME_TOO_LARGE' });

/** With contenders of the other client. */
async function fill(scene: Scene, lineName = 'lock-', path = '/a'): Promise<void> {
  const { other } = scene;
  const options = { mode: 'EPHEMERAL_SEQUENTIAL', data: 'other' } as const;
  await other.ensurePath(path);
  await other.transaction(uuids.map((uuid) => other.op.create(`${path}/_c_${uuid}-${lineName}`, options)));
  await expectTooLong(scene, path);
}

type Story = (scene: Scene) => Promise<unknown>;

const beside =
  (lineName: string, story: Story, path?: string): Story =>
  (scene) =>
    fill(scene, lineName, path).then(() => story(scene));

/** The other client leaves after a second. */
const behind = (lineName: string, story: Story): Story =>
  beside(lineName, (scene) => {
    scene.other.clock.after(1_000, () => void scene.other.close());
    return story(scene);
  });

const STORIES: Record<string, Story> = {
  'a mutex': behind('lock-', ({ client }) => new recipes.InterProcessMutex(client, '/a').acquire()),
  'a plain name': behind('lock-', ({ client }) =>
    new recipes.InterProcessMutex(client, '/a', { plainName: 'n-' }).acquire(),
  ),
  'a reader': beside('__READ__', ({ client }) =>
    new recipes.InterProcessReadWriteLock(client, '/a').readLock.acquire(),
  ),
  'a lock manager': beside(
    '__READ__',
    async ({ client }) => {
      const locks = recipes.lockManager(client, '/locks');
      expect((await locks.request('a', { mode: 'shared' }, () => locks.query())).held).toHaveLength(COUNT + 1);
    },
    '/locks/a',
  ),
  'a semaphore': beside(
    'lease-',
    ({ client }) => new recipes.InterProcessSemaphoreV2(client, '/a', COUNT + 1).acquire(),
    '/a/leases',
  ),
  'a protected create whose connection breaks': beside('lock-', async ({ client, other, stage }) => {
    const creating = client.create('/a/lock-', { mode: 'EPHEMERAL_SEQUENTIAL', protect: true });
    for (const name of stage.ensemble.names) stage.world.network.resetConnections(name);
    await creating;
    expect(await other.getChildren('/a')).toHaveLength(COUNT + 1);
  }),
  'a latch': behind('latch-', async ({ client, until }) => {
    const latch = new recipes.LeaderLatch(client, '/a');
    expect(await latch.getParticipants()).toHaveLength(COUNT);
    await latch.start();
    await until(() => latch.hasLeadership);
  }),
  'a leader': behind('lock-', ({ client }) => new Promise((resolve) => recipes.lead(client, '/a', resolve))),
  'a watch of the leader': beside('lock-', ({ client }) => firstValueFrom(watchLeader(client, '/a'))),
  'a schedule': behind(
    'lock-',
    ({ client }) => new Promise((resolve) => recipes.schedule(client, '/a', { everyMs: 1_000 }, resolve)),
  ),
  'a double barrier': async (scene) => {
    const members = uuids.map(() => new recipes.DistributedDoubleBarrier(scene.client, '/a', COUNT));
    await Promise.all(members.map((member) => member.enter()));
    await expectTooLong(scene, '/a');
    await Promise.all(members.map((member) => member.leave()));
  },
  'service discovery': async (scene) => {
    const discovery = new recipes.ServiceDiscovery(scene.client, '/services').start();
    const fields = { name: 'api', address: 'host', port: 1, registrationTimeUTC: 0 };
    for (const id of longIds) await discovery.registerService(recipes.makeServiceInstance({ ...fields, id }));
    await expectTooLong(scene, '/services/api');
    expect(await discovery.queryForInstances('api')).toHaveLength(longIds.length);
    const cache = discovery.serviceCache('api');
    await cache.start();
    expect(cache.getInstances()).toHaveLength(longIds.length);
  },
  shards: async (scene) => {
    const join = (id: string) => recipes.shards(scene.client, '/a', { id, keys: ['key'] }, () => new Promise(() => {}));
    const instances = longIds.map((id) => join(id.slice(0, 200)));
    await scene.until(() => instances.some(({ ownedKeys }) => ownedKeys.size === 1));
    await expectTooLong(scene, '/a/members');
  },
  'a cache': beside('', async ({ client }) => {
    const cache = new recipes.CuratorCache(client, '/a');
    await cache.start();
    expect([...cache.childrenOf('/a')]).toHaveLength(COUNT);
    await new recipes.PathChildrenCache(client, '/a').start();
    await new recipes.TreeCache(client, '/a').start();
  }),
  'a group': beside('', async ({ client, until }) => {
    const member = new recipes.GroupMember(client, '/a', 'own');
    await member.start();
    await until(() => member.getCurrentMembers().size === COUNT + 1);
  }),
  'a stream of children': beside('', async ({ client }) => {
    expect((await firstValueFrom(watch(client, '/a').children$)).children).toHaveLength(COUNT);
  }),
  'a model': beside('', async ({ client }) => {
    const all = recipes.model('/a/{name}', serializer).all(client);
    expect([(await all.get()).size, (await firstValueFrom(from(all.watch()))).size]).toEqual([COUNT, COUNT]);
  }),
  'a queue': async (scene) => {
    const queue = new recipes.DistributedIdQueue(scene.client, '/a', { serializer });
    for (const id of longIds) await queue.put('item', id);
    await expectTooLong(scene, '/a');
    expect(await queue.backlog()).toMatchObject({ waiting: longIds.length });
    await new Promise((resolve) => queue.onMessage(resolve));
  },
  'a recursive delete': beside('', ({ client }) => client.delete('/a', { children: true })),
};

it.each(Object.entries(STORIES))('%s accepts a long list', (_name, story) => play({ frameBytesMax: BYTES_MAX }, story));
