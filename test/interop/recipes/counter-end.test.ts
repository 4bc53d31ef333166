/** Walks the lines of `counter-end.fixture.ts` on Apache's server, which starts from a snapshot with old paths. */
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import {
  type ApacheZooKeeper,
  startApacheZooKeeper,
  whyNoApacheZooKeeper,
} from '../../support/apache/apache-zookeeper.ts';
import { agedPathsOf, ORDERED_LINES } from '../../support/recipes/counter-end.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

const NEXT_NUMBER = 2 ** 31 - 2;
const LINES = Object.entries(ORDERED_LINES)
  .filter(([, line]) => !line.isSimulatedOnly)
  .map(([name, line], index) => ({ name, line, path: `/old-${index}` }));

/** `server/src/storage/snapshot-format.ts` describes the format. @param counters by path, parents first */
function toSnapshot(counters: ReadonlyMap<string, number>): Buffer {
  const int = (value: number) => Buffer.from(Int32Array.of(value).buffer).reverse();
  const long = (value: number) => Buffer.from(BigInt64Array.of(BigInt(value)).buffer).reverse();
  const text = (value: string) => Buffer.concat([int(value.length), Buffer.from(value)]);
  const toZnode = ([path, counter]: [string, number]) => [
    ...[text(path), text(''), long(-1)],
    ...[Buffer.alloc(36), int(counter), Buffer.alloc(20)],
  ];
  const header = [Buffer.from('ZKSN'), int(2), long(-1), int(0), int(0)];
  const body = Buffer.concat([...header, ...[...counters].flatMap(toZnode), text('/')]);
  // Adler-32.
  let [low, high] = [1, 0];
  for (const byte of body) {
    low = (low + byte) % 65_521;
    high = (high + low) % 65_521;
  }
  return Buffer.concat([body, long(high * 65_536 + low), text('/')]);
}

describe.skipIf(missing !== undefined)('on Apache ZooKeeper, at the end of a counter', () => {
  let server: ApacheZooKeeper;
  let folder: string;
  beforeAll(async () => {
    const counters = new Map(['', '/zookeeper', '/zookeeper/quota', '/zookeeper/config'].map((path) => [path, 0]));
    counters.set('/numbers', NEXT_NUMBER);
    for (const { line, path } of LINES) {
      counters.set(path, 0);
      for (const aged of agedPathsOf(path, line)) counters.set(aged, NEXT_NUMBER);
    }
    folder = await mkdtemp(join(tmpdir(), 'counter-end-'));
    const dataDir = join(folder, 'data');
    server = await startApacheZooKeeper({ tickTimeMs: 2_000, config: { dataDir } });
    await server.kill();
    await rm(dataDir, { recursive: true });
    await mkdir(join(dataDir, 'version-2'), { recursive: true });
    await writeFile(join(dataDir, 'version-2/snapshot.0'), toSnapshot(counters));
    await server.restart();
  });
  afterAll(async () => {
    await server?.stop();
    await rm(folder, { recursive: true, force: true });
  });

  it('the last number comes again, and creates of one transaction go on with negative ones', async () => {
    await using client = await connect(server.connectString);
    const numbers = [];
    for (const prefixes of ['a', 'b', 'cde', 'f']) {
      const ops = [...prefixes].map((name) => client.op.create(`/numbers/${name}`, { mode: 'EPHEMERAL_SEQUENTIAL' }));
      for (const result of await client.transaction(ops))
        if (result.kind === 'create') numbers.push(Number(result.path.slice('/numbers/a'.length)));
    }
    expect(numbers).toEqual([2147483646, 2147483647, 2147483647, -2147483648, -2147483647, 2147483647]);
  });

  it.each(LINES)('this keeps its order or refuses: $name', async ({ line, path }) => {
    await using one = await connect(server.connectString);
    await using other = await connect(server.connectString);
    await line.check({ one, other, path, stops: true });
  });
});
