/**
 * In Apache 3.9.0 to 3.9.3, a `sync` waits for the follower's snapshot, and stalls all its clients meanwhile
 * (ZOOKEEPER-4858). Here a snapshot lasts until the test ends, because its file is a named pipe that nobody reads.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect, it } from 'vitest';
import { connect } from 'zookeeper-client-ts';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { javaOf, whyNoVersion } from '../../support/apache/versions.fixture.ts';
import { EnsembleOfProcesses, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { SILENT_LOGGER as logger } from '../../support/recipes/lease-holder.fixture.ts';

/** A server takes a snapshot after half as many transactions, or up to as many. */
const SNAP_COUNT = 100;
const SESSION_MS = 20_000;

it.for([
  { version: '3.9.3', afterSync: 'OPERATION_TIMEOUT' },
  { version: '3.9', afterSync: 'written' },
] as const)(
  'on $version, a holder keeps its lock and stalls nobody during a snapshot. After a sync, a write gets $afterSync',
  async ({ version, afterSync }, test) => {
    const missing = whyNoVersion(version);
    test.skip(missing !== undefined, missing);
    const ensemble = await EnsembleOfProcesses.start({
      runners: [1, 2, 3].map(() => javaOf(version)),
      settings: settingsWith('syncLimit=50', `snapCount=${SNAP_COUNT}`, `maxSessionTimeout=${SESSION_MS}`),
    });
    test.onTestFinished(() => ensemble.stop());
    const [follower = expect.unreachable()] = ensemble.others(await ensemble.leader());
    expect(await follower.ask('srvr')).toContain(`Zookeeper version: ${version}`);
    await using holder = await connect(follower.connectString, { logger });
    await using other = await connect(follower.connectString, { logger });
    const states: string[] = [];
    for (const client of [holder, other]) client.on('state', (state) => void states.push(state));
    const held = await new InterProcessMutex(holder, '/lock').acquire();
    const write = (timeoutMs: number) =>
      other.setData('/lock', '', { timeoutMs }).then(
        () => 'written',
        (error) => error.code,
      );

    const folder = join(follower.folder, 'data', 'version-2');
    const snapshots = () =>
      readdirSync(folder, { withFileTypes: true }).filter((file) => file.isFile() && file.name.startsWith('snapshot.'))
        .length;
    const [before, { lastZxid }] = [snapshots(), holder.zookeeper];
    const zxids = Array.from({ length: 2 * SNAP_COUNT }, (_, index) => lastZxid + BigInt(index));
    execFileSync(
      'mkfifo',
      zxids.map((zxid) => join(folder, `snapshot.${zxid.toString(16)}`)),
    );
    for (let count = 0; count < 4 * SNAP_COUNT; count++) expect(await write(SESSION_MS / 2)).toBe('written');

    for (const end = performance.now() + 1.5 * SESSION_MS; performance.now() < end; await sleep(500))
      expect(await write(SESSION_MS / 2)).toBe('written');
    // If the first snapshot had ended, a later one would have got a plain file.
    expect([held.isHeld(), states, snapshots()]).toEqual([true, [], before]);

    holder.sync('/').catch(() => undefined);
    await sleep(1000);
    expect(await write(5000)).toBe(afterSync);
    // It could not stop in order.
    await follower.kill();
  },
);
