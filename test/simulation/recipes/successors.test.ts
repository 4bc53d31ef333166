/** A process takes over the znode of another one, as in a rolling update. Neither may delete what the other needs. */
import { describe, expect, it } from 'vitest';
import {
  makeServiceInstance,
  PersistentNode,
  ServiceDiscovery,
  type ServiceInstance,
  string,
} from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { FAULT_KINDS, type MessageFault } from '../../support/simulator/message-faults.ts';

const PATH = '/services/web/a';
const instance = makeServiceInstance({ name: 'web', id: 'a', port: 1, serviceType: 'STATIC' });

async function replaced(first: ServiceInstance, second: ServiceInstance, { watchInstances = false } = {}) {
  const run = await connected();
  const older = new ServiceDiscovery(run.other, '/services', { watchInstances }).start();
  const newer = new ServiceDiscovery(run.client, '/services', { watchInstances }).start();
  const errors: unknown[] = [];
  older.on('error', (error) => errors.push(error));
  await run.performElsewhere(() => older.registerService(first));
  await run.perform(() => newer.registerService(second));
  await run.runFor(100);
  return { run, older, newer, errors };
}

describe('two processes register under one id', () => {
  it.each([
    ['another port', { port: 2 }, false],
    ['the same data', {}, false],
    ['watched instances', { port: 2 }, true],
    ['another type', { serviceType: 'DYNAMIC' }, false],
  ] as const)('with %s, only the newer one deletes the znode', async (_, change, watchInstances) => {
    const { run, older, newer } = await replaced(instance, { ...instance, ...change }, { watchInstances });
    const stat = await run.perform(() => run.client.checkExists(PATH));
    expect(stat).toBeDefined();
    await run.performElsewhere(() => older.close());
    expect(await run.perform(() => run.client.checkExists(PATH))).toEqual(stat);
    await run.perform(() => newer.close());
    expect(run.textAt(PATH)).toBeUndefined();
  });

  it.each(['STATIC', 'DYNAMIC'] as const)(
    'the newer one announces a %s instance again when the older one deletes it',
    async (serviceType) => {
      const later = { ...instance, serviceType, port: 2, registrationTimeUTC: instance.registrationTimeUTC + 1 };
      const { run, newer, errors } = await replaced({ ...instance, serviceType }, later);
      expect(errors).toMatchObject([{ code: 'NODE_EXISTS' }]);
      await run.performElsewhere(() => run.other.delete(PATH));
      await run.runFor(200);
      expect(run.textAt(PATH)).toContain('"port":2');
      await run.perform(() => newer.close());
      await run.runFor(5_000);
      expect(run.textAt(PATH)).toBeUndefined();
    },
  );
});

it('an instance that somebody deletes is back after a second', async () => {
  const run = await connected();
  await run.perform(() => new ServiceDiscovery(run.client, '/services').start().registerService(instance));
  await run.performElsewhere(() => run.other.delete('/services', { children: true }));
  await run.runFor(1_200);
  expect(run.textAt(PATH)).toContain('"port":1');
});

describe.each(FAULT_KINDS.filter((kind) => kind.startsWith('cut')))('when the connection is %s any reply', (kind) => {
  async function* runs() {
    for (let step = 1; step <= 5; step++) {
      const faults: MessageFault[] = [];
      const run = await connected({ faults });
      await run.performElsewhere(() => run.other.create('/services/web', { parents: true }));
      faults.push({ direction: 'reply', message: run.wire.messages.reply + step, kind });
      yield run;
      expect(run.wire.struck).toHaveLength(1);
    }
  }

  it.each([true, false])('a PersistentNode deletes only what it created (the znode existed: %s)', async (existed) => {
    for await (const run of runs()) {
      if (existed) await run.performElsewhere(() => run.other.create(PATH, { data: 'same' }));
      const node = new PersistentNode(run.client, PATH, { mode: 'PERSISTENT', data: 'same', serializer: string });
      await run.perform(() => node.start().waitForInitialCreate());
      await run.perform(() => node.close());
      await run.runFor(3_000);
      expect(run.textAt(PATH)).toBe(existed ? 'same' : undefined);
    }
  });

  it('closing still deletes a STATIC instance', async () => {
    for await (const run of runs()) {
      const discovery = new ServiceDiscovery(run.client, '/services').start();
      await run.perform(() => discovery.registerService(instance));
      await run.perform(() => discovery.updateService({ ...instance, port: 2 }));
      await run.perform(() => discovery.close());
      await run.runFor(3_000);
      expect(run.textAt(PATH)).toBeUndefined();
    }
  });
});

it('a closed node does not resend a write, which would replace the data of its successor', async () => {
  const faults: MessageFault[] = [];
  const run = await connected({ faults });
  const options = { mode: 'PERSISTENT', data: 'first', serializer: string, keepOnClose: true } as const;
  const node = await run.perform(() => new PersistentNode(run.client, '/n', options).start());
  await run.perform(() => node.waitForInitialCreate());
  faults.push({ direction: 'request', message: run.wire.messages.request + 1, kind: 'cut before' });
  await run.perform(() => void node.setData('late'));
  await run.runUntil(() => !run.client.connected, 1_000);
  await run.perform(() => node.close());
  await run.runFor(5_000);
  expect(run.textAt('/n')).toBe('first');
});
