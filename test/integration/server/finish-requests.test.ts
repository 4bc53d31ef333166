/** `close` of a standalone server answers each write that it has applied. `embedded/orderly-end.test.ts` has whole programs. */
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { afterEach, describe, expect, it, vi } from 'vitest';
import { ConfiguredServer } from './configured-servers.fixture.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
  syncBuiltinESMExports();
});

/** Holds the next sync of a file. @returns when that has begun: a function that lets it go on */
function holdSync(): Promise<() => void> {
  const { fdatasync } = fs;
  return new Promise((resolve) => {
    vi.spyOn(fs, 'fdatasync').mockImplementationOnce((...args) => resolve(() => fdatasync(...args)));
    syncBuiltinESMExports();
  });
}

describe.for(['real', 'fake'])('with %s timers, close', (timers) => {
  async function closeDuringWrite() {
    const server = await (await ConfiguredServer.alone()).start();
    const client = await server.connect();
    if (timers === 'fake') vi.useFakeTimers();
    const held = holdSync();
    const outcomeOf = (path: string) =>
      client.create(path).then(
        () => 'created',
        ({ code }) => code,
      );
    const begun = outcomeOf('/begun');
    const release = await held;
    const closing = server.running.close();
    return { server, begun, late: outcomeOf('/late'), release, closing };
  }

  it('answers the write that has begun, and applies no later one', async () => {
    const { server, begun, late, release, closing } = await closeDuringWrite();
    // The later request reaches the server meanwhile.
    for (let turn = 0; turn < 20; turn++) await fs.promises.stat('.');
    release();
    await closing;
    expect([await begun, await late]).toEqual(['created', 'CONNECTION_LOSS']);
    vi.useRealTimers();
    expect(await (await server.start()).names()).toEqual(['begun']);
  });

  it('lets its clients go although the disk hangs', { tags: ['long'] }, async () => {
    const { begun, release, closing } = await closeDuringWrite();
    expect(await begun).toBe('CONNECTION_LOSS');
    release();
    await closing;
  });
});
