import { firstValueFrom } from 'rxjs';
import { describe, expect, it } from 'vitest';
import { toZxid } from 'zookeeper-protocol-ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import { watch } from '../rx.ts';
import { started } from './watch-stream.fixture.ts';
import { Znode } from './znode.ts';

const stat = { czxid: 2n ** 60n, mzxid: 3n, ephemeralOwner: -1n, version: 1 };

describe('a znode in JSON', () => {
  const inJson = (data) => JSON.parse(JSON.stringify(new Znode('/a', { data: Buffer.from(data), stat })));

  it.each([
    ['text', 'grün 🌱', { data: 'grün 🌱' }],
    ['nothing', '', { data: '' }],
    ['text with a byte order mark', '\uFEFFa', { data: '\uFEFFa' }],
    ['other bytes', [0xff, 0x00], { data: '/wA=', encoding: 'base64' }],
    ['a character that is cut off', [0x61, 0xc3], { data: 'YcM=', encoding: 'base64' }],
  ])('has its data so that nothing is lost: %s', (_, data, expected) => {
    const ids = { czxid: '1152921504606846976', mzxid: '3', ephemeralOwner: '-1' };
    expect(inJson(data)).toEqual({ path: '/a', ...expected, stat: { ...ids, version: 1 } });
  });

  it('is the same to compare and to copy as before', () => {
    const znode = new Znode('/a', { data: Buffer.from('x'), stat });
    expect({ ...znode }).toStrictEqual({ path: '/a', data: Buffer.from('x'), stat });
  });
});

it('a znode converts to its text', () => {
  const znode = Znode.of('/a', '500');
  expect([Number(znode), String(znode), BigInt(znode), `${znode} ms`]).toEqual([500, '500', 500n, '500 ms']);
});

describe('a znode made without a server', () => {
  it('holds text and bytes as they are, and anything else as JSON', () => {
    expect(Znode.of('/a').data).toEqual(Buffer.alloc(0));
    expect(Znode.of('/a', 'x').text()).toBe('x');
    expect(Znode.of('/a', new Uint8Array([0, 255])).data).toEqual(Buffer.from([0, 255]));
    for (const value of [{ limit: 10 }, [1], 7, true, null]) expect(Znode.of('/a', value).json()).toEqual(value);
  });

  it('has a whole stat, of which tests name what matters', () => {
    const { path, stat } = Znode.of('/a', 'grün', { version: 3, mzxid: toZxid(7n) });
    expect(path).toBe('/a');
    expect(stat).toMatchObject({ version: 3, mzxid: 7n, czxid: 0n, dataLength: 5, ephemeralOwner: 0n });
    expect(JSON.parse(JSON.stringify({ stat })).stat.mzxid).toBe('7');
  });

  it('has the same stat as one that was read, and equals another with the same content', async () => {
    const { server, client } = await started({ paths: ['/a'] });
    const [read] = await Promise.all([firstValueFrom(watch(client, '/a').data$), server.clock.advance(3000)]);
    const made = Znode.of('/a', read.node.data, read.node.stat);
    expect(made).toStrictEqual(read.node);
    expect(Object.keys(Znode.of('/a').stat)).toEqual(Object.keys(read.node.stat));
    expect(Znode.of('/a', 'x')).not.toEqual(Znode.of('/a', 'y'));
  });

  it.each([
    ['a', 'x', 'path: '],
    [undefined, 'x', 'path: '],
    ['/a', () => 1, 'data: JSON has no words for a function'],
    ['/a', { zxid: 1n }, "data: it can't be JSON: TypeError"],
  ])('is refused where there can be none: %s, %s', (path, data, message) => {
    const make = () => Znode.of(path, data);
    expect(make).toThrow(InvalidArgumentError);
    expect(make).toThrow(message);
  });
});

it('changes of every kind can be turned into JSON', async () => {
  const { server, client } = await started({ paths: ['/a', '/a/b'] });
  const { data$, exists$, children$, tree$ } = watch(client, '/a');
  const lines: string[] = [];
  const log = (change: unknown) => lines.push(JSON.stringify(change));
  for (const stream$ of [data$, exists$, children$, tree$]) stream$.subscribe(log);
  await server.clock.advance(3000);
  server.write('/a', 'x');
  await server.clock.settle();
  server.remove('/a/b');
  server.remove('/a');
  await server.clock.settle();

  const changes = lines.map((line) => JSON.parse(line));
  const stat = expect.objectContaining({ czxid: expect.stringMatching(/^\d+$/), version: expect.any(Number) });
  const [empty, written] = ['', 'x'].map((data) => ({ path: '/a', data, stat }));
  expect(changes).toEqual(
    expect.arrayContaining([
      { kind: 'current', path: '/a', gap: false, node: empty },
      { kind: 'changed', path: '/a', gap: false, node: written, oldNode: empty },
      { kind: 'deleted', path: '/a', gap: false, oldNode: written },
      { kind: 'synced', path: '/a', gap: false },
      { path: '/a', exists: true, gap: false, stat },
      { path: '/a', exists: false, gap: false, oldStat: stat },
      { path: '/a', children: ['b'], oldChildren: [], added: ['b'], removed: [], gap: false, stat },
    ]),
  );
  await client.close();
});
