/** The program of `docs/guides/monitoring.md`, with the packages that the page tells its reader to install. */

import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, inject, it } from 'vitest';
import type * as Testing from 'zookeeper-server-ts/testing';
import { programsOf } from '../support/manual/blocks.fixture.ts';
import { TUTORIAL_OPTIONS } from '../support/manual/pages.fixture.ts';
import { startService } from '../support/process/service.fixture.ts';
import { root, run, write } from '../support/process/user.fixture.ts';

const page = await readFile(join(root, 'docs/guides/monitoring.md'), 'utf8');
const folder = inject('folder');
const { TestingServer }: typeof Testing = createRequire(join(folder, 'package.json'))('curator-ts/testing');

it.for(['@prometheus-io/client', 'prom-client'])('logs, metrics and spans show an outage, with %s', async (library) => {
  const text = page.replaceAll('@prometheus-io/client', library);
  const compilerOptions = { ...TUTORIAL_OPTIONS, noEmit: true };
  // A project of its own, because the shared folder must have neither Prometheus package.
  const cwd = await write(join(folder, `monitoring-page-${library.replace(/\W/g, '')}`), {
    'package.json': { dependencies: { 'curator-ts': `file:${inject('tarball')}` } },
    'tsconfig.json': { compilerOptions, include: ['*.mts'] },
    ...programsOf(text),
  });
  const packages = /^npm install (.*)$/m.exec(text)?.[1]?.split(' ') ?? [];
  await run('npm', ['install', '--no-audit', '--no-fund', ...packages], { cwd });
  await run(process.execPath, [join(folder, 'node_modules/typescript7/bin/tsc')], { cwd });

  await using server = await TestingServer.start();
  const service = await startService(['--import', 'tsx', 'monitored.mts'], {
    cwd,
    connectString: server.connectString,
  });
  const measures = (series: string) => service.answers('/metrics', { body: expect.stringContaining(`\n${series}\n`) });
  await measures('zookeeper_election_leading{path="/master"} 1');
  await service.prints(/"path":"\/master".*"msg":"won leadership/);
  await service.prints("name: 'acquire leadership'");

  await server.stop();
  await measures('zookeeper_client_disconnected 1');
  await service.prints('"msg":"SUSPENDED');
  await service.prints('"msg":"lost leadership');

  await server.start();
  await service.prints(/"msg":"RECONNECTED[\s\S]*"msg":"won leadership/);
  await measures('zookeeper_election_leading{path="/master"} 1');
  expect(await service.stop()).toBe('SIGTERM');
  expect(server.sessions).toEqual([]);
  expect(service.stderr).toBe('');
});
