import { expect, it } from 'vitest';
import { EventType, Permission, toSessionId, toZxid } from 'zookeeper-protocol-ts';
import { lastWishOf, type Notice, OFFERS_MAX } from 'zookeeper-protocol-ts/internal';
import { DataTree } from '../tree/data-tree.ts';
import { Broker } from './broker.ts';

const aclOf = (perms: number) => [{ perms, id: { scheme: 'world', id: 'anyone' } }];
const STRANGER = 99;

/** The askers ask for `/q`, which has the folders 0 to 3. Each has its own session. */
function withBroker({ bytesMax = 2 ** 26, perms = {} as Record<string, number> } = {}) {
  const tree = new DataTree();
  const [notices, full, leaving] = [[] as Notice[], [] as string[], new Set<string>()];
  const broker = new Broker({
    ...{ tree, bytesMax, isLeaving: (path) => leaving.has(path) },
    ...{ tell: (_, notice) => notices.push(notice), onFull: (path) => full.push(path) },
  });
  let [zxid, now] = [0n, 0];
  const create = (...paths: string[]) => {
    for (const path of paths) {
      const acl = aclOf(perms[path] ?? Permission.ALL);
      tree.create({ path, data: null, acl, owner: 0n, parentCversion: -1, zxid: toZxid(++zxid), time: 0 });
      broker.onChange({ type: EventType.NodeCreated, path }, toSessionId(0n));
    }
  };
  const remove = (path: string, by = STRANGER) => {
    tree.delete(path, toZxid(++zxid));
    broker.onChange({ type: EventType.NodeDeleted, path }, toSessionId(BigInt(by)));
  };
  const wisherOf = (asker: number) => ({
    home: asker,
    sessionId: toSessionId(BigInt(asker)),
    principal: { identities: [], isSuperuser: false },
  });
  const wish = (asker: number, upTo: number, spares = 0, path = '/q', useMs = 60_000) =>
    broker.onWish(wisherOf(asker), { asker, path, upTo, spares, useMs });
  /** What the askers are told after so long. */
  const told = (afterMs = 0) => {
    now += afterMs;
    do broker.turn(now);
    while (broker.wantsTurn);
    const wordsOf = ({ asker, status, offers, gone }: Notice) => [
      asker,
      ...offers,
      ...gone.map((n) => `-${n}`),
      status,
    ];
    return notices.splice(0).map((notice) => wordsOf(notice).join(' ').replace(' standing', ''));
  };
  create('/q', '/q/0', '/q/1', '/q/2', '/q/3');
  const close = (asker: number) => broker.onWish(wisherOf(asker), lastWishOf(asker));
  return { broker, notices, full, leaving, create, remove, wish, close, told };
}

it('waiting askers get the names in their order, in turn, and each name once', () => {
  const { create, wish, told } = withBroker();
  create('/q/0/b', '/q/1/a-1', '/q/2/a', '/q/0/b/deeper');
  wish(1, 2);
  wish(2, 2);
  expect(told()).toEqual(['1 2/a 0/b', '2 1/a-1']);
  create('/q/4', '/q/4/d', '/q/3/c');
  expect(told()).toEqual(['2 3/c']);
});

it('an asker that never takes delays a name by half a second, and no later one', () => {
  const { create, remove, wish, told } = withBroker();
  for (const asker of [1, 2, 3]) wish(asker, 100);
  create('/q/0/a');
  expect([told(), told(499), told(1), told(249), told(1)]).toEqual([['1 0/a'], [], ['2 0/a'], [], ['3 0/a']]);
  expect(told(60_000)).toEqual([]);
  remove('/q/0/a', 3);
  create('/q/0/b', '/q/0/c');
  expect(told()).toEqual(['1 -0 lapsed', '2 -0 lapsed', '3 0/b 0/c -0']);
});

it('an asker that needs less time gets less', () => {
  const { create, wish, told } = withBroker();
  wish(1, 1, 0, '/q', 90);
  wish(2, 1);
  create('/q/0/a');
  expect([told(), told(89), told(1)]).toEqual([['1 0/a'], [], ['2 0/a']]);
});

it('an asker that begins anew does not renew its time', () => {
  const { create, wish, close, told } = withBroker();
  create('/q/0/a');
  for (let count = 0; count < 10; count++) {
    wish(100 + count, 1);
    close(99 + count);
    expect(told()).toHaveLength(1);
  }
  wish(1, 1);
  expect(told(2)).toEqual(['1 0/a']);
});

it.each(['lowers its wish', 'ends', 'loses its server'])('an asker that %s hands its offer back at once', (how) => {
  const { broker, create, wish, close, told } = withBroker();
  wish(1, 1);
  wish(2, 1);
  create('/q/0/a');
  told();
  if (how === 'ends') close(1);
  else if (how === 'lowers its wish') wish(1, 0);
  else broker.keepHomes((home) => home !== 1);
  expect(told()).toEqual(['2 0/a']);
});

it('a name whose deletion waits for the disk goes to nobody else', () => {
  const { create, wish, told, leaving } = withBroker();
  wish(1, 1);
  wish(2, 1);
  create('/q/0/a');
  told();
  leaving.add('/q/0/a');
  expect(told(5_000)).toEqual([]);
});

it('an asker keeps its spares without asking, gets a more urgent name too, and yields them to one that waits', () => {
  const { create, remove, wish, told } = withBroker();
  create('/q/0/b', '/q/0/c', '/q/0/d');
  wish(1, 1, 1);
  expect(told()).toEqual(['1 0/b']);
  remove('/q/0/b', 1);
  expect(told()).toEqual(['1 0/c -0']);
  create('/q/1/a');
  expect(told()).toEqual(['1 1/a']);
  wish(2, 2);
  expect(told()).toEqual(['2 0/d 1/a']);
});

it.each([
  ['/q', Permission.READ],
  ['/q/1', Permission.READ],
  ['/q/1', Permission.DELETE],
])('an asker is refused, and learns no name, if %s lacks the permission %i', (path, lacking) => {
  const { broker, create, wish, told } = withBroker({ perms: { [path]: Permission.ALL & ~lacking } });
  create('/q/1/secret');
  wish(1, 1);
  expect([told(), broker.askerCount, broker.bytes]).toEqual([['1 refused'], 0, 0]);
});

it.each(['/missing', '/', '', 'q', '/q/', '/zookeeper'])('an asker for the path %j is refused', (path) => {
  const { wish, told } = withBroker();
  wish(1, 1, 0, path);
  expect(told()).toEqual(['1 refused']);
});

it('an asker gets a limited number of offers, in short notices', () => {
  const { create, wish, told } = withBroker();
  for (let count = 0; count < 2 * OFFERS_MAX; count++) create(`/q/0/${'n'.repeat(50)}${count}`);
  wish(1, 2 ** 50, 2 ** 31 - 1);
  const notices = told();
  expect(notices.flatMap((notice) => notice.split(' ').slice(1))).toHaveLength(OFFERS_MAX);
  expect(Math.max(...notices.map(({ length }) => length))).toBeLessThan(2_000);
});

it('at the limit of memory, the askers of the largest znode are refused', () => {
  const { broker, create, wish, told, full } = withBroker({ bytesMax: 20_000 });
  create('/small', '/small/0');
  wish(1, 0);
  wish(2, 1, 0, '/small');
  told();
  create(`/q/0/${'n'.repeat(10_000)}`, '/small/0/a');
  expect([told(), full, broker.askerCount]).toEqual([['1 refused', '2 0/a'], ['/q'], 1]);
});

it('a backlog goes out in order from little memory, while names come and go in the middle of the walks', () => {
  const { broker, notices, create, remove, wish, close } = withBroker();
  let [seed, count, bytesMax] = [1, 0, 0];
  const draw = (below: number) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % below;
  };
  /** By name. Long names make a walk take many slices. */
  const paths = new Map<string, string>();
  const addOne = () => {
    const name = `${100_000 + draw(900_000)}-${count++}`.padEnd(400, 'x');
    paths.set(name, `/q/${draw(4)}/${name}`);
    create(paths.get(name) as string);
  };
  const removeOne = (name: string, by?: number) => {
    remove(paths.get(name) as string, by);
    paths.delete(name);
  };
  while (count < 12_000) addOne();
  for (let [taken, turn] = [0, 0]; paths.size > 0; turn++) {
    wish(1, taken + 200);
    broker.turn(0);
    bytesMax = Math.max(bytesMax, broker.bytes);
    const offered = notices.splice(0).flatMap(({ offers }) => offers.map((offer) => offer.slice(2)));
    if (offered.length > 0) expect(offered).toEqual([...paths.keys()].sort().slice(0, offered.length));
    else expect(broker.wantsTurn).toBe(true);
    for (const name of offered) removeOne(name, 1);
    taken += offered.length;
    if (turn >= 30) continue;
    // One in eight, so that it also strikes where the walk stands.
    for (const name of [...paths.keys()].filter(() => draw(8) === 0)) {
      removeOne(name);
      addOne();
    }
  }
  close(1);
  expect([bytesMax < 2_500 * 850, broker.bytes]).toEqual([true, 0]);
});
