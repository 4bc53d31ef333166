/** Programs of a release and of today share locks and shards, as they do during an upgrade and its rollback. */
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import type { Lock, ShardsHandle, shards } from 'zookeeper-recipes-ts';
import type { LockVersion } from './name-race.fixture.ts';
import { keysOf, ShardOwners } from './shard-owners.fixture.ts';

export interface Version extends LockVersion {
  readonly shards: typeof shards;
}

type Age = 'released' | 'current';
export type Versions = Readonly<Record<Age, Version>>;

/** It outlasts a stall of the machine. */
const SESSION = { sessionTimeoutMs: 40_000 };
const GRANTS_EACH = 12;

export const DEPLOYMENTS = [
  { from: 'released', to: 'current', even: false },
  { from: 'current', to: 'released', even: false },
  { from: 'released', to: 'current', even: true },
  { from: 'current', to: 'released', even: true },
] as const;

/**
 * Replaces two instances one by one, and lets one of the first version come back. Only today's get `even`. No key ever has
 * two owners. After each step, every key is served where all instances point, and each instance has a share.
 */
export async function deployShards(
  connectString: string,
  versions: Versions,
  { from, to, even }: (typeof DEPLOYMENTS)[number],
): Promise<void> {
  const shared = keysOf(100);
  const owners = new ShardOwners();
  const errors: unknown[] = [];
  const live = new Set<ShardsHandle>();

  function problems(): string[] {
    const ids = [...live].map(({ id }) => id);
    const keys = [...shared, ...ids.map((id) => `only ${id}`)];
    const idle = ids.filter((id) => !shared.some((key) => owners.running.get(key) === id));
    const unserved = keys.filter((key) => !ids.some((id) => id === owners.running.get(key)));
    const misled = [...live].filter((each) => keys.some((key) => each.ownerOf(key) !== owners.running.get(key)));
    return [
      ...idle.map((id) => `${id} has no share`),
      ...unserved.map((key) => `${key} is unserved`),
      ...misled.map(({ id }) => `${id} routes wrongly`),
    ];
  }
  const settle = (message: string) => expect.poll(problems, { message }).toEqual([]);

  async function start(age: Age, number: number) {
    const id = `${age} ${number}`;
    const client = await versions[age].connect(connectString, SESSION);
    client.on('error', (error) => errors.push(error));
    const options = { keys: [...shared, `only ${id}`], id, settleMs: 50, ...(even && age === 'current' && { even }) };
    const handle = versions[age].shards(client, '/tenants', options, owners.workOf(id));
    live.add(handle);
    const leave = async (how: 'close' | 'drain') => {
      live.delete(handle);
      await (how === 'close' ? handle.close() : client.drain());
      await settle(`after the ${how} of ${id}`);
    };
    return { leave, [Symbol.asyncDispose]: () => client.close() };
  }

  await using first = await start(from, 1);
  await using second = await start(from, 2);
  await settle('at the start');
  await using third = await start(to, 3);
  await settle('after the other version has joined');
  await first.leave('drain');
  await using fourth = await start(to, 4);
  await settle('after its second instance has joined');
  await second.leave('close');
  await using _again = await start(from, 1);
  await settle('after the first version has come back');
  await third.leave('drain');
  await fourth.leave('close');
  expect([owners.violations, errors]).toEqual([[], []]);
}

/** `ifAvailable` refuses what the other version holds, alone or in a list, and gets it as soon as it is free. */
export async function tryHeldNames(connectString: string, holder: LockVersion, asker: LockVersion): Promise<void> {
  await using holding = await holder.connect(connectString, SESSION);
  await using asking = await asker.connect(connectString, SESSION);
  const isFree = (names: string | string[], mode: Lock['mode'] = 'exclusive') =>
    asker.lockManager(asking, '/tried').request(names, { mode, ifAvailable: true }, (lock) => lock !== null);
  for (const held of ['a', ['b', 'a']]) {
    for (const mode of ['exclusive', 'shared'] as const) {
      for (const wanted of ['a', ['c', 'a']]) {
        const what = `${wanted} beside ${held} (${mode})`;
        await holder.lockManager(holding, '/tried').request(held, { mode }, async () => {
          // A client that was refused may ask in another way the next time.
          const answers = [
            await isFree(wanted),
            await isFree(wanted, 'shared'),
            await isFree(wanted),
            await isFree('c'),
          ];
          expect(answers, what).toEqual([false, mode === 'shared', false, true]);
        });
        expect(await isFree(wanted), `${what}, after the release`).toBe(true);
      }
    }
  }
}

/** Callers of both versions want the same names, alone and in lists, with and without `ifAvailable`. Each gets its turns. */
export async function contendForNames(connectString: string, versions: Versions): Promise<void> {
  const wishes = ['a', ['a', 'b'], 'b', ['c', 'b', 'a'], ['b', 'c']];
  const grants: { names: string[]; lock: Lock; isOver: boolean }[] = [];
  const errors: unknown[] = [];

  async function hold(names: string[], lock: Lock): Promise<void> {
    const rivals = grants.filter(
      (other) => [other.lock.mode, lock.mode].includes('exclusive') && other.names.some((name) => names.includes(name)),
    );
    if (rivals.some(({ isOver }) => !isOver)) errors.push(`${names} has two holders`);
    if (rivals.some((other) => other.lock.token >= lock.token)) errors.push(`the token of ${names} has not risen`);
    const grant = { names, lock, isOver: false };
    grants.push(grant);
    await sleep(1);
    grant.isOver = true;
  }

  async function contend(version: Version): Promise<void> {
    await using client = await version.connect(connectString, SESSION);
    client.on('error', (error) => errors.push(error));
    const callers = [false, true, true].map(async (ifAvailable, caller) => {
      // Released callers can refuse each other for as long as they ask in step, so the pauses vary.
      for (let count = 0; count < GRANTS_EACH; await sleep(Math.random() * 20)) {
        const wanted = wishes[(count + caller) % wishes.length] ?? 'a';
        const options = { ifAvailable, mode: count % 4 === 3 ? 'shared' : 'exclusive' } as const;
        await version.lockManager(client, '/contended').request(wanted, options, async (lock) => {
          if (lock === null) return;
          count++;
          await hold([wanted].flat(), lock);
        });
      }
    });
    await Promise.all(callers);
  }

  await Promise.all(Object.values(versions).map(contend));
  expect(errors).toEqual([]);
}
