/** Processes of a Nest application that share a folder, or a `crashFolder`. */
import { cp, mkdtemp } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { beforeAll, describe, expect, inject, it } from 'vitest';
import { BUSY_WRITER, BusyWriter } from '../../support/embedded/busy-writer.fixture.ts';
import { hostIn, LEADING, tokenIn } from '../../support/manual/first-program.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';
import { run, write } from '../../support/process/user.fixture.ts';

const APPLICATION = `
import { Injectable, Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import type { Ownership } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';
import { CuratorModule, Leader } from 'curator-ts/nestjs';

@Injectable()
class Master {
  @Leader('/master')
  lead({ token }: Ownership) {
    console.log('leading, with fencing token ' + token);
  }
}

@Module({
  imports: [CuratorModule.forRoot({ connectString: embedded('./data'), ...JSON.parse(process.argv[2]) })],
  providers: [Master],
})
class App {}

const app = await NestFactory.createApplicationContext(App);
app.enableShutdownHooks();
console.log('started');
`;

describe.for(inject('nestProjects'))('Nest $major in a folder', (project) => {
  const home = join(project.cwd, '.embedded');

  beforeAll(async () => {
    await write(home, { 'main.mts': APPLICATION });
    await cp(join(project.cwd, 'tsconfig.json'), join(home, 'tsconfig.json'));
    await run(join(project.cwd, 'node_modules/.bin/tsc'), [], { cwd: home });
  });

  /** @returns the time from the leader's kill to the start of its successor, in ms */
  async function timeHandOver(options: object, host: string): Promise<number> {
    const cwd = await mkdtemp(join(home, 'run-'));
    const start = (more = {}) =>
      startProgram(process.execPath, ['../dist/main.mjs', JSON.stringify({ ...options, ...more })], { cwd });
    if (host !== 'the leader') {
      const bystander = start({ workers: false });
      await expect.poll(() => hostIn(cwd)).toBe(bystander.pid);
    }
    const first = start();
    await first.prints(LEADING);
    const second = start();
    await second.prints('waiting at /master');
    expect(second.stdout).not.toMatch(LEADING);
    expect(hostIn(cwd) === first.pid).toBe(host === 'the leader');

    const killedAt = performance.now();
    await first.stop('SIGKILL');
    await second.prints(LEADING);
    const elapsedMs = performance.now() - killedAt;
    expect(tokenIn(second.stdout)).toBeGreaterThan(tokenIn(first.stdout));
    expect(await second.stop('SIGTERM')).toBe('SIGTERM');
    return elapsedMs;
  }

  it('fails no write of another process when its host shuts down', async () => {
    const cwd = await write(await mkdtemp(join(home, 'run-')), { 'writer.mjs': BUSY_WRITER });
    const start = () => startProgram(process.execPath, ['../dist/main.mjs', '{}'], { cwd });
    const writing = startProgram(process.execPath, ['writer.mjs', 'file:./data'], { cwd });
    const writer = new BusyWriter(cwd, () => writing.stdout);
    for (let round = 0; round < 20; round++) {
      const host = start();
      await host.prints('started');
      await writer.untilBusy();
      expect(await host.stop('SIGTERM')).toBe('SIGTERM');
    }
    start();
    await writer.expectNoRepeat();
  });

  it.for([true, false])(
    'with a server and a crashFolder, closeAtExit: %s decides on a killed leader',
    async (closeAtExit) => {
      const { TestingServer } = createRequire(join(project.cwd, 'package.json'))('curator-ts/testing');
      await using server = await TestingServer.start();
      const cwd = await mkdtemp(join(home, 'run-'));
      const options = {
        connectString: server.connectString,
        crashFolder: 'run',
        sessionTimeoutMs: 60_000,
        closeAtExit,
      };
      const start = () => startProgram(process.execPath, ['../dist/main.mjs', JSON.stringify(options)], { cwd });
      const first = start();
      await first.prints(LEADING);
      const [killed] = server.sessions;
      await first.stop('SIGKILL');
      await start().prints('started');
      expect(server.sessions.includes(killed)).toBe(!closeAtExit);
    },
  );

  describe.for(['the leader', 'another process'])('that %s hosts', (host) => {
    it('replaces a killed leader without waiting for its session', async () => {
      const sessionTimeoutMs = 120_000;
      expect(await timeHandOver({ sessionTimeoutMs }, host)).toBeLessThan(sessionTimeoutMs / 2);
    });

    it('waits for the session of a killed leader with closeAtExit: false', async () => {
      const sessionTimeoutMs = 16_000;
      // The timeout counts from the last ping.
      expect(await timeHandOver({ sessionTimeoutMs, closeAtExit: false }, host)).toBeGreaterThan(sessionTimeoutMs / 2);
    });
  });
});
