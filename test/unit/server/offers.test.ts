/** Offers on the wire, as any client could ask for them, and beside a million waiting jobs. */
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, it } from 'vitest';
import { ErrorCode, EventType, JuteWriter, OPEN_ACL, operations, toZxid } from 'zookeeper-protocol-ts';
import { OFFERS_CODE, OFFERS_PATH, type Wish, wishRecord } from 'zookeeper-protocol-ts/internal';
import { MemoryMachine } from '../../support/server/memory-machine.ts';

const { OK, NO_NODE, UNIMPLEMENTED, MARSHALLING_ERROR, BAD_ARGUMENTS } = ErrorCode;
const NOTICE = `event ${OFFERS_CODE} `;

function start(config = {}) {
  const machine = new MemoryMachine(config);
  const owner = machine.join();
  for (const path of ['/q', '/q/0', '/q/0/a'])
    owner.ask(operations.create, { path, data: null, acl: OPEN_ACL, flags: 0 });
  const join = ({ inquires = true } = {}) => {
    const client = machine.join();
    if (inquires) client.ask(operations.exists, { path: OFFERS_PATH, watch: false });
    machine.run();
    const wish = (fields: Partial<Wish> = {}) => {
      const writer = new JuteWriter();
      wishRecord.write(writer, { asker: 0, path: '/q', upTo: 1, spares: 0, useMs: 100, ...fields });
      client.askRaw(OFFERS_CODE, writer.take());
    };
    return { client, wish };
  };
  return { machine, join };
}

it('the server says that it makes offers, and passes those of a closed connection on', () => {
  const { machine, join } = start();
  const [first, second] = [join(), join()];
  for (const { wish } of [first, second]) wish();
  machine.run();
  const before = [`event ${EventType.None} ${OFFERS_PATH}`, `1 ${NO_NODE}`, `2 ${OK}`];
  expect([first.client.arrivals, second.client.arrivals]).toEqual([[...before, NOTICE], before]);
  first.client.stream.end();
  machine.run();
  expect(second.client.arrivals).toEqual([...before, NOTICE]);
});

it.each([
  ['for a client that has not inquired', {}, false],
  ['with offersBytesMax=0', { offersBytesMax: 0 }, true],
])('a wish is an unknown operation %s', (_, config, inquires) => {
  const { machine, join } = start(config);
  const { client, wish } = join({ inquires });
  wish();
  machine.run();
  expect([client.events, client.replies.at(-1)?.err, client.isClosed]).toEqual([0, UNIMPLEMENTED, true]);
});

it('a malformed wish gets an error, and the connection goes on', () => {
  const { machine, join } = start();
  const { client, wish } = join();
  client.askRaw(OFFERS_CODE, new Uint8Array(3));
  client.askRaw(OFFERS_CODE, Buffer.from(`${'7f'.repeat(8)}ffffffff${'00'.repeat(16)}`, 'hex'));
  wish();
  machine.run();
  expect(client.arrivals.slice(2)).toEqual([`2 ${MARSHALLING_ERROR}`, `3 ${BAD_ARGUMENTS}`, `4 ${OK}`, NOTICE]);
});

it('a connection has at most 1,024 askers', () => {
  const { machine, join } = start();
  const { client, wish } = join();
  for (let asker = 0; asker < 1_030; asker++) {
    wish({ asker, upTo: 0 });
    machine.run();
    machine.advance(2);
  }
  expect(client.arrivals.filter((each) => each === NOTICE)).toHaveLength(6);
});

it('the run log names the limit of memory', () => {
  const { machine, join } = start({ offersBytesMax: 100 });
  join().wish();
  machine.run();
  expect(machine.lines).toContainEqual(expect.stringMatching(/\/q get no offers.*offersBytesMax/));
});

it.for([256, 1])(
  'with a million jobs in %i partitions, the first offer pauses the server for at most 50 ms, and adds at most a tenth to its memory',
  { tags: ['measures'] },
  (partitions) => {
    setFlagsFromString('--expose-gc');
    const weigh = () => {
      runInNewContext('gc(); gc()');
      const { heapUsed, arrayBuffers } = process.memoryUsage();
      return heapUsed + arrayBuffers;
    };
    const empty = weigh();
    const { machine, join } = start();
    const { client, wish } = join();
    const { tree } = machine.server.database;
    const create = (path: string) =>
      tree.create({ path, data: null, acl: OPEN_ACL, owner: 0n, parentCversion: -1, zxid: toZxid(1n), time: 0 });
    for (let folder = 1; folder < partitions; folder++) create(`/q/${folder}`);
    // Only the tickets, with mixed priorities. Their records would more than double the memory to compare with.
    for (let job = 0; job < 1e6; job++)
      create(`/q/${job % partitions}/18y6${(job * 7) % 5}${1e8 + job}-${'s'.repeat(20)}-0-0-0-0-0-`);
    const filled = weigh();
    let [pauseMs, allMs] = [0, 0];
    wish();
    for (let isBusy = true; isBusy;) {
      const from = performance.now();
      isBusy = machine.step();
      allMs += performance.now() - from;
      pauseMs = Math.max(pauseMs, performance.now() - from);
    }
    const share = (weigh() - filled) / (filled - empty);
    console.log(JSON.stringify({ partitions, pauseMs, allMs, share }));
    expect(client.arrivals.at(-1)).toBe(NOTICE);
    expect(pauseMs).toBeLessThanOrEqual(50);
    expect(share).toBeLessThanOrEqual(0.1);
  },
);
