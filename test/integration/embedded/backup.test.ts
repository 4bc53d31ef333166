// @module-tag long
/** `zkserver backup file:…` while the folder is in use. `commands/folder-backup.test.ts` has the quiet cases. */
import { globSync, readdirSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, it } from 'vitest';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { eventually } from '../../support/process/program.fixture.ts';
import { connecting, usePlaces, WITHOUT_IMPORT } from './folder.fixture.ts';

const BACKUPS = 100;
const LANES = [0, 1, 2, 3];

/** Large values make the host write snapshots, and purge. Each line has the lanes' latest acknowledged versions. */
const WRITER = `${connecting('{ retryPolicy: new curator.RetryForever(10), timeoutMs: 600_000 }', "'file:./data'")}
const versions = [${LANES}].map(() => 0);
for (const lane in versions) await client.create('/' + lane, { idempotent: true });
setInterval(() => console.log('acknowledged ' + versions), 5);
versions.forEach(async (_, lane) => {
  // The outcome of a write may be unknown when its host is killed.
  const unlessLost = (error) => (error.code === 'CONNECTION_LOSS' ? undefined : Promise.reject(error));
  for (;;) {
    const stat = await client.setData('/' + lane, Buffer.alloc(lane * 20_000, 1)).catch(unlessLost);
    versions[lane] = stat?.version ?? versions[lane];
  }
});`;

const READER = `${connecting('{}', "embedded('./restored')")}
const found = await Promise.all([${LANES}].map((lane) => client.getData('/' + lane)));
console.log('found ' + found.map(({ stat }) => stat.version));
await client.close();`;

const numbersAfter = (word: string, text: string): number[] =>
  [...text.slice(-200).matchAll(new RegExp(`${word} (.*)\n`, 'g'))].at(-1)?.[1].split(',').map(Number) ?? [];

describe.skipIf(isSkipped('folders', ['tar'], process.platform === 'win32' ? 'they need signals' : undefined))(
  'a busy folder whose host is killed again and again',
  () => {
    const newPlace = usePlaces();

    it('gives backups that restore with each earlier write', { timeout: 1_800_000 }, async (test) => {
      const { start, command, cwd, data } = newPlace(test);
      const writer = start(WRITER, WITHOUT_IMPORT);
      let [isOver, kills] = [false, 0];
      const killing = (async () => {
        for (; !isOver; kills++) {
          const host = start(connecting());
          await host.prints('connected');
          // Some live long enough for a purge of their own.
          await sleep(kills % 10 === 9 ? 12_000 : Math.random() * 2000);
          await host.stop('SIGKILL');
        }
      })();
      try {
        await eventually(() => expect(numbersAfter('acknowledged', writer.stdout)).toHaveLength(LANES.length));
        for (let round = 0; round < BACKUPS; round++) {
          const acknowledged = numbersAfter('acknowledged', writer.stdout);
          const backup = command('zkserver', 'backup', '--to', 'backups', '--keep', '1', 'file:./data');
          expect([await backup.exited, backup.stderr]).toEqual([0, '']);
          const [file, ...others] = globSync('*', { cwd: join(cwd, 'backups') });
          rmSync(join(cwd, 'restored'), { recursive: true, force: true });
          const recover = command('zkserver', 'recover', '--from', `backups/${file}`, '--data-dir', 'restored');
          expect([await recover.exited, recover.stderr, others]).toEqual([0, '', []]);
          const reader = start(READER);
          expect(await reader.exited).toBe(0);
          const found = numbersAfter('found', reader.stdout);
          for (const lane of LANES) expect(found[lane], `round ${round}`).toBeGreaterThanOrEqual(acknowledged[lane]);
        }
      } finally {
        isOver = true;
        await killing;
      }
      expect(kills).toBeGreaterThan(10);
      expect(Math.min(...numbersAfter('acknowledged', writer.stdout))).toBeGreaterThan(10 * BACKUPS);
      expect(readdirSync(join(data, 'version-2')), 'a purge has run').not.toContain('log.1');
    });
  },
);
