// @module-tag long
/** The recipes' warnings about silent wrong results, each in a process of its own: it comes only once. */
import { describe, expect, it } from 'vitest';
import { root, run } from '../../support/process/user.fixture.ts';

async function warningsOf(body: string): Promise<string[]> {
  const program = `
    import * as curator from 'curator-ts';
    import { TestingClock, TestingServer } from 'curator-ts/testing';
    const warnings = [];
    process.removeAllListeners('warning').on('warning', ({ message }) => warnings.push(message));
    const clock = new TestingClock();
    const server = await TestingServer.start({ clock });
    const client = await curator.connect(server.connectString, { clock });
    const pass = (ms) => clock.advance(ms, { waitForHandlers: true });
    ${body}
    await client.close();
    await server.close();
    console.log(JSON.stringify(warnings));`;
  return JSON.parse(await run(process.execPath, ['--input-type=module', '--eval', program], { cwd: root }));
}

/** Who notices that a path is gone, that path, and what happens to `queue`. */
const LOSSES = [
  [
    'a consumer, after a sweep',
    '/q',
    `await client.ensurePath('/q-locks'); queue.onMessage(() => undefined); await queue.put('x'); await pass(120_000);`,
  ],
  [
    'a consumer, after a sweep of the locks',
    '/q-locks',
    `await client.ensurePath('/q'); queue.onMessage(() => undefined); await queue.put('x'); await pass(120_000);`,
  ],
  [
    'a producer, after a sweep',
    '/q',
    `await client.delete('/q/' + (await queue.put('x').then(() => client.getChildren('/q')))[0]);
     await pass(120_000); await queue.put('y');`,
  ],
];

const withQueue = (options: string, body: string) =>
  `const queue = new curator.DistributedQueue(client, '/q', { serializer: curator.string, ${options} });
   ${body} await queue.close();`;

describe.concurrent('a queue whose path is gone', () => {
  it.each(LOSSES)('warns once as %s', async (_, path, body) => {
    const warnings = await warningsOf(withQueue('', `${body} await queue.put('z'); await pass(120_000);`));
    const words = new RegExp(
      `^${path}, which .* is gone: .* or a client has.*keepPaths: true.*one last time.*keepPaths: false`,
    );
    expect(warnings).toEqual([expect.stringMatching(words)]);
  });

  it.each(LOSSES)('does not warn as %s if keepPaths is false', async (_, __, body) =>
    expect(await warningsOf(withQueue('keepPaths: false', body))).toEqual([]),
  );

  it.each([
    ['', 1],
    ['keepPaths: true', 0],
  ])('with {%s}, warns %i times when a client has deleted the path', async (options, count) => {
    const body = `queue.onMessage(() => undefined); await pass(2_000); await client.delete('/q'); await pass(2_000);`;
    expect(await warningsOf(withQueue(options, body))).toHaveLength(count);
  });

  it('does not warn of a path that it never had', async () => {
    const body = `queue.onMessage(() => undefined); await pass(120_000); await queue.put('x'); await pass(2_000);`;
    expect(await warningsOf(withQueue('', body))).toEqual([]);
  });
});
