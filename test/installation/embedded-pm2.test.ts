/** Four instances in pm2's cluster mode share a folder. Each reload replaces all of them, and so the host. */
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { expect, inject, it, onTestFinished } from 'vitest';
import { complaintsIn, repeatsIn, untilRecovered, violationsIn } from '../support/embedded/checks.fixture.ts';
import { hostOf, Journal } from '../support/embedded/journal.fixture.ts';
import { SERVICE } from '../support/embedded/service.fixture.ts';
import { eventually } from '../support/process/program.fixture.ts';
import { run, write } from '../support/process/user.fixture.ts';

const INSTANCES = 4;
const RELOADS = 5;

it('five reloads under pm2 give no two holders, no falling token, no repeat and no lost job', async () => {
  const cwd = await write(await mkdtemp(join(inject('folder'), 'embedded-pm2-')), { 'service.mjs': SERVICE });
  const folder = join(cwd, 'data');
  const journal = new Journal(join(cwd, 'journal'));
  // The path of its sockets must be short. Without the file `touch`, pm2 reports its first start to its makers.
  const home = await write(await mkdtemp(join(tmpdir(), 'pm2-')), { touch: '' });
  const env = {
    PATH: [join(inject('folder'), 'node_modules/.bin'), dirname(process.execPath), process.env.PATH].join(delimiter),
    PM2_HOME: home,
    PM2_DISABLE_VERSION_CHECK: 'true',
    FOLDER: folder,
    JOURNAL: journal.path,
  };
  const pm2 = (...words: string[]) => run('pm2', words, { cwd, env });
  onTestFinished(() => pm2('kill').then(() => rm(home, { recursive: true, force: true })));
  const adders = () => new Set(journal.read().flatMap(({ what, pid }) => (what === 'added' ? [pid] : [])));
  const hosts = new Set<number>();

  for (let round = 0; round <= RELOADS; round++) {
    if (round > 0) await pm2('reload', 'service');
    else await pm2('start', 'service.mjs', '--instances', String(INSTANCES), '--kill-timeout', '10000', '--merge-logs');
    await eventually(() => expect(adders().size).toBe(INSTANCES * (round + 1)));
    await untilRecovered(journal);
    hosts.add(hostOf(folder));
  }

  const entries = journal.read();
  expect(hosts.size).toBe(RELOADS + 1);
  expect(violationsIn(entries)).toEqual([]);
  expect(repeatsIn(entries)).toEqual([]);
  expect(entries.filter(({ what }) => what === 'lost')).toEqual([]);
  expect(complaintsIn(readFileSync(join(home, 'logs/service-error.log'), 'utf8'))).toBe('');
});
