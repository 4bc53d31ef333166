// @module-tag long
/** Runs the program and the unit of the guide to `crashFolder` under a real systemd. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { blocksOf, programsOf } from '../../support/manual/blocks.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { write } from '../../support/process/user.fixture.ts';
import { whyNoNamespaces } from '../ensemble/network-namespaces.fixture.ts';
import { installPackage, Machines, whyNoSystemd } from './machines.fixture.ts';
import { REPOSITORY } from './rendering.fixture.ts';

const guide = readFileSync(join(REPOSITORY, 'docs/guides/failover.md'), 'utf8');
const cannotRun = isSkipped('systemd', ['sudo', 'systemctl'], whyNoNamespaces() ?? whyNoSystemd());

it.skipIf(cannotRun)('a service that systemd restarts closes the session of its killed predecessor', async () => {
  const installation = mkdtempSync(join(tmpdir(), 'crash-folder-'));
  onTestFinished(() => rmSync(installation, { recursive: true, force: true }));
  await installPackage(installation);
  const project = join(installation, 'project');
  await write(project, {
    'service.mjs': programsOf(guide)['failover.mts'],
    // The machines share their /srv with the host.
    'shop.service': blocksOf('ini', guide).join('').replace('/srv/shop', project),
  });
  await using machines = await Machines.start(installation);
  await machines.boot('app');
  const asRoot = (script: string) => machines.type(`ssh app 'sudo sh -ec "${script}"'`);
  await asRoot(
    `useradd shop; cp ${project}/shop.service /etc/systemd/system; systemctl daemon-reload; ` +
      'systemd-run --working-directory=/var/lib --setenv=PATH=/usr/local/bin /usr/local/bin/zkserver start-foreground --host 127.0.0.1; ' +
      'systemctl start shop',
  );
  const count = async (text: string) => (await asRoot('journalctl --unit shop --output cat')).split(text).length - 1;

  for (let kills = 0; kills < 6; kills++) {
    await expect.poll(() => count(' leads with ')).toBe(kills + 1);
    expect(await count('closing the session')).toBe(kills);
    await asRoot('systemctl kill --signal KILL shop');
  }
});
