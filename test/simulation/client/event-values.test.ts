/** Our server's events carry small values, so a stream of one znode needs no read. */
import { expect, it, vi } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { connectRequest } from 'zookeeper-protocol-ts';
import { CuratorCache, NodeCache, string } from 'zookeeper-recipes-ts';
import { FaultyTransport, type MessageFault } from '../../support/simulator/message-faults.ts';
import { Stage } from '../grace/stage.fixture.ts';

const logger = { debug() {}, info() {}, warn() {}, error() {} };

async function start(options = {}) {
  const stage = await new Stage({ voters: 1 }).start();
  const { world } = stage;
  const writer = await stage.connect();
  await writer.run(() => writer.client.create('/v', { data: 'first' }));
  const process = world.spawn('reader', { usesPromises: true });
  const faults: MessageFault[] = [];
  const wire = new FaultyTransport({ ...process.clientPorts, faults });
  const ports = { ...process.clientPorts, transport: wire };
  const client = await world.perform(process, () => connect('s1:2181', { ...options, logger, ports }));
  const run = async (work) => {
    await world.perform(process, async () => work(client));
    await world.runFor(100);
  };
  const write = async (...toOps) => {
    await writer.run(() => writer.client.transaction(toOps.map((toOp) => toOp(writer.client.op))));
    await world.runFor(100);
  };
  /** The requests that the reader sends for a transaction. */
  const requestsFor = async (...toOps) => {
    const before = wire.messages.request;
    await write(...toOps);
    return wire.messages.request - before;
  };
  return { world, client, wire, faults, run, write, requestsFor };
}

const set = (data: string) => (op) => op.setData('/v', data);

/** Each follows `/v`, and passes on each text. */
const FOLLOWERS = {
  data$: (client, onText) => watch(client, '/v').data$.subscribe(({ node }) => onText(node?.text())),
  'client.watch'(client, onText) {
    void (async () => {
      for await (const { node } of client.watch('/v')) onText(node?.text());
    })();
  },
  async CuratorCache(client, onText) {
    const cache = await new CuratorCache(client, '/v', { singleNode: true, serializer: string }).start();
    onText(cache.get('/v')?.value);
    cache.on('changed', (_old, node) => onText(node.value));
  },
  async NodeCache(client, onText) {
    const cache = await new NodeCache(client, '/v', { serializer: string }).start();
    onText(cache.getCurrentData()?.value);
    cache.on('nodeChanged', () => onText(cache.getCurrentData()?.value));
  },
};

it.each(Object.entries(FOLLOWERS))('%s reads only a value beyond 900 bytes with its path', async (_, follow) => {
  const { run, requestsFor } = await start();
  const texts: string[] = [];
  await run((client) => follow(client, (text) => texts.push(text)));
  const values = ['small', '', 'x'.repeat(898), 'x'.repeat(899), 'last'];
  const requests: number[] = [];
  for (const value of values) requests.push(await requestsFor(set(value)));
  expect(texts).toEqual(['first', ...values]);
  expect(requests).toEqual([0, 0, 0, 1, 0]);
});

it('the largest such event fits the smallest frame', async () => {
  const { client, run, requestsFor } = await start({ frameBytesMax: 1024 });
  const [texts, states] = [[], []];
  client.on('state', (state) => states.push(state));
  await run(() => FOLLOWERS.data$(client, (text) => texts.push(text)));
  expect([await requestsFor(set('x'.repeat(898))), texts.length, states]).toEqual([0, 2, []]);
});

it('a stream shows no value from the middle of a transaction', async () => {
  const { run, write } = await start();
  const changes = [];
  await run((client) =>
    watch(client, '/v').data$.subscribe(({ kind, node, gap }) => changes.push([kind, node?.text(), gap])),
  );
  const remove = (op) => op.delete('/v');
  await write(set('half'), set('whole'));
  await write(set('half'), remove, (op) => op.create('/v', { data: 'anew' }));
  await write(set('half'), remove);
  expect(changes).toEqual([
    ['current', 'first', false],
    ['changed', 'whole', true],
    ['recreated', 'anew', true],
    ['deleted', undefined, true],
  ]);
});

it('each subscriber gets bytes of its own, and a plain watcher sees a plain event', async () => {
  const { run, write } = await start();
  const [texts, events] = [[], []];
  const spoil = ({ node }) => texts.push(node.text()) && node.data.fill('!');
  await run(async (client) => {
    for (let count = 0; count < 2; count++) watch(client, '/v').data$.subscribe(spoil);
    await client.addWatch('/v', (event) => events.push(event), { recursive: false });
  });
  await write(set('next'));
  expect(texts).toEqual(['first', 'first', 'next', 'next']);
  expect(events.map((event) => Reflect.ownKeys(event))).toEqual([['type', 'state', 'path']]);
});

it('a connection that breaks after a value loses no other event of its transaction', async () => {
  const { world, wire, faults, run, write } = await start();
  const [texts, heard] = [[], []];
  await run(async (client) => {
    FOLLOWERS.data$(client, (text) => texts.push(text));
    await client.create('/other');
    await client.getData('/other', { watcher: ({ path }) => heard.push(path) });
  });
  faults.push({ direction: 'reply', message: wire.messages.reply + 1, kind: 'cut after' });
  await write(set('next'), (op) => op.setData('/other', 'x'));
  await world.runFor(2000);
  expect([texts, heard, wire.struck.length]).toEqual([['first', 'next'], ['/other'], 1]);
});

it('after a value, the client accepts no server that lacks it', async () => {
  const { world, run, write } = await start();
  const nodes = [];
  await run((client) => watch(client, '/v').data$.subscribe(({ node }) => nodes.push(node)));
  await write(set('next'));
  const handshakes = vi.spyOn(connectRequest, 'write');
  world.network.resetConnections('reader');
  await world.runFor(2000);
  expect(handshakes.mock.calls.map(([, { lastZxidSeen }]) => lastZxidSeen)).toEqual([nodes[1].stat.mzxid]);
});
