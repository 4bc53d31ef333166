/** A server may send the events of one transaction in several packets. A list of entries must not show the state between them. */
import { describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { model, string } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';

const GAP_MS = 5;

/** Delivers the server's frames one at a time. */
const spaced = ({ clock, transport }) => ({
  connect(address, handler) {
    let [rest, dueAt] = [Buffer.alloc(0), 0];
    const onBytes = (bytes) => {
      rest = Buffer.concat([rest, bytes]);
      while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE()) {
        const frame = rest.subarray(0, 4 + rest.readInt32BE());
        rest = rest.subarray(frame.length);
        dueAt = Math.max(dueAt + GAP_MS, clock.now());
        clock.after(dueAt - clock.now(), () => handler.onBytes(frame));
      }
    };
    return transport.connect(address, { onOpen: () => handler.onOpen(), onClose: (e) => handler.onClose(e), onBytes });
  },
});

const inWords = (entries) => [...entries].map(([name, value]) => `${name}=${value.text?.() ?? value}`).join();

const FOLLOWERS = {
  entries$: (client, onList) => void watch(client, '/routes').entries$.subscribe(onList),
  "a model's children": (client, onList) =>
    void (async () => {
      for await (const values of model('/routes/{name}', string).all(client).watch()) onList(values);
    })(),
};

async function following(follow, zookeeperCompatibility, names: string[]) {
  const run = await connected();
  const { other } = run;
  await run.performElsewhere(async () => {
    for (const name of names) await other.create(`/routes/${name}`, { data: 'old', parents: true });
  });
  const process = run.world.spawn('reader', { usesPromises: true });
  const ports = { ...process.clientPorts, transport: spaced(process.clientPorts) };
  const lists: string[] = [];
  const client = await run.perform(() => connect('s1:2181', { ports, zookeeperCompatibility }));
  await run.perform(() => follow(client, (list) => lists.push(inWords(list))));
  await run.runFor(4_000);
  return { run, other, lists };
}

const namesOf = (prefix: string, count: number) => Array.from({ length: count }, (_, at) => `${prefix}${10 + at}`);
const listOf = (names: string[], value: string) => names.map((name) => `${name}=${value}`).join();

describe.each(['LATEST', 'ZOOKEEPER_3_5'])('with the compatibility %s', (servers) => {
  describe.each(Object.entries(FOLLOWERS))('%s', (_, follow) => {
    it.each([
      [1, 'first'],
      [1, 'last'],
      [32, 'first'],
      [32, 'last'],
    ])('shows no half of a transaction that replaces %i entries, and deletes %s', async (count, when) => {
      const [before, after] = [namesOf('a', count), namesOf('b', count)];
      const { run, other, lists } = await following(follow, servers, before);
      const deletes = before.map((name) => other.op.delete(`/routes/${name}`));
      const creates = after.map((name) => other.op.create(`/routes/${name}`, { data: 'new' }));
      await run.performElsewhere(() =>
        other.transaction(when === 'first' ? [...deletes, ...creates] : [...creates, ...deletes]),
      );
      await run.runFor(2_000);
      expect(lists).toEqual([listOf(before, 'old'), listOf(after, 'new')]);
    });

    it('shows no half of a transaction that writes 200 entries', async () => {
      const names = namesOf('a', 200).sort();
      const { run, other, lists } = await following(follow, servers, names);
      await run.performElsewhere(() =>
        other.transaction(names.map((name) => other.op.setData(`/routes/${name}`, 'new'))),
      );
      await run.runFor(5_000);
      expect(lists).toEqual([listOf(names, 'old'), listOf(names, 'new')]);
    });

    it('shows a change soon beside a writer that never pauses', async () => {
      const { run, other, lists } = await following(follow, servers, ['busy', 'calm']);
      const write = () => other.setData('/routes/busy', 'more').then(() => other.clock.after(GAP_MS + 1, write));
      await run.performElsewhere(() => void write());
      await run.runFor(200);
      await run.performElsewhere(() => other.setData('/routes/calm', 'new'));
      await run.runFor(500);
      expect(lists.at(-1)).toBe('busy=more,calm=new');
    });
  });
});
