/** No znode has the plan of `shards`, so both versions must compute the same one from the members. */

import { TestingServer } from 'curator-ts/testing';
import { describe, expect, it } from 'vitest';
import { DEPLOYMENTS, deployShards } from '../../support/recipes/mixed-versions.fixture.ts';
import { keysOf, ShardOwners } from '../../support/recipes/shard-owners.fixture.ts';
import { inBothOrders, untilAborted, versions, writesWhatItWrote } from './versions.ts';

describe('shards', () => {
  writesWhatItWrote(
    async ({ shards, client }) => {
      const options = { keys: ['acme', 'ü/1 100%', '..'], id: 'http://me:80', settleMs: 0 };
      const instance = shards(client, '/r', options, (_, { signal }) => untilAborted(signal));
      await expect.poll(() => instance.ownedKeys.size).toBe(3);
    },
    (line) =>
      line
        .replace(/(?<=members\/<uuid>_)[\da-f]+/, '<session>')
        .replace(/(?<=claims\/<uuid>_)\S+: ephemeral .*/s, '<claim>: ephemeral <keys>'),
  );

  it.each(DEPLOYMENTS)(
    '$to instances replace $from ones, and share the keys with them (even: $even)',
    async (deployment) => {
      await using server = await TestingServer.start();
      await deployShards(server.connectString, versions, deployment);
    },
  );

  inBothOrders('all instances agree on the owners, and each key has one at a time', async (one, other) => {
    const shared = Array.from({ length: 100 }, (_, number) => `tenant/${number}`);
    const [owners, tokens, faults] = [new Map(), new Map(), []];
    const start = ({ shards, client }, id) =>
      shards(client, '/r', { keys: [...shared, `only ${id}`], id, settleMs: 0 }, async (key, { signal, token }) => {
        if (owners.has(key)) faults.push(`${key} has two owners`);
        if (token <= tokens.get(key)) faults.push(`the token of ${key} has not risen`);
        owners.set(key, id);
        tokens.set(key, token);
        await untilAborted(signal);
        owners.delete(key);
      });
    async function expectAgreement(instances) {
      const keys = [...shared, ...Object.keys(instances).map((id) => `only ${id}`)];
      const isAgreed = (key) => Object.values(instances).every((each) => each.ownerOf(key) === owners.get(key));
      await expect.poll(() => keys.filter((key) => !(owners.get(key) in instances && isAgreed(key)))).toEqual([]);
    }

    await using a = start(one, 'a');
    await expectAgreement({ a });
    await using b = start(other, 'b');
    await using c = start(one, 'c');
    await using d = start(other, 'd');
    await expectAgreement({ a, b, c, d });
    // Instances with claims already agree while the first one still has the keys.
    await expect.poll(() => [...new Set(shared.map((key) => owners.get(key)))].sort()).toEqual(['a', 'b', 'c', 'd']);
    await expectAgreement({ a, b, c, d });
    await Promise.all([a.close(), c.close()]);
    await expectAgreement({ b, d });
    expect(faults).toEqual([]);
  });
});

describe('the claims of shards', () => {
  const keys = keysOf(40);

  writesWhatItWrote(
    async ({ shards, client }) => {
      const options = { keys, id: 'me', settleMs: 0, even: true };
      const instance = shards(client, '/r', options, (_, { signal }) => untilAborted(signal));
      await expect.poll(() => instance.ownedKeys.size).toBe(40);
    },
    (line) => line.replace(/(?<=<uuid>_)[\da-f]+/, '<session>').replace(/(?<=_)[\da-f]+(?=-asking)/, '<roster>'),
  );

  inBothOrders('even instances claim their shares, and name one roster', async (one, other) => {
    const owners = new ShardOwners();
    const start = ({ shards, client }, id) =>
      shards(client, '/r', { keys, id, settleMs: 0, even: true }, owners.workOf(id));
    await using a = start(one, 'a');
    await expect.poll(() => a.ownedKeys.size).toBe(40);
    await using b = start(other, 'b');
    await expect.poll(() => [a.ownedKeys.size, b.ownedKeys.size]).toEqual([20, 20]);
    const labels = async () =>
      (await one.client.getChildren('/r/claims')).map((name) => name.replace(/^.*_(\d+)-\w+_/, '$1 '));
    await expect.poll(async () => [...new Set(await labels())]).toEqual([expect.stringMatching(/^20 \w+-asking$/)]);
    const routes = keys.map((key) => owners.running.get(key));
    for (const instance of [a, b]) await expect.poll(() => keys.map((key) => instance.ownerOf(key))).toEqual(routes);
    expect(owners.violations).toEqual([]);
  });
});
