/** Each check of the contract fails for a call that is made to break it. */
// @module-tag long
import { expect, it } from 'vitest';
import { REPEATABLE } from 'zookeeper-client-ts/internal';
import { InterProcessMutex } from 'zookeeper-recipes-ts';
import { request, wait } from './kinds.fixture.ts';
import { PATH, rowsOf } from './row.fixture.ts';
import { problemsOf, situationsOf } from './situations.fixture.ts';

const read = (client, options) => client.sync('/', options);
const then = (extra) => (client, options) => read(client, options).then(() => void extra(client));
const heldByOther = async ({ other }) => {
  const held = await new InterProcessMutex(other, PATH).acquire();
  return () => held.release();
};

async function problems(situation: string, call: object): Promise<string> {
  const [row] = rowsOf({ make: ({ client }) => client }, { planted: { kind: request, call: read, ...call } });
  const situations = situationsOf(row).filter(({ name }) => name === situation);
  expect(situations).toHaveLength(1);
  return (await problemsOf(row, { situations })).join('\n');
}

it.each([
  ['resolved to 1', 'nothing', { call: async () => 1 }],
  ['resolved before its turn', 'nothing, while it waits', { kind: wait, waitsFor: heldByOther }],
  [
    'did not settle in time',
    'timeoutMs, a silent server',
    { call: (client) => read(client).then(() => new Promise((wake) => client.clock.after(2_000, wake))) },
  ],
  [
    'timed out early',
    'timeoutMs, offline before the call',
    { call: () => Promise.reject({ code: 'OPERATION_TIMEOUT' }) },
  ],
  ['result instead of INVALID_ARGUMENT', 'a number for the options', { call: (client) => read(client) }],
  ['result instead of aborted', 'an abort, then the call', { call: (client) => read(client) }],
  ['CONNECTION_LOSS instead of result', 'a reconnect, a lost reply', { call: (client) => client.zookeeper.sync('/') }],
  ['result instead of SESSION_FAILED', 'withSession, after its session', { call: (_, __, { base }) => read(base) }],
  ['unhandled', 'nothing', { call: then((client) => client.getData('/missing')) }],
  ['left the znode /mine', 'nothing', { call: then((client) => client.create('/mine', { mode: 'EPHEMERAL' })) }],
  ['left a timer', 'nothing', { call: then((client) => client.clock.after(60_000, () => undefined)) }],
  ['left a watch in the client', 'nothing', { call: then((client) => client.getChildren('/', { watcher() {} })) }],
  [
    'left a watch on the server',
    'nothing',
    { call: (client) => client.addWatch('/', () => undefined).then(() => client.removeWatches('/', { local: true })) },
  ],
  [
    'left a listener on its signal',
    'a signal that never aborts',
    { call: async (_, { signal }) => signal.addEventListener('abort', () => undefined) },
  ],
  [
    'took effect 2 times',
    'a reconnect, a lost reply',
    {
      call: async (client) => void (await client.create('/n-', { mode: 'PERSISTENT_SEQUENTIAL', ...REPEATABLE })),
      applied: (stage) => stage.childrenAt('/').filter((name) => name.startsWith('n-')).length,
    },
  ],
  [
    'took effect 1 times',
    'the call, then the opposite',
    {
      call: (client) => read(client).then(() => client.ensurePath('/n')),
      opposite: (client) => client.delete('/n', { quietly: true }),
      applied: (stage) => stage.has('/n'),
    },
  ],
])('the check "%s" fails in the situation "%s"', async (problem, situation, call) => {
  expect(await problems(situation, call)).toContain(problem);
});
