/** The server's core has the defaults and limits that the manual states. */
// @module-tag long
import { describe, expect, it, vi } from 'vitest';
import { AddWatchMode, ErrorCode, OPEN_ACL, OpCode, operations, toServerId } from 'zookeeper-protocol-ts';
import { ServerMetrics } from '../../../server/src/admin/metrics.ts';
import { parseZooCfg } from '../../../server/src/config/zoo-cfg.ts';
import { Database } from '../../../server/src/database.ts';
import { FakeClock } from '../../../server/src/pipeline/client-sessions.fixture.ts';
import { HistoryFeed } from '../../../server/src/quorum/history-feed.ts';
import { PeerPorts } from '../../../server/src/quorum/peer-ports.ts';
import { StoredHistory } from '../../../server/src/quorum/stored-history.ts';
import { apply, steppedDisk } from '../../../server/src/storage/snapshot.fixture.ts';
import { validAcl } from '../../../server/src/tree/permissions.ts';
import { WATCHED_PATH_BYTES, WatchTable } from '../../../server/src/watch/watch-table.ts';
import { MemoryMachine } from '../../support/server/memory-machine.ts';
import { amountOf, limit, rows, stated } from '../../support/server/server-manual.fixture.ts';

vi.mock(import('../../../server/src/quorum/history-feed.ts'), { spy: true });

const MEMBER = 'initLimit=10\nsyncLimit=5\nserver.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n';
const runLog = { info: () => undefined, warn: () => undefined, error: () => undefined };

/** The configuration with these lines in zoo.cfg, without its copies of the text. */
function configWith(lines: string) {
  const { config } = parseZooCfg(`dataDir=/data\nclientPort=2181\n${lines}\n`, {
    file: 'zoo.cfg',
    readMyid: () => '1',
  });
  return { ...config, initialConfiguration: '', systemProperties: new Map() };
}

describe('the defaults in the tables', () => {
  const defaults = rows.flatMap((row) => {
    const key = /`(.+?)`/.exec(row.setting ?? '')?.[1];
    // No value means the same as a missing purge interval, which spares the files of the first start.
    return key === undefined || row.default === undefined || row.default === 'hourly'
      ? []
      : [[key, row.default] as const];
  });

  it('are found', () => expect(defaults.length).toBeGreaterThan(20));

  it.each(defaults)('%s is %s: writing that changes nothing, and another value does', (key, text) => {
    const value = text === 'true' || text === 'false' ? text === 'true' : amountOf(text);
    expect(configWith(`${key}=${value}`)).toEqual(configWith(''));
    expect(configWith(`${key}=${typeof value === 'boolean' ? !value : value + 1}`)).not.toEqual(configWith(''));
  });
});

it('hash keeps the newest digests', () => {
  const max = limit('digests kept for `hash`');
  const database = new Database();
  for (let i = 0; i < (max + 1) * 128; i++) apply(database, { type: OpCode.check, path: '/', version: 0 });
  expect(database.digestLog).toHaveLength(max);
  expect(database.digestLog[0]?.zxid).toBe(256n);
});

it('auth expands to as many ACL entries as stated, and to no more', () => {
  const max = limit('ACL entries after expanding `auth`');
  const expand = (length: number) =>
    validAcl(
      Array.from({ length }, (_, perms) => ({ perms, id: { scheme: 'auth', id: '' } })),
      [{ scheme: 'digest', id: 'user:hash' }],
    )?.length;
  expect([expand(max), expand(max + 1)]).toEqual([max, undefined]);
});

it('a standalone server rejects a transaction above its limit, and logs the limit', () => {
  const max = limit('a transaction, standalone');
  const machine = new MemoryMachine();
  const client = machine.join();
  const user = 'u'.repeat(16_000);
  client.ask(operations.auth, { type: 0, scheme: 'digest', auth: Buffer.from(`${user}:password`) });
  const acl = [{ perms: 31, id: { scheme: 'auth', id: '' } }];
  const creates = Array.from({ length: max / user.length + 1 }, (_, i) => ({
    type: OpCode.create,
    request: { path: `/${i}`, data: null, acl, flags: 0 },
  }));
  client.ask(operations.multi, creates);
  machine.run();
  expect(client.replies.at(-1)?.err).toBe(ErrorCode.BAD_ARGUMENTS);
  expect(machine.lines.join('\n')).toContain(`${max} bytes`);
});

it('batched replies leave as soon as they exceed their limit', () => {
  const max = limit('batched replies of one connection');
  const machine = new MemoryMachine();
  const client = machine.join();
  client.ask(operations.create, { path: '/a', data: Buffer.alloc(max / 8), acl: OPEN_ACL, flags: 0 });
  machine.run();
  const write = vi.spyOn(client.stream, 'write');
  client.ask(operations.getData, { path: '/a', watch: false }, { times: 20 });
  machine.run();
  expect(write.mock.calls.map(([bytes]) => Math.floor(bytes.length / (max / 8)))).toEqual([8, 8, 4]);
});

it('one event takes its path times its watchers, before any of them is disconnected', () => {
  const [path, outboundBytesMax] = [`/${'p'.repeat(100_000)}`, 500_000];
  const machine = new MemoryMachine({ outboundBytesMax });
  const watchers = Array.from({ length: 20 }, () => machine.join());
  for (const watcher of watchers)
    watcher.ask(operations.addWatch, { path: '/', mode: AddWatchMode.PERSISTENT_RECURSIVE });
  const writer = machine.join();
  for (const { stream } of watchers) stream.setReading(false);
  writer.ask(operations.create, { path, data: null, acl: OPEN_ACL, flags: 0 });
  machine.run();
  for (const { stream } of watchers) expect(stream.queuedBytes / path.length).toBeCloseTo(1);
  expect(watchers.filter(({ isClosed }) => !isClosed).length * path.length).toBeLessThan(outboundBytesMax);
});

it('a watch counts as many bytes as stated', () => {
  expect(WATCHED_PATH_BYTES).toBe(stated(/A watch counts as (\d+) bytes/));
});

it('snapshotSizeFactor limits the log for a learner, up to a fixed maximum', () => {
  const { disk, completeAll } = steppedDisk();
  const logBytesMax = (line: string) => {
    const history = new StoredHistory({
      ...{ logDisk: disk, snapshotDisk: disk, gzip: undefined, clock: new FakeClock(), runLog },
      ...{ config: configWith(line), metrics: new ServerMetrics() },
      ...{ onSynced: vi.fn(), onSlowSync: vi.fn(), onFailure: vi.fn() },
    });
    history.open(vi.fn());
    completeAll();
    history.feed();
    return vi.mocked(HistoryFeed).mock.lastCall?.[0].logBytesMax();
  };
  const factor = limit('log for a learner, relative to the newest snapshot');
  expect(logBytesMax('')).toBe(Math.floor(disk.open('snapshot.0').size * factor));
  expect(logBytesMax('snapshotSizeFactor=0')).toBe(limit('log for a learner, in bytes'));
  expect(logBytesMax('snapshotSizeFactor=100000000')).toBe(limit('log for a learner, in bytes'));
});

it.each([
  ['', 3],
  ['electionPortBindRetry=7', 7],
  ['electionPortBindRetry=0', 100],
])(
  'with "%s", a server tries a busy election port %i times in 100 s, and its quorum port every second',
  (line, tries) => {
    const settings = configWith(MEMBER + line);
    const tried: number[] = [];
    let now = 0;
    const ports = new PeerPorts({
      self: settings.ensemble?.member(toServerId(1)) ?? expect.unreachable(),
      network: {
        listen: ({ port }, handler) => {
          tried.push(port);
          handler.onFailure(new Error('in use'));
          return { close: vi.fn() };
        },
        dial: vi.fn(),
      },
      ...{ settings, runLog, now: () => now, onDeadline: vi.fn(), onLearner: vi.fn(), onVoter: vi.fn() },
    });
    ports.open(vi.fn());
    for (; now < 100_000; now += 100) ports.wake(now);
    expect([3888, 2888].map((port) => tried.filter((each) => each === port).length)).toEqual([tries, 100]);
  },
);

it('the HTTP ports have the stated defaults', () => {
  const provider = 'org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider';
  expect(configWith(`metricsProvider.className=${provider}`)).toMatchObject({
    admin: { port: stated(/host:(\d+)\/commands/) },
    prometheus: { port: stated(/host:(\d+)\/metrics/) },
  });
});

it('a persistent watch counts once', () => {
  const table = new WatchTable<string>();
  table.addPersistent('/a', AddWatchMode.PERSISTENT, 'watcher');
  expect(table.counts.watches).toBe(1);
});
