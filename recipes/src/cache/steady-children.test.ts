import { describe, expect, it } from 'vitest';
import { EventSource, NO_SESSION, toSessionId } from 'zookeeper-client-ts/internal';
import { FakeServers, settle } from '../fake-client.fixture.ts';
import type { ChildData } from './curator-cache.ts';
import type { PathChildrenCache, PathChildrenCacheEvents } from './path-children-cache.ts';
import { SteadyChildren } from './steady-children.ts';

/** One child, which is deleted `laterMs` after an outage. `sizes` has the number of children at each change. */
async function deletedAfter({ outageMs = 5_000, laterMs = 0, ephemeralOwner = toSessionId(9n) }) {
  const client = new FakeServers().newClient().start();
  const child = { path: '/p/a', stat: { ephemeralOwner } } as ChildData;
  const events = new EventSource<PathChildrenCacheEvents<Uint8Array>>();
  let children = [child];
  const cache = { path: '/p', on: events.on.bind(events), getCurrentData: () => children };
  const sizes: number[] = [];
  const steady = new SteadyChildren(client.framework, cache as unknown as PathChildrenCache, () =>
    sizes.push(steady.all.length),
  );
  const pass = async (ms: number) => {
    await settle();
    await client.clock.advance(ms);
    await settle();
  };
  steady.follow(new AbortController().signal);
  client.enter('SUSPENDED');
  await pass(outageMs);
  client.reconnect();
  await pass(laterMs);
  children = [];
  events.emit('childRemoved', child);
  const recreate = () => {
    children = [child];
    events.emit('childAdded', child);
  };
  return { steady, sizes, pass, recreate };
}

describe('after an outage', () => {
  it('a child that returns in time is never missing', async () => {
    const { steady, sizes, pass, recreate } = await deletedAfter({ laterMs: 30_000 });
    await pass(1_900);
    expect(steady.all).toHaveLength(1);
    recreate();
    await pass(10_000);
    expect(sizes).toEqual([1]);
  });

  it('a child that stays away goes after two seconds', async () => {
    const { sizes, pass } = await deletedAfter({});
    await pass(1_999);
    expect(sizes).toEqual([]);
    await pass(1);
    expect(sizes).toEqual([0]);
  });

  it.each([
    ['the outage was short', { outageMs: 900 }],
    ['a minute has passed', { laterMs: 60_000 }],
    ['it is persistent', { ephemeralOwner: NO_SESSION }],
  ])('a child goes at once if %s', async (_, situation) => {
    expect((await deletedAfter(situation)).sizes).toEqual([0]);
  });
});
