/** A connection may break after any reply of a reconnect. Each change of the outage is still reported, and only once. */
import { expect, it, onTestFinished } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { FaultyTransport, type MessageFault } from '../../support/simulator/message-faults.ts';
import { dropLeases } from '../../support/simulator/without-leases.ts';
import { Stage } from '../grace/stage.fixture.ts';

/** So long that the watches need several requests. */
const [DATA, GONE, NEW, PARENT, SAME] = ['data', 'gone', 'new', 'parent', 'same'].map((name) =>
  `/${name}`.padEnd(50_000, '-'),
) as [string, string, string, string, string];
const logger = { debug() {}, info() {}, warn() {}, error() {} };

/** @returns what the watcher has heard, and whether the reconnect had so many messages */
async function reconnect(options: object, message: number) {
  const stage = await new Stage({ voters: 1 }).start();
  const { world } = stage;
  const writer = await stage.connect();
  for (const path of [DATA, GONE, PARENT, SAME]) await writer.run(() => writer.client.create(path));
  const process = world.spawn('watcher', { usesPromises: true });
  const faults: MessageFault[] = [];
  const transport = new FaultyTransport({ ...process.clientPorts, faults });
  const heard: string[] = [];
  const watcher = ({ path = '' }) => void heard.push(path.replace(/-+$/, ''));
  await world.perform(process, async () => {
    const client = await connect('s1:2181', { ...options, logger, ports: { ...process.clientPorts, transport } });
    await client.create('/owned', { mode: 'EPHEMERAL' });
    for (const path of [DATA, GONE, NEW, SAME]) await client.zookeeper.exists(path, { watcher });
    await client.zookeeper.getChildren(PARENT, { watcher });
  });
  transport.refuses = true;
  world.network.resetConnections(process.name);
  const { op } = writer.client;
  const changes = [op.setData(DATA, 'x'), op.delete(GONE), op.create(NEW), op.create(`${PARENT}/child`)];
  await writer.run(() => writer.client.transaction(changes));
  faults.push({ direction: 'reply', message: transport.messages.reply + message, kind: 'cut after' });
  transport.refuses = false;
  await world.runFor(900);
  return { heard: heard.sort(), wasCut: transport.struck.length > 0 };
}

it.each([{}, { connectionStateErrorPolicy: 'lease' }, { proveLease: true }])(
  'a client with %j loses no event',
  async (options) => {
    if ('proveLease' in options) onTestFinished(dropLeases());
    for (let message = 1; ; message++) {
      const { heard, wasCut } = await reconnect(options, message);
      expect(heard, `cut after message ${message}`).toEqual(['/data', '/gone', '/new', '/parent']);
      // The handshake, four events, and three requests for the watches.
      if (!wasCut) return expect(message).toBeGreaterThan(8);
    }
  },
);
