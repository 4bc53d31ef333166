/**
 * A tree that is large enough for batches, under random writes, deletions, ACLs and faults of the connection. A stream and
 * a slow loop must keep the invariants of `TreeView`, and end with the server's tree.
 */
import { expect, it, vi } from 'vitest';
import {
  type CuratorFramework,
  hasCode,
  OPEN_ACL,
  Permission,
  parentOf,
  type TreeChange,
  type Znode,
} from 'zookeeper-client-ts';
import { watch } from 'zookeeper-client-ts/rx';
import { SeededRandom } from '../../../simulator/src/machine/random.ts';
import { type ClientWorld, QUIET_MS } from '../../support/client/client-world.fixture.ts';
import { connected } from '../../support/recipes/clients.fixture.ts';
import { FAULT_KINDS, type MessageFault } from '../../support/simulator/message-faults.ts';
import { type Marks, runSeeds, seeded } from '../../support/simulator/seeds.fixture.ts';

const file = 'test/simulation/client/tree-faults.test.ts';
const ROOT = '/t';
const UNREADABLE = OPEN_ACL.map(({ id }) => ({ id, perms: Permission.ALL & ~Permission.READ }));

/** What a subscriber makes of the changes, and which of them contradict the earlier ones. */
class Follower {
  readonly tree = new Map<string, Znode>();
  readonly problems: string[] = [];
  #hasSynced = false;

  readonly onChange = (change: TreeChange): void => {
    const check = (holds: boolean, what: string) =>
      holds || this.problems.push(`${change.kind} ${change.path} ${what}`);
    if (change.kind === 'synced') {
      check(change.gap === this.#hasSynced, 'has the wrong gap');
      this.#hasSynced = true;
      return;
    }
    const { kind, path, node, oldNode, gap } = change;
    check(oldNode === this.tree.get(path), 'from what it was not');
    check((kind === 'current') === (oldNode === undefined && !this.#hasSynced), 'has the wrong kind');
    if (kind === 'changed' && !gap) check(node.stat.version === oldNode.stat.version + 1, 'hides a write');
    if (node === undefined) {
      check(![...this.tree.keys()].some((other) => parentOf(other) === path), 'before its children');
      this.tree.delete(path);
    } else {
      check(path === ROOT || this.tree.has(parentOf(path)), 'before its parent');
      this.tree.set(path, node);
    }
  };

  get contents(): Record<string, string> {
    return Object.fromEntries([...this.tree].map(([path, node]) => [path, node.text()]));
  }
}

const pathsFrom = (run: ClientWorld, path: string): string[] => [
  path,
  ...run.childrenAt(path).flatMap((name) => pathsFrom(run, `${path}/${name}`)),
];

async function runSeed(seed: number): Promise<Marks> {
  const random = new SeededRandom(seed, 'writer');
  const below = (count: number) => Math.floor(random.next() * count);
  const faults: MessageFault[] = [];
  const run = await connected({ faults, seed });
  const { client, other, wire } = run;
  const marks = new Map<string, number>();
  const mark = (what: string) => marks.set(what, (marks.get(what) ?? 0) + 1);
  const hidden = new Set<string>();
  let serial = 0;
  const somePath = () => [ROOT, below(4), below(60), below(2)].slice(0, 2 + below(3)).join('/');
  const fill = (parent: string) => [parent, ...Array.from({ length: below(60) }, (_, at) => `${parent}/${at}`)];
  const create = (path: string) => other.create(path, { data: String(serial++) });
  const remove = (path: string) =>
    pathsFrom(run, path)
      .reverse()
      .map((each) => other.delete(each));
  /** Each sends its requests at once. */
  const writes: readonly (() => Promise<unknown>[])[] = [
    () => fill(`${ROOT}/${below(4)}`).map(create),
    () => [create(somePath()), create(somePath())],
    () => fill(`${ROOT}/${below(4)}`).map((path) => other.setData(path, String(serial++))),
    () => [other.setData(somePath(), String(serial++))],
    () =>
      fill(`${ROOT}/${below(4)}`)
        .slice(1, 3)
        .map((path) => other.setData(path, String(serial++).padEnd(600_000))),
    () => remove(somePath()),
    () => {
      const path = `${ROOT}/${below(4)}`;
      return [...remove(path), ...fill(path).map(create)];
    },
    () => {
      const path = somePath();
      hidden.add(path);
      return [other.setACL(path, below(2) === 0 ? UNREADABLE : OPEN_ACL)];
    },
  ];
  const perform = (write: () => Promise<unknown>[]) =>
    run.performElsewhere(async () => {
      for (const outcome of await Promise.allSettled(write()))
        if (outcome.status === 'rejected' && !hasCode(outcome.reason, 'NO_NODE', 'NODE_EXISTS', 'NOT_EMPTY'))
          throw outcome.reason;
    });

  await perform(() => [ROOT, ...[0, 1, 2].flatMap((folder) => fill(`${ROOT}/${folder}`))].map(create));
  client.on('error', (error) => void mark(hasCode(error, 'NO_AUTH') ? 'an unreadable znode' : `failure: ${error}`));
  const multiRead = vi.spyOn(client.zookeeper, 'multiRead');
  const followers = [new Follower(), new Follower()] as const;
  const stop = await run.perform(() => startFollowing(client, followers));
  const hasAcls = seed % 2 === 0;
  for (let step = 0; step < 60; step++) {
    if (below(15) === 0) {
      const kind = FAULT_KINDS[below(FAULT_KINDS.length)] ?? 'cut before';
      faults.push({ direction: 'reply', message: wire.messages.reply + 1 + below(30), kind });
    }
    if (below(100) === 0) {
      faults.push({ direction: 'reply', message: wire.messages.reply + 1, kind: 'cut before' });
      wire.refuses = true;
      await run.runFor(QUIET_MS);
      wire.refuses = false;
    }
    await perform(writes[below(writes.length - Number(!hasAcls))] ?? (() => []));
    await run.runFor(below(2) === 0 ? below(3) : below(300));
  }
  await perform(() => [...hidden].map((path) => other.setACL(path, OPEN_ACL)));
  // No event tells of an ACL, so only a lost connection brings the hidden znodes back.
  if (hasAcls) faults.push({ direction: 'request', message: wire.messages.request + 1, kind: 'cut before' });
  const tree = Object.fromEntries(pathsFrom(run, ROOT).map((path) => [path, run.textAt(path)]));
  await run.runFor(8 * QUIET_MS);

  for (const follower of followers) {
    expect(follower.problems).toEqual([]);
    expect(follower.contents).toEqual(tree);
  }
  expect([...marks.keys()].filter((what) => what.startsWith('failure'))).toEqual([]);
  for (const { type, value } of multiRead.mock.settledResults) {
    mark(type === 'rejected' ? 'a failed batch' : 'a batch');
    if (type === 'fulfilled' && value.length > 1 && value.some(({ error }) => hasCode(error, 'MARSHALLING_ERROR')))
      mark('a value beyond the limit');
  }
  for (const state of run.states) mark(state);
  await run.perform(() => stop().then(() => client.close()));
  expect([run.timers, run.violations]).toEqual([0, []]);
  return marks;
}

/** Returns a function that stops both. */
function startFollowing(client: CuratorFramework, [quick, slow]: readonly [Follower, Follower]): () => Promise<void> {
  const subscription = watch(client, ROOT).tree$.subscribe(quick.onChange);
  const controller = new AbortController();
  const looping = (async () => {
    for await (const change of client.watch(ROOT, { recursive: true, smallValues: true, signal: controller.signal })) {
      slow.onChange(change);
      await new Promise<void>((resolve) => client.clock.after(2, resolve));
    }
  })();
  return async () => {
    subscription.unsubscribe();
    controller.abort('enough');
    await expect(looping).rejects.toBe('enough');
  };
}

it("a large watched tree ends as the server's, through changes that follow from each other", seeded(), async () => {
  const covers = [
    'a batch',
    'a failed batch',
    'a value beyond the limit',
    'an unreadable znode',
    'RECONNECTED',
    'LOST',
  ];
  await runSeeds({ name: 'a large watched tree', file, covers, run: runSeed });
});
