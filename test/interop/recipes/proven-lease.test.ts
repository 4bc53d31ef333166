/** The proof of the lease, and the limit of a session's ephemeral znodes, on a real Apache ZooKeeper. */

import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { internalsOf } from 'zookeeper-client-ts/internal';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { SILENT_LOGGER as logger } from '../../support/recipes/lease-holder.fixture.ts';

const missing = whyNoApacheZooKeeper();
if (missing !== undefined) console.warn(`skipped: no Apache ZooKeeper here: ${missing}`);

describe.skipIf(missing !== undefined)('on Apache ZooKeeper', () => {
  it('a lock outlasts a restart, also without a permission on /zookeeper', async () => {
    await using server = await startApacheZooKeeper({ tickTimeMs: 2000 });
    await using client = await connect(server.connectString, { logger });
    await client.setACL('/zookeeper', [{ perms: 31, id: { scheme: 'digest', id: 'admin:none' } }]);
    const held = await new InterProcessMutex(client, '/lock').acquire();
    const restartedAt = client.clock.now();
    await server.restart();
    await client.waitForState('RECONNECTED');
    await expect.poll(() => internalsOf(client).proofEnd).toBeGreaterThan(restartedAt + (2 / 3) * 40_000);
    expect(held.isHeld()).toBe(true);
  });

  it.each([
    ['before', 0],
    ['after', 1],
  ])(
    'an idle holder that loses the permission on /zookeeper %s its first check adds %i errors to the audit log',
    async (when, errors) => {
      await using server = await startApacheZooKeeper({ tickTimeMs: 2000, config: { 'audit.enable': 'true' } });
      await using client = await connect(server.connectString, {
        sessionTimeoutMs: 8000,
        logger,
      });
      const hide = () => client.setACL('/zookeeper', [{ perms: 31, id: { scheme: 'digest', id: 'admin:none' } }]);
      const untilChecked = async (times: number) => {
        const { lastZxid } = client.zookeeper;
        await expect
          .poll(() => client.zookeeper.lastZxid, { timeout: 30_000 })
          .toBeGreaterThanOrEqual(lastZxid + BigInt(times));
      };
      if (when === 'before') await hide();
      const held = await new InterProcessMutex(client, '/lock').acquire();
      await untilChecked(1);
      if (when === 'after') await hide();
      await untilChecked(3);
      const log = await readFile(join(server.dataDir, '../zoo.cfg.log'), 'utf8');
      expect(log).toContain('result=success');
      expect([log.match(/multiOperation\sresult=failure/g)?.length ?? 0, held.isHeld()]).toEqual([errors, true]);
    },
  );

  it('the server restarts after the end of the largest session that the client allows', async () => {
    await using server = await startApacheZooKeeper();
    await using client = await connect(server.connectString, { logger });
    // With their lengths, they are 2 bytes short of the limit.
    for (const name of 'abcd') await client.create(`/${name}`.padEnd(524_027, '-'), { mode: 'EPHEMERAL' });
    await expect(new InterProcessMutex(client, '/lock').acquire()).rejects.toMatchObject({ code: 'EPHEMERAL_LIMIT' });
    await expect(client.create('/e', { mode: 'EPHEMERAL' })).rejects.toMatchObject({ code: 'EPHEMERAL_LIMIT' });
    await client.close();
    await server.restart();
    await using later = await connect(server.connectString, { logger });
    expect(await later.getChildren('/')).toEqual(['zookeeper']);
  });
});
