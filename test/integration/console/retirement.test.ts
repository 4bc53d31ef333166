/** Removing a schedule or shards that no program runs any more. */
// @module-tag long
import { once } from 'node:events';
import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { CuratorFramework } from 'zookeeper-client-ts';
import { schedule, shards } from 'zookeeper-recipes-ts';
import { hasNoBrowser, openPage, press, shows, visit } from '../../support/console/browser.fixture.ts';
import { Caller, kept, startAll } from '../../support/console/console.fixture.ts';

const PATH = '/app/old';
const REMOVE = { edit: { kind: 'action', path: PATH, name: 'remove' } };

/** Each resolves when its work has begun. */
const STARTS = {
  async schedule(client: CuratorFramework) {
    const work = vi.fn();
    const instance = kept(schedule(client, PATH, { everyMs: 3_600_000 }, work));
    await instance.runNow();
    await expect.poll(() => work).toHaveBeenCalled();
    return instance;
  },
  async shards(client: CuratorFramework) {
    const work = vi.fn(async (_key: string, { signal }: { signal: AbortSignal }) => void (await once(signal, 'abort')));
    const instance = kept(shards(client, PATH, { keys: ['a', 'b'], settleMs: 50 }, work));
    await expect.poll(() => work).toHaveBeenCalledTimes(2);
    return instance;
  },
};

describe.each(Object.entries(STARTS))('the removal of %s', (kind, start) => {
  it.skipIf(hasNoBrowser)('leaves no znode and no trouble, and the program can start again', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    await client.create('/app');
    await (await start(client)).close();
    // The servers delete this container after a while.
    if (kind === 'schedule') await client.delete(PATH).catch(({ code }) => expect(code).toBe('NO_NODE'));
    const page = await openPage(`${url}#/recipe?path=${PATH}`);
    const [main, dialog] = [page.locator('main'), page.locator('dialog')];
    await shows(main, 'No instance is up');
    await press(page, 'Remove');
    await shows(dialog, `This removes the ${kind} ${PATH}`);
    await press(dialog, 'Remove');
    await shows(main, `Removed the ${kind} in the console`);
    expect(await client.getChildren('/app')).toEqual([]);
    await visit(page, 'recipes');
    await expect.poll(() => main.textContent()).not.toContain('No instance is up');
    await start(client);
  });

  it('is refused while an instance is up, also one that starts at the last moment', async () => {
    const { client, url } = await startAll({ allowsWrites: true });
    const instance = await start(client);
    const caller = new Caller(url);
    await expect.poll(async () => (await caller.poll())?.isConnected).toBe(true);
    await expect(caller.call('plan', REMOVE)).rejects.toThrow('is in use');
    await instance.close();
    onTestFinished(() => void vi.restoreAllMocks());
    vi.spyOn(CuratorFramework.prototype, 'transaction').mockImplementationOnce(async (operations) => {
      await start(client);
      return client.transaction(operations);
    });
    await expect(caller.call('write', REMOVE)).rejects.toThrow('is in use');
  });
});
