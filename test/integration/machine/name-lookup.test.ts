/** A DNS outage must not block the thread pool or end a quorum. The resolvers and system files here are mocks. */
import { afterEach, beforeEach, expect, it, vi } from 'vitest';

const system = vi.hoisted(() => ({
  lookup: vi.fn(),
  files: new Map<string, string>(),
  records: new Map<string, string[]>(),
}));

vi.mock('node:dns', () => ({
  promises: {
    lookup: system.lookup,
    Resolver: class {
      resolve4 = async (name: string) => system.records.get(name) ?? [];
      resolve6 = async () => [];
      cancel = () => undefined;
    },
  },
}));
vi.mock('node:fs', () => ({ readFileSync: (file: string) => system.files.get(file.replace(/.*[\\/]/, '')) ?? '' }));
// Fake timers don't replace this module by themselves.
vi.mock('node:timers/promises', () => ({ setTimeout: (ms: number) => new Promise((done) => setTimeout(done, ms)) }));

const V4 = { address: '192.0.2.1', family: 4 };
const V6 = { address: '2001:db8::1', family: 6 };
let addressesOf: (name: string) => Promise<unknown>;

beforeEach(async () => {
  vi.resetModules();
  ({ addressesOf } = await import('../../../server/src/node/name-lookup.ts'));
  system.lookup.mockReset().mockReturnValue(new Promise(() => undefined));
  system.files.clear();
  system.records.clear();
  vi.useFakeTimers();
});

afterEach(() => void vi.useRealTimers());

/** The addresses of the names, or their errors, after all time limits have passed. */
async function lookUp(...names: string[]): Promise<unknown[]> {
  const outcomes = Promise.all(names.map((name) => addressesOf(name).catch((error) => error)));
  await vi.advanceTimersByTimeAsync(5000);
  return outcomes;
}

it('look-ups that hang use one thread, and each fails with its name', async () => {
  const names = ['zk1', 'zk2', 'zk3', 'zk4', 'zk5'];
  expect(await lookUp(...names)).toMatchObject(
    names.map((name) => ({ code: 'EAI_AGAIN', message: expect.stringContaining(name) })),
  );
  expect(system.lookup).toHaveBeenCalledTimes(1);
});

it('the hosts file answers while another look-up hangs, IPv4 first', async () => {
  system.files.set('hosts', `${V6.address} zk2\n${V4.address} alias ZK2\n192.0.2.9 other # zk2\n`);
  expect((await lookUp('zk1', 'zk2'))[1]).toEqual([V4, V6]);
});

it('DNS answers with the search list of resolv.conf while another look-up hangs', async () => {
  system.files.set('resolv.conf', 'search a.test b.test\noptions ndots:5\n');
  system.records.set('zk2.service.b.test', [V4.address]).set('zk2.service', ['192.0.2.9']);
  expect((await lookUp('zk1', 'zk2.service'))[1]).toEqual([V4]);
});

it('a name keeps its last addresses when its look-up fails or hangs', async () => {
  system.lookup.mockResolvedValueOnce([V6, V4]).mockRejectedValueOnce(new Error('no answer'));
  for (let i = 0; i < 3; i++) expect(await lookUp('zk1')).toEqual([[V4, V6]]);
  expect(system.lookup).toHaveBeenCalledTimes(3);
});
