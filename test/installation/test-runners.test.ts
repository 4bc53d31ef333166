/** Test runs with servers: what `curator-ts/testing/setup` gives them, and that nothing is left of them. */
import { describe, expect, it } from 'vitest';
import { write } from '../support/process/user.fixture.ts';
import { runTests, TEST_RUNNERS, type TestRunner, writeTests } from './test-runners.fixture.ts';

/** `TEST_FILES=200` tries a large project. */
const FILES = Number(process.env.TEST_FILES ?? 20);

const runners: [string, TestRunner][] = Object.entries(TEST_RUNNERS);

describe('one server for a run, and an empty tree for each test', () => {
  const test = `
import assert from 'node:assert/strict';
import { connect } from 'curator-ts';
import { newNamespace } from 'curator-ts/testing/setup';

let connectString: string;
beforeEach(async () => {
  connectString = await newNamespace();
});

for (const title of ['first', 'second']) {
  test(title, async () => {
    const client = await connect(connectString);
    assert.deepEqual(await client.getChildren('/'), []);
    await client.create('/lock');
    await client.close();
    console.log('uses', connectString.split('/', 1).join());
  });
}`;
  const files = { a: test, b: test };
  const serversOf = (output: string): string[] => output.match(/uses \S+/g) ?? [];

  it.for(runners)('%s', async ([name, runner]) => {
    const cwd = await writeTests(`setup-${name.replace(':', '-')}`, runner, files);
    await write(cwd, runner.setup.files ?? {});
    const { passes, output } = await runTests([...runner.command, ...(runner.setup.words ?? [])], cwd);
    expect(passes, output).toBe(true);
    expect(serversOf(output)).toHaveLength(4);
    expect(new Set(serversOf(output)).size).toBe(1);
  });

  it('without a global set-up, one server for each file', async () => {
    const runner = TEST_RUNNERS['node:test'];
    const { passes, output } = await runTests(runner.command, await writeTests('no-setup', runner, files));
    expect(passes, output).toBe(true);
    expect(new Set(serversOf(output)).size).toBe(2);
  });
});

describe.each(runners)('%s runs tests that share a folder, and leaves no process behind', (name, runner) => {
  const test = `
import assert from 'node:assert/strict';
import { connect, lockManager } from 'curator-ts';
import { embedded } from 'curator-ts/embedded';

test('locks', async () => {
  const client = await connect(embedded('./data'));
  const token = await lockManager(client, '/locks').request('a', (lock) => lock.token);
  assert.ok(token > 0n);
  await client.close();
  console.log('has token', String(token));
});`;

  it('of three files', async () => {
    const cwd = await writeTests(`folder-${name.replace(':', '-')}`, runner, { a: test, b: test, c: test });
    const { passes, output } = await runTests(runner.command, cwd);
    expect(passes, output).toBe(true);
    // Separate folders could give the same first token.
    expect(new Set(output.match(/has token \d+/g)).size).toBe(3);
    expect(output).not.toMatch(/did not exit|failed to exit/);
  });

  if (runner.fakeTimers === '') return;
  it('under fake timers', async () => {
    const cwd = await writeTests(`folder-fake-${name.replace(':', '-')}`, runner, { a: runner.fakeTimers + test });
    const { passes, output } = await runTests(runner.command, cwd);
    expect(passes, output).toBe(true);
    expect(output).toContain('has token');
  });
});

describe.each(runners)('%s leaves no process behind', (name, runner) => {
  const open = `
import { connect } from 'curator-ts';
import { TestingServer } from 'curator-ts/testing';

test('opens', async () => {
  const server = await TestingServer.start();
  const client = await connect(server.connectString);
  await client.create('/a');`;

  it(`of ${FILES} files with a server each, one of which fails`, async () => {
    const passing = `${open}\n  await client.close();\n  await server.close();\n});`;
    const files = Object.fromEntries(Array.from({ length: FILES - 1 }, (_, index) => [`passes${index}`, passing]));
    const failing = `${open}\n  throw new Error('the assertion');\n});`;
    const cwd = await writeTests(`many-${name.replace(':', '-')}`, runner, { ...files, failing });
    const { passes, output } = await runTests(runner.command, cwd);
    expect(passes).toBe(false);
    expect(output).toContain('the assertion');
    expect(output).toMatch(new RegExp(`\\b${FILES - 1} pass|\\bpass ${FILES - 1}`));
  });

  it('when it is killed', async () => {
    const hanging = `${open}\n  console.log('hangs');\n  await new Promise(() => undefined);\n});`;
    const cwd = await writeTests(`killed-${name.replace(':', '-')}`, runner, { a: hanging, b: hanging });
    // node:test keeps a worker alive while its test runs, even in a project without our package.
    const limit = name === 'node:test' ? ['--test-timeout=10000'] : [];
    let isKilled = false;
    const { passes } = await runTests([...runner.command, ...limit], cwd, (output, pid) => {
      if (isKilled || !output.includes('hangs')) return;
      isKilled = true;
      // vitest 3 leaves its worker behind if it dies while the two exchange messages, even in a project without our package.
      if (name === 'vitest') setTimeout(() => process.kill(pid, 'SIGKILL'), 1000);
      else process.kill(pid, 'SIGKILL');
    });
    expect(passes).toBe(false);
  });
});
