/** Two instances of `shards`: `a` runs on the client that faults strike, and `b` on the other. */
import { describe, expect, it, onTestFinished } from 'vitest';
import { CREATOR_ALL_ACL, OPEN_ACL, READ_ACL } from 'zookeeper-client-ts';
import { workloadOf } from 'zookeeper-client-ts/internal';
import { type Ownership, type ShardsMessage, type ShardsOptions, shards } from 'zookeeper-recipes-ts';
import { ownedKeys$ } from 'zookeeper-recipes-ts/rx';
import { type ConnectedOptions, connected } from '../../support/recipes/clients.fixture.ts';
import { messagesOf } from '../../support/recipes/queue.fixture.ts';
import { keysOf, ShardOwners, untilSignal } from '../../support/recipes/shard-owners.fixture.ts';

const PATH = '/tenants';
const KEYS = keysOf(12);
const EVEN = { even: true };
const SLOW = { settleMs: 8000 };
const SETTLED_MS = 800;

type Work = (key: string, ownership: Ownership) => unknown;

async function stage(options: ConnectedOptions = {}) {
  const warnings: string[] = [];
  const logger = { debug() {}, info() {}, warn: (line: string) => void warnings.push(line), error() {} };
  const run = await connected({ logger, ...options });
  const owners = new ShardOwners();
  const errors: unknown[] = [];
  for (const client of [run.client, run.other]) client.on('error', (error) => errors.push(error));
  onTestFinished(() => expect(owners.violations).toEqual([]));
  const start = (id: string, more: Partial<ShardsOptions> = {}, work?: Work) => {
    const make = () =>
      shards(id === 'a' ? run.client : run.other, PATH, { keys: KEYS, id, ...more }, owners.workOf(id, work));
    return id === 'a' ? run.perform(make) : run.performElsewhere(make);
  };
  const settle = () => run.runFor(SETTLED_MS);
  const join: typeof start = async (...given) => {
    const handle = await start(...given);
    await settle();
    return handle;
  };
  const sleep = (ms: number) => new Promise<void>((resolve) => run.client.clock.after(ms, resolve));
  const locks = () => run.childrenAt(`${PATH}/keys`).flatMap((key) => run.childrenAt(`${PATH}/keys/${key}`));
  return { run, owners, errors, warnings, start, join, settle, sleep, locks };
}

describe('the keys', () => {
  it.each(['LATEST', 'ZOOKEEPER_3_5'] as const)(
    'move only to an instance that joins, and back, on %s',
    async (version) => {
      const { run, owners, errors, join, settle } = await stage({ zookeeperCompatibility: version });
      const a = await join('a');
      expect([...a.ownedKeys].sort()).toEqual(KEYS.toSorted());
      const b = await join('b');
      const moved = owners.keysOf('b').length;
      expect(moved).toBeGreaterThanOrEqual(5);
      expect([owners.running.size, owners.starts]).toEqual([12, 12 + moved]);
      for (const key of KEYS) expect([a.ownerOf(key), b.ownerOf(key)]).toEqual(Array(2).fill(owners.running.get(key)));
      await run.performElsewhere(() => b.close());
      expect([b.state, b.ownerOf('tenant-1'), a.ownerOf('unknown')]).toEqual(['CLOSED', undefined, undefined]);
      await run.runFor(100);
      expect(a.ownedKeys.size).toBe(12);
      await settle();
      expect([owners.starts, errors]).toEqual([12 + 2 * moved, []]);
    },
  );

  it('start once each if the instances start within the settling time', async () => {
    const { run, owners, start } = await stage();
    for (const id of ['a', 'b', 'c']) await start(id, { settleMs: 5000 }).then(() => run.runFor(1500));
    expect(owners.starts).toBe(0);
    await run.runFor(700);
    expect([owners.running.size, owners.starts]).toEqual([12, 12]);
  });

  it('keep an owner while instances with different settling times plan', async () => {
    const { owners, join } = await stage();
    await join('a', { settleMs: 100 });
    const b = await join('b', { settleMs: 60_000 });
    expect([owners.running.size, b.ownedKeys.size > 0]).toEqual([12, true]);
  });

  it('are served where ownerOf points, however close a join comes to a leave', { tags: ['long'] }, async () => {
    for (let ms = 0; ms < 24; ms++) {
      const { run, owners, start, join } = await stage();
      const [staying, leaving] = [await start('b', { settleMs: 60_000 }), await join('c')];
      const joining = await start('a', { settleMs: 60_000 });
      await run.runFor(ms);
      await run.performElsewhere(() => leaving.close());
      await run.runFor(200);
      for (const key of KEYS)
        expect([staying.ownerOf(key), joining.ownerOf(key)]).toEqual(Array(2).fill(owners.running.get(key) ?? 'one'));
    }
  });

  it('pass on one by one, each when its work has returned', async () => {
    const { run, owners, join, sleep } = await stage();
    const a = await join('a', {}, (key, held) => untilSignal(held).then(() => sleep(key === 'tenant-0' ? 5000 : 0)));
    const { closing } = await run.perform(() => ({ closing: a.close() }));
    await join('b');
    expect([owners.keysOf('a'), owners.keysOf('b').length, a.state]).toEqual([['tenant-0'], 11, 'STARTED']);
    await run.perform(() => closing);
    await run.runFor(100);
    expect(owners.keysOf('b').length).toBe(12);
  });

  it('each get an owner that knows them, although the instances disagree', async () => {
    const { owners, join } = await stage();
    const router = await join('router', { keys: [] });
    await join('a', { keys: [...KEYS, ...keysOf(9, 'old')] });
    await join('b', { keys: new Set([...KEYS, 'new']) });
    expect(owners.running.size).toBe(22);
    expect(owners.keysOf('a')).toEqual(expect.arrayContaining(keysOf(9, 'old')));
    expect([owners.running.get('new'), router.ownerOf('new'), router.ownerOf('old-1')]).toEqual(['b', 'b', 'a']);
  });

  it('stop at once when they are removed, and start after the settling time when they are added', async () => {
    const { run, owners, join, settle } = await stage();
    const a = await join('a', { keys: ['x', 'y'] });
    await run.perform(() => a.setKeys(['y', 'z']));
    await run.runFor(10);
    expect(owners.keysOf('a')).toEqual(['y']);
    await settle();
    expect([owners.keysOf('a'), owners.starts]).toEqual([['y', 'z'], 3]);
  });

  it.each([
    ['start nowhere else if all instances remove them', true],
    ['move after the settling time if only their owner removes them', false],
  ])('%s, seconds apart', async (_, allRemove) => {
    const { run, owners, start } = await stage();
    const [a, b, c] = [await start('a', SLOW), await start('b', SLOW), await start('c', SLOW)];
    await run.runFor(9000);
    const finished = owners.keysOf('a');
    const rest = KEYS.filter((key) => !finished.includes(key));
    const restarted = () => finished.filter((key) => owners.running.has(key));
    await run.perform(() => a.setKeys(rest));
    for (const other of [b, c]) {
      await run.runFor(3500);
      expect(restarted()).toEqual([]);
      if (allRemove) await run.performElsewhere(() => other.setKeys(rest));
    }
    await run.runFor(1500);
    expect([finished.length > 0, restarted()]).toEqual([true, allRemove ? [] : finished]);
  });

  it('start again only after their work has returned, if they come back while it stops', async () => {
    const { run, owners, join, sleep } = await stage();
    const a = await join('a', { keys: ['x'] }, (_key, held) => untilSignal(held).then(() => sleep(2000)));
    await run.perform(() => [a.setKeys([]), a.setKeys(['x'])]);
    await run.runFor(1900);
    expect(owners.starts).toBe(1);
    await run.runFor(200);
    expect([owners.starts, [...a.ownedKeys]]).toEqual([2, ['x']]);
  });

  it('get owners while they never stop changing, and leave no znodes', { tags: ['long'] }, async () => {
    const { run, owners, start, locks } = await stage();
    const handles = [await start('a'), await start('b')];
    for (let round = 0; round < 60; round++) {
      await run.perform(() =>
        handles.map((each) => each.setKeys([...KEYS, ...keysOf(round + 30, 'new').slice(round)])),
      );
      await run.runFor(30);
    }
    expect(KEYS.filter((key) => !owners.running.has(key))).toEqual([]);
    await run.perform(() => Promise.all(handles.map((each) => each.close())));
    expect([locks(), run.childrenAt(`${PATH}/members`), run.childrenAt(`${PATH}/claims`)]).toEqual([[], [], []]);
    await run.runUntil(() => run.childrenAt(`${PATH}/keys`).length === 0, 100_000);
    expect(run.childrenAt(`${PATH}/keys`)).toEqual([]);
  });

  it('may be any text', async () => {
    const { owners, errors, join } = await stage();
    const keys = ['', '.', '..', 'a/b', '%', '\0', '😀', '\ud800', '-1', '__proto__', 'x'.repeat(4096)];
    await join('a', { keys, id: 'http://a/\n' });
    expect([owners.keysOf('a'), errors]).toEqual([keys.toSorted(), []]);
  });

  it('move although they are long', async () => {
    const { owners, join } = await stage();
    for (const id of 'ab') await join(id, { keys: keysOf(4, 'x'.repeat(4000)), ...EVEN });
    expect([owners.keysOf('a').length, owners.keysOf('b').length]).toEqual([2, 2]);
  });

  it('share transactions when they move to an instance that joins', async () => {
    const { run, owners, join } = await stage();
    await join('a', { keys: keysOf(100), ...EVEN });
    const { lastZxid } = run.server.database;
    await join('b', { keys: keysOf(100), ...EVEN });
    expect(owners.keysOf('b').length).toBe(50);
    expect(run.server.database.lastZxid - lastZxid).toBeLessThan(25);
  });

  it('start in slices, so that many of them all get owners', { tags: ['long'] }, async () => {
    const { run, owners, join } = await stage();
    const a = await join('a', { keys: keysOf(250) });
    expect(owners.running.size).toBe(250);
    await run.perform(() => a.close());
    expect(owners.running.size).toBe(0);
  });
});

describe('an instance that falls silent', () => {
  it('right after its start gets no key, and no requests', async () => {
    const { run, owners, start, join } = await stage();
    const router = await join('router', { keys: [] });
    await join('b');
    await start('a');
    await run.runFor(100);
    run.world.network.block('c1', 's1');
    await run.runFor(3000);
    expect(run.childrenAt(`${PATH}/members`)).toHaveLength(3);
    expect([owners.keysOf('b').length, owners.starts]).toEqual([12, 12]);
    expect(KEYS.map((key) => router.ownerOf(key))).toEqual(Array(12).fill('b'));
  });

  it('leaves new keys to the next best instance, and gets them when it is back', async () => {
    const { run, owners, join } = await stage();
    const others = [await join('b', { keys: [] }), await join('c', { keys: [] })];
    const a = await join('a', { keys: [] });
    await run.perform(() => a.setKeys(KEYS));
    await run.runFor(100);
    run.world.network.block('c1', 's1');
    await run.performElsewhere(() => others.map((each) => each.setKeys(KEYS)));
    await run.runFor(1700);
    expect([owners.running.size, owners.starts, owners.keysOf('a')]).toEqual([12, 12, []]);
    run.world.network.heal();
    await run.runFor(15_000);
    expect([owners.running.size, a.ownedKeys.size > 0, owners.starts]).toEqual([12, true, 12 + a.ownedKeys.size]);
  });

  it('with keys lets no newcomer take those of others, until its session ends', async () => {
    const { run, owners, join } = await stage();
    await join('a');
    await join('b');
    const before = owners.keysOf('b');
    run.world.network.block('c1', 's1');
    const c = await join('c', { keys: [...KEYS, 'only c'] });
    await run.runFor(1500);
    expect([owners.keysOf('b'), owners.keysOf('c')]).toEqual([before, ['only c']]);
    await run.runFor(20_000);
    expect([owners.running.size, owners.keysOf('a'), c.ownedKeys.size >= 5]).toEqual([13, [], true]);
  });
});

it('an instance whose locks are refused leaves its keys to the others', async () => {
  const { run, owners, errors, start } = await stage();
  await run.performElsewhere(async () => {
    await run.other.zookeeper.addAuth('digest', 'b:secret');
    await run.other.ensurePath(`${PATH}/keys`);
    for (const key of KEYS) await run.other.create(`${PATH}/keys/${key}`, { acl: CREATOR_ALL_ACL });
  });
  await start('a');
  await start('b');
  await run.runFor(2000);
  expect(owners.keysOf('b').length).toBe(12);
  await run.runFor(60_000);
  expect([owners.starts, errors[0]]).toMatchObject([12, { code: 'NO_AUTH' }]);
});

it('the shares are even once all instances ask for that, and the log names one that does not', async () => {
  const { run, owners, warnings, join, settle } = await stage();
  const plain = await join('plain');
  for (const id of 'abcdef') await join(id, EVEN);
  expect([owners.running.size, warnings]).toEqual([12, [expect.stringContaining('even: true, and "plain" has not')]]);
  await run.performElsewhere(() => plain.close());
  await settle();
  expect([...'abcdef'].map((id) => owners.keysOf(id).length)).toEqual(Array(6).fill(2));
});

describe('an idle instance', () => {
  it('sends as much as a client without recipes, and has no timer once it is closed', async () => {
    const { run, join } = await stage();
    const sentInAMinute = async () => {
      const before = run.wire.messages.request;
      await run.runFor(60_000);
      return run.wire.messages.request - before;
    };
    const [pings, timers] = [await sentInAMinute(), run.timers];
    const a = await join('a');
    await join('b');
    const { lastZxid } = run.server.database;
    expect(await sentInAMinute()).toBeLessThanOrEqual(pings + 1);
    expect(run.server.database.lastZxid).toBe(lastZxid);
    await run.perform(() => a.close());
    expect(run.timers).toBe(timers);
  });
});

describe('work', () => {
  const bug = new Error('the bug');
  const fail = () => {
    throw bug;
  };

  it.each([
    ['throws', fail],
    ['returns by itself', () => undefined],
  ])('that %s starts again after growing pauses, and the other keys go on', async (_, end) => {
    const { run, owners, start } = await stage();
    const times: number[] = [];
    await start('a', {}, (key, held) =>
      key === 'tenant-3' ? times.push(run.world.nowMs) && end() : untilSignal(held),
    );
    await run.runFor(115_000);
    const pauses = times.slice(1).map((time, index) => Math.floor((time - (times[index] ?? 0)) / 100) * 100);
    expect(pauses).toEqual([100, 200, 400, 800, 1600, 3200, 6400, 12_800, 25_600, 30_000, 30_000]);
    expect(owners.starts).toBe(11 + times.length);
  });

  it('that keeps failing stays with its instance', async () => {
    const { run, owners, join } = await stage();
    await join('a', {}, fail);
    await join('b');
    const before = owners.keysOf('b');
    await run.runFor(60_000);
    expect([owners.keysOf('b'), before.length < 12]).toEqual([before, true]);
  });

  it('that has run for a minute gets the first pause again', async () => {
    const { run, owners, start, sleep } = await stage();
    await start('a', { keys: ['x'], settleMs: 0 }, () => (owners.starts === 6 ? sleep(60_000).then(fail) : fail()));
    await run.runFor(3100 + 60_000 + 280);
    expect(owners.starts).toBeGreaterThanOrEqual(7);
  });

  it('reports its error with its key, but not the reason of its signal', async () => {
    const { run, owners, errors, start, settle } = await stage();
    const a = await start('a', { keys: ['x'] }, (_key, held) =>
      owners.starts === 1 ? fail() : untilSignal(held).then(() => held.signal.throwIfAborted()),
    );
    const heard: unknown[] = [];
    a.on('error', (error, key) => heard.push([error, key]));
    await settle();
    await run.perform(() => a.close());
    expect([owners.starts, heard, errors]).toEqual([2, [[bug, 'x']], []]);
  });

  it('may close its own instance', async () => {
    const { start, settle, locks } = await stage();
    const a = await start('a', {}, (): unknown => a.close());
    await settle();
    expect([a.state, locks()]).toEqual(['CLOSED', []]);
  });

  it('stops in an outage, with one warning for all keys, and starts again with new tokens', async () => {
    const { run, owners, warnings, join } = await stage();
    await join('a');
    run.wire.breakAll();
    await run.runFor(3000);
    expect([owners.running.size, owners.starts]).toEqual([12, 24]);
    expect(warnings.filter((line) => line.includes('shards'))).toEqual([
      expect.stringMatching(/^shards \/tenants: the work for the keys .* and 9 more was lost: the connection/),
    ]);
  });

  it('passes on when its session ends, and comes back with the next one', async () => {
    const { run, owners, join } = await stage();
    await join('a');
    await join('b');
    const before = owners.keysOf('a');
    run.world.network.block('c1', 's1');
    await run.runFor(6000);
    expect(owners.keysOf('b').length).toBe(12);
    run.world.network.heal();
    await run.runFor(10_000);
    expect([owners.keysOf('a'), owners.running.size]).toEqual([before, 12]);
  });
});

describe('a drain', () => {
  it.each([{}, { timeoutMs: 8000 }])('hands all keys over at once, with %o', async (options) => {
    const { run, owners, join, sleep } = await stage();
    const a = await join('a', {}, (_key, held) => untilSignal(held).then(() => sleep(300)));
    await join('b');
    await run.runFor(300);
    const began = run.world.nowMs;
    await run.perform(() => run.client.drain(options));
    expect([run.world.nowMs - began < 400, a.state]).toEqual([true, 'CLOSED']);
    await run.runFor(100);
    expect(owners.keysOf('b').length).toBe(12);
  });

  it("takes no new keys while other resources close, and keeps its own until the client's turn", async () => {
    const { run, owners, join, settle } = await stage();
    const a = await join('a');
    const b = await join('b');
    const before = owners.keysOf('a');
    await run.perform(() => [workloadOf(run.client).stopTaking(undefined), a.setKeys([...KEYS, 'new'])]);
    await run.performElsewhere(() => b.close());
    const c = await join('c');
    expect([owners.keysOf('a'), owners.running.size]).toEqual([before, 12]);
    for (const key of KEYS) expect([a.ownerOf(key), c.ownerOf(key)]).toEqual(Array(2).fill(owners.running.get(key)));
    await run.perform(() => run.client.drain());
    await settle();
    expect(owners.keysOf('c').length).toBe(12);
  });

  it("lets an instance without keys route until the client's turn, or until it is closed", async () => {
    const { run, join, settle } = await stage();
    await join('b');
    const [router, closing] = [await join('a', { keys: [] }), await join('a', { keys: [] })];
    await run.perform(() => workloadOf(run.client).stopTaking(undefined));
    await run.perform(() => closing.close());
    await settle();
    expect([router.ownerOf('tenant-1'), router.state, closing.state]).toEqual(['b', 'STARTED', 'CLOSED']);
    await run.perform(() => run.client.drain());
    expect(router.state).toBe('CLOSED');
  });

  it('leaves no key waiting for it beside instances that store no lock reports', async () => {
    const { run, owners, join, settle } = await stage();
    await run.perform(async () => {
      await run.client.ensurePath(PATH);
      await run.client.create(`${PATH}/claims`, { acl: READ_ACL });
    });
    const [, b, c] = [await join('a', EVEN), await join('b', EVEN), await join('c', EVEN)];
    await run.perform(() => workloadOf(run.client).stopTaking(undefined));
    await settle();
    expect(owners.keysOf('a').length).toBe(4);
    await run.performElsewhere(() => b.close());
    await settle();
    expect(KEYS.map((key) => owners.running.get(key))).toEqual(KEYS.map((key) => c.ownerOf(key)));
  });

  it('lets no instance join afterwards', async () => {
    const { run, owners, join } = await stage();
    await run.perform(() => run.client.drain());
    expect([(await join('a')).state, owners.starts]).toEqual(['CLOSED', 0]);
  });
});

describe('the znodes', () => {
  it('are those of layout 1', async () => {
    const { run, join } = await stage();
    await join('a', { keys: ['a', 'b/c'], id: 'host:1/a' });
    const session = run.client.sessionId.toString(16);
    const [lock] = run.childrenAt(`${PATH}/keys/b%2Fc`);
    expect([run.textAt(PATH), run.childrenAt(PATH)]).toEqual(['{"shards":1}', ['claims', 'keys', 'members']]);
    expect(run.childrenAt(`${PATH}/claims`)).toEqual([
      expect.stringMatching(new RegExp(`^[0-9a-f-]{36}_${session}_2-[0-9a-f]{12}_[0-9a-f]{1,12}-asking$`)),
    ]);
    expect(run.childrenAt(`${PATH}/members`)).toEqual([
      expect.stringMatching(new RegExp(`^[0-9a-f-]{36}_${session}_2-[0-9a-f]{12}_host:1%2Fa$`)),
    ]);
    expect(run.childrenAt(`${PATH}/keys`)).toEqual(['a', 'b%2Fc']);
    expect(lock).toMatch(/^_c_[0-9a-f-]{36}-__WRIT__\d{10}$/);
    expect(run.textAt(`${PATH}/keys/b%2Fc/${lock}`)).toBe('host:1/a');
  });

  it.each([
    ['{"shards":2}', 'the shards at /tenants have layout 2, and this version reads only 1: upgrade curator-ts'],
    ['{"jobQueue":1}', '/tenants holds something that is no shards: give them a path of their own'],
  ])('are refused once and left alone if the path holds %s', async (data, message) => {
    const { run, owners, errors, join } = await stage();
    await run.perform(() => run.client.create(PATH, { data }));
    await join('a');
    await run.runFor(20_000);
    expect(errors).toMatchObject([{ code: 'RECIPE_STATE', message }]);
    expect([owners.starts, run.textAt(PATH), run.childrenAt(PATH)]).toEqual([0, data, []]);
  });

  it('are given up when a later version takes the path, and made again when the path is deleted', async () => {
    const { run, owners, errors, join, settle, locks } = await stage();
    await join('a');
    await run.performElsewhere(() => run.other.setData(PATH, '{"shards":2}'));
    await settle();
    expect([owners.running.size, locks(), run.childrenAt(`${PATH}/members`), errors.length]).toEqual([0, [], [], 1]);
    await run.performElsewhere(() => run.other.delete(PATH, { children: true }));
    await settle();
    expect([owners.running.size, run.textAt(PATH)]).toEqual([12, '{"shards":1}']);
  });

  it("are made again if somebody deletes a member's", async () => {
    const { run, owners, join, settle } = await stage();
    await join('a');
    const [name] = run.childrenAt(`${PATH}/members`);
    await run.performElsewhere(() => run.other.delete(`${PATH}/members/${name}`));
    await settle();
    expect([owners.running.size, run.childrenAt(`${PATH}/members`)]).toEqual([12, [name]]);
    expect(owners.starts).toBe(12);
  });

  it.each([PATH, `${PATH}/claims`])(
    'do without lock reports, with one warning, if %s allows no child',
    async (path) => {
      const { run, owners, errors, warnings, join, settle } = await stage();
      await run.perform(async () => {
        for (const each of [`${PATH}/members`, `${PATH}/keys`, path]) await run.client.ensurePath(each);
        await run.client.setACL(
          path,
          READ_ACL.map((each) => ({ ...each, perms: each.perms | 2 })),
        );
      });
      const a = await join('a');
      const b = await join('b');
      expect([owners.running.size, b.ownedKeys.size >= 5]).toEqual([12, true]);
      await run.perform(() => a.close());
      await settle();
      expect([b.ownedKeys.size, errors, warnings]).toEqual([12, [], [expect.stringContaining('/tenants/claims')]]);
    },
  );

  it.each(['members', 'keys'])('are tried again while the server refuses those in %s', async (folder) => {
    const { run, owners, errors, join } = await stage();
    const path = `${PATH}/${folder}`;
    const readAndAdminister = READ_ACL.map((each) => ({ ...each, perms: each.perms | 16 }));
    await run.perform(() =>
      run.client.create(path, { parents: true, data: '' }).then(() => run.client.setData(PATH, '')),
    );
    await run.perform(() => run.client.setACL(path, readAndAdminister));
    await join('a', { keys: ['x'] });
    await run.runFor(10_000);
    expect(errors[0]).toMatchObject({ code: 'NO_AUTH' });
    expect(errors.length).toBeLessThan(10);
    await run.perform(() => run.client.setACL(path, OPEN_ACL));
    await run.runFor(15_000);
    expect(owners.keysOf('a')).toEqual(['x']);
  });
});

describe('observers', () => {
  it('get the owned keys as a stream, which completes when the client is closed', async () => {
    const { run, start, settle } = await stage();
    const a = await start('a', { keys: ['x'] });
    const seen: unknown[] = [];
    const observe = () =>
      ownedKeys$(a).subscribe({
        next: (keys) => seen.push([...keys]),
        complete: () => seen.push('complete'),
        error: ({ code }) => seen.push(code),
      });
    observe();
    await settle();
    await run.perform(() => run.client.close());
    await settle();
    observe();
    expect(seen).toEqual([[], ['x'], [], 'complete', 'RECIPE_STATE']);
  });

  it('get the counts, and the end of each run', async () => {
    const { run, owners, join } = await stage();
    const messages = messagesOf<ShardsMessage>('zookeeper:shards');
    const a = await join('a', { keys: ['x'] }, (_key, held) => (owners.starts === 1 ? undefined : untilSignal(held)));
    expect(messages.at(-1)).toMatchObject({ recipe: 'shards', path: PATH, assigned: 1, owned: 1 });
    await run.perform(() => a.close());
    const ends = messages.filter(({ event }) => event !== 'changed').map(({ event, key }) => `${event} ${key}`);
    expect(ends).toEqual(['returned x', 'stopped x', 'closed undefined']);
  });
});

describe('bad input', () => {
  it('is refused at once, with the remedy', async () => {
    const { run, owners, join, settle } = await stage();
    const start =
      (options: object, work: unknown = untilSignal) =>
      () =>
        shards(run.client, PATH, options as ShardsOptions, work as Work);
    expect(start({})).toThrow('an array or another iterable of texts is needed');
    expect(start({ keys: 'abc' })).toThrow('an array or another iterable of texts is needed');
    expect(start({ keys: [17] })).toThrow('convert it with String()');
    expect(start({ keys: ['x'.repeat(4097)] })).toThrow('shorten it to 4096');
    expect(start({ keys: keysOf(100_001) })).toThrow('more than 100000');
    expect(start({ keys: [], id: 'x'.repeat(257) })).toThrow('shorten it to 256');
    expect(start({ keys: [], settleMs: -1 })).toThrow('settleMs');
    expect(start({ keys: [] }, null)).toThrow('a function is needed');
    expect(() => ownedKeys$({} as never)).toThrow('the result of shards() is needed');
    const a = await join('a');
    expect(() => a.setKeys(['x', null as never])).toThrow('a key is a text');
    expect(() => a.ownerOf(17 as never)).toThrow('a key is a text');
    await settle();
    expect(owners.running.size).toBe(12);
  });
});
