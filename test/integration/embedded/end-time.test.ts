// @module-tag measures
/** The end of a host waits for a client only if the reply to a write could get lost. */
import { describe, expect, it } from 'vitest';
import { hostThat } from '../../support/embedded/busy-writer.fixture.ts';
import { isSkipped } from '../../support/process/needed-programs.fixture.ts';
import { connecting, usePlaces } from './folder.fixture.ts';

/** A host that waits in vain needs a second. */
const PROMPT_MS = 700;

/** More than a socket's buffer takes. */
const LARGE = "await client.create('/large', { data: Buffer.alloc(900_000) })";
/** Sends the calls, and then blocks the thread, so that their replies stay unread. */
const blockedAfter = (calls: string, blocks: string) => `
const results = Promise.all([${calls}]);
await new Promise(setImmediate);
${blocks};`;
const READ = "client.getData('/large')";
const sleepsFor = (ms: number) => `Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ${ms})`;
const ASKS_FOR_END = `const fs = await import('node:fs'); const ask = () => { ${sleepsFor(300)}; fs.writeFileSync('end', '') };`;
const EXIT = "console.log('exits at ' + Date.now()); process.exit()";

describe.skipIf(isSkipped('folders', ['tar'], process.platform === 'win32' ? 'they need signals' : undefined))(
  'the end of a host',
  () => {
    const newPlace = usePlaces();

    async function timeExit(host): Promise<number> {
      expect(await host.exited, host.stderr).toBe(0);
      return Date.now() - Number(/exits at (\d+)/.exec(host.stdout)?.[1]);
    }

    it('does not wait for its own client', async (test) => {
      const calls = blockedAfter(`${READ}, client.create('/mine')`, sleepsFor(300));
      const host = newPlace(test).start(`${connecting()} ${LARGE}; ${calls} ${EXIT};`);
      expect(await timeExit(host)).toBeLessThan(PROMPT_MS);
    });

    it('does not wait for a blocked process that only reads', async (test) => {
      const { start, startUntil } = newPlace(test);
      const host = await startUntil('connected', hostThat(EXIT), '');
      start(`${connecting()} ${LARGE}; ${ASKS_FOR_END} ${blockedAfter(READ, `ask(); ${sleepsFor(60_000)}`)}`);
      expect(await timeExit(host)).toBeLessThan(PROMPT_MS);
    });

    it('waits for a blocked process whose write is answered behind a large reply', async (test) => {
      const { start, startUntil } = newPlace(test);
      await startUntil('connected', hostThat(EXIT), '');
      const calls = blockedAfter(`${READ}, client.create('/mine')`, `ask(); ${sleepsFor(400)}`);
      const writer = start(`${connecting()} ${LARGE}; ${ASKS_FOR_END} ${calls} await results; await client.close();`);
      expect([await writer.exited, writer.stderr]).toEqual([0, '']);
    });
  },
);
