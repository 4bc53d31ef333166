/** The README's first program, unchanged, on servers with their default settings. `integration/examples/` runs it in a folder. */
import { writeFile } from 'node:fs/promises';
import { expect, it } from 'vitest';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { startApacheZooKeeper, whyNoApacheZooKeeper } from '../../support/apache/apache-zookeeper.ts';
import { FIRST_PROGRAM, LEADING, OTHERS, tokenIn, WAITING } from '../../support/manual/first-program.fixture.ts';
import { installExamples } from '../../support/process/installed-examples.fixture.ts';
import { startProgram } from '../../support/process/program.fixture.ts';

const installed = installExamples();

async function electAndStop(CONNECT: string) {
  await writeFile(installed('main.mjs'), FIRST_PROGRAM);
  const start = () => startProgram(process.execPath, ['main.mjs'], { cwd: installed('.'), env: { CONNECT } });
  const first = start();
  for (const line of [LEADING, ...OTHERS]) await first.prints(line);
  const second = start();
  await second.prints(WAITING);
  expect(second.stdout).not.toMatch(LEADING);
  await first.stop('SIGINT');
  await second.prints(LEADING);
  expect(tokenIn(second.stdout)).toBeGreaterThan(tokenIn(first.stdout));
  await second.stop('SIGINT');
}

it('elects one of two processes on our server', async () => {
  await using server = await TestingServer.start();
  await electAndStop(server.connectString);
});

it("elects one of two processes on Apache's server", async ({ skip }) => {
  const missing = whyNoApacheZooKeeper();
  skip(missing !== undefined, missing);
  await using server = await startApacheZooKeeper();
  await electAndStop(server.connectString);
});
