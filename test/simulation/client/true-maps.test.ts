/** Beside busy writers, over slow links and through outages, each map of entries is a state that has existed, or says `gap`. */
import { expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { model, string } from 'zookeeper-recipes-ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';

const SEEDS = 60;
const WRITING_MS = 3_000;

/** Each frame takes its own time in both directions, so writes come between the reads of a round. */
function slowLink({ clock, transport, random }, { latencyMs, spacingMs }) {
  const delaying = (deliver) => {
    let [rest, dueAt] = [Buffer.alloc(0), 0];
    return (bytes) => {
      rest = Buffer.concat([rest, bytes]);
      while (rest.length >= 4 && rest.length >= 4 + rest.readInt32BE()) {
        const frame = rest.subarray(0, 4 + rest.readInt32BE());
        rest = rest.subarray(frame.length);
        dueAt = Math.max(dueAt + 0.001 + spacingMs * random(), clock.now() + latencyMs);
        clock.after(dueAt - clock.now(), () => deliver(frame));
      }
    };
  };
  const link = {
    cut: () => undefined,
    connect(address, handler) {
      let isOpen = true;
      const onClose = (error) => {
        if (isOpen) handler.onClose(error);
        isOpen = false;
      };
      const onBytes = delaying((frame) => isOpen && handler.onBytes(frame));
      const connection = transport.connect(address, { onOpen: () => handler.onOpen(), onClose, onBytes });
      const close = () => {
        isOpen = false;
        connection.close();
      };
      link.cut = () => {
        onClose(new Error('cut'));
        connection.close();
      };
      return { write: delaying((frame) => isOpen && connection.write(frame)), close };
    },
  };
  return link;
}

const inWords = (entries) =>
  [...entries]
    .map(([name, value]) => `${name}=${value.text?.() ?? value}`)
    .sort()
    .join();

async function runSeed(seed: number) {
  const run = await connected({ seed });
  const { other } = run;
  const process = run.world.spawn('reader', { usesPromises: true });
  const pick = (choices) => choices[Math.floor(process.clientPorts.random() * choices.length)];
  const [count, pauseMs] = [pick([2, 8, 30, 150]), pick([1, 4, 20])];
  const zookeeperCompatibility = pick(['LATEST', 'LATEST', 'ZOOKEEPER_3_5']);
  const timing = { latencyMs: pick([0, 5, 30]), spacingMs: pick([0, 0.2]) };
  const transport = slowLink(process.clientPorts, timing);
  const names = Array.from({ length: count }, (_, at) => `n${at}`);
  const state = new Map(names.map((name) => [name, '0']));
  await run.performElsewhere(async () => {
    for (const name of names) await other.create(`/map/${name}`, { data: '0', parents: true });
  });
  const history = [inWords(state)];
  let isWriting = true;
  const write = async () => {
    const value = `${history.length}`;
    const ops = [...new Set([pick(names), pick(names), pick(names)])].map((name) => {
      const [path, existed] = [`/map/${name}`, state.has(name)];
      if (existed && pick([1, 2, 3, 4, 5, 6, 7, 8]) === 1) return state.delete(name) && other.op.delete(path);
      state.set(name, value);
      return existed ? other.op.setData(path, value) : other.op.create(path, { data: value });
    });
    history.push(inWords(state));
    await other.transaction(ops);
    if (isWriting) other.clock.after(pauseMs, write);
  };
  await run.performElsewhere(() => void write());
  const ports = { ...process.clientPorts, transport };
  const client = await run.perform(() => connect('s1:2181', { ports, zookeeperCompatibility }));
  const [entries, values] = [[], []];
  await run.perform(() => {
    watch(client, '/map').entries$.subscribe((map) => entries.push(map));
    void (async () => {
      for await (const map of model('/map/{name}', string).all(client).watch()) values.push(map);
    })();
  });
  await run.runFor(WRITING_MS);
  const hasOutage = pick([false, true]);
  if (hasOutage) await run.perform(() => transport.cut());
  await run.runFor(WRITING_MS);
  const whileBusy = entries.map(({ gap }) => gap);
  isWriting = false;
  await run.runFor(5_000);
  for (const maps of [entries, values]) {
    let at = 0;
    for (const map of maps.filter(({ gap }) => !gap)) {
      at = history.indexOf(inWords(map), at);
      expect(at, `never existed, or not in this order: ${inWords(map)}`).toBeGreaterThanOrEqual(0);
    }
    expect([inWords(maps.at(-1)), maps.at(-1).gap]).toEqual([history.at(-1), false]);
  }
  // The first map after an outage may wait for 32 rounds.
  if (!hasOutage) expect(whileBusy).not.toEqual([]);
  // One round can read so many children together. One-shot watches need further rounds for new ones.
  if (count <= 30 && zookeeperCompatibility === 'LATEST')
    expect(whileBusy.filter((gap) => !gap).length).toBeGreaterThanOrEqual(10);
  return new Map([
    ...whileBusy.map((gap) => [gap ? 'gap' : `true among ${count}`, 1] as const),
    [hasOutage ? 'outage' : 'no outage', 1],
    [zookeeperCompatibility, 1],
  ]);
}

it('entries show only states that have existed, unless they have a gap', seeded(SEEDS), () =>
  runSeeds({
    name: 'entries show only states that have existed',
    file: 'test/simulation/client/true-maps.test.ts',
    covers: ['gap', 'true among 30', 'true among 150', 'outage', 'ZOOKEEPER_3_5'],
    seeds: SEEDS,
    run: runSeed,
  }),
);
