/** What the documents say is true of the sources: settings, examples. */
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it, vi } from 'vitest';
import { CuratorFramework, RetryNTimes } from 'zookeeper-client-ts';
import { FakeServer } from '../../../client/src/operations/fake-server.fixture.ts';

const root = fileURLToPath(new URL('../../..', import.meta.url));
const read = (path: string): Promise<string> => readFile(join(root, path), 'utf8');

it('the code in the README is the example that runs', async () => {
  const [, code] = /```ts\n([\s\S]*?)```/.exec(await read('README.md')) ?? [];
  expect(code).toBe(await read('examples/quick-start.ts'));
});

it('the README, the manual and the examples import no package of ours but curator-ts', async () => {
  // The demo runs only in a clone, and the package does not ship it.
  const files = ['README.md'];
  for (const folder of ['docs', 'examples']) {
    const names = await readdir(join(root, folder), { recursive: true });
    files.push(...names.filter((name) => /^(?!dist|demo).*\.(md|ts)$/.test(name)).map((name) => `${folder}/${name}`));
  }
  expect(files).toContain('examples/locks.ts');
  for (const file of files)
    expect((await read(file)).match(/(from |require\()[`']zookeeper-\w+-ts.*/g), file).toBeNull();
});

/** Runs the example for tracing. Nothing ends its subscription: this file's process does. */
async function runTracingExample(): Promise<void> {
  const [, code] =
    /## Diagnostics channels[\s\S]*?```ts\n([\s\S]*?)```/.exec(await read('docs/reference/telemetry.md')) ?? [];
  if (code === undefined) throw new Error('docs/reference/telemetry.md has no example for tracing');
  const cache = join(root, 'node_modules/.cache');
  await mkdir(cache, { recursive: true });
  const folder = await mkdtemp(join(cache, 'tracing-'));
  try {
    const file = join(folder, 'example.ts');
    await writeFile(file, code);
    await import(file);
  } finally {
    await rm(folder, { recursive: true });
  }
}

it('the example for tracing in docs/reference/telemetry.md prints a line for each request', async () => {
  await runTracingExample();
  const server = new FakeServer();
  await using client = CuratorFramework.builder()
    .connectString(server.connectString)
    .retryPolicy(new RetryNTimes(1, 100))
    .ensembleTracker(false)
    .ports(server.ports)
    .build();
  client.start();
  await server.clock.settle();
  const printed = vi.spyOn(console, 'log').mockImplementation(() => undefined);
  try {
    const reading = client.getData('/missing').catch(() => undefined);
    await server.clock.settle();
    await reading;
    expect(printed.mock.calls).toEqual([['getData /missing at zk1:2181: NO_NODE in 0 ms']]);
  } finally {
    printed.mockRestore();
  }
});

it('the README, the tutorial and the check at the start name the Node that `engines` requires', async () => {
  const major = JSON.parse(await read('package.json')).engines.node.replace('>=', '');
  for (const path of ['README.md', 'docs/start/tutorial.md', 'package/install.js', 'package/src/node-version.ts'])
    expect((await read(path)).replaceAll('\n', ' '), path).toContain(`Node ${major} or later`);
});
