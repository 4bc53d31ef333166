import { afterAll, beforeEach, expect, it, vi } from 'vitest';
import { TestingCluster } from '../testing/testing-cluster.ts';
import { TestingServer } from '../testing/testing-server.ts';
import { ZooKeeperServer } from './zookeeper-server.ts';

const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
beforeEach(() => void warnings.mockClear());
afterAll(() => warnings.mockRestore());
const told = () => warnings.mock.calls.map(([warning]) => warning.message);

it.each([
  ['port', ': did you mean clientPort?'],
  ['tickTime', ': did you mean tickTimeMs?'],
  ['datadir', ': did you mean dataDir?'],
  ['colour', ''],
])('an option %s is told once%s', async (name, advice) => {
  for (let i = 0; i < 2; i++) await (await TestingServer.start({ [name]: undefined })).close();
  expect(told()).toEqual([`TestingServer.start(options) has no option "${name}", which is ignored${advice}`]);
  expect(warnings.mock.calls[0][0].stack.split('\n')[1]).toContain('unknown-options.test.ts');
});

it('a port in the place of the options is told', async () => {
  await (await TestingServer.start(2181 as never)).close();
  expect(told()).toEqual([expect.stringContaining('did you mean { clientPort: 2181 }?')]);
});

it('is told of a cluster and of a server with a folder, too, and nothing of those that there are', async () => {
  await (await TestingCluster.start(1, { observers: 0, maxSessionTimeoutMs: 1 } as never)).close();
  await expect(ZooKeeperServer.start({ dataDir: '\0', clientPort: 0, snapcount: 5 } as never)).rejects.toThrow();
  expect(told()).toEqual([
    'TestingCluster.start(voters, options) has no option "maxSessionTimeoutMs", which is ignored',
    'ZooKeeperServer.start(options) has no option "snapcount", which is ignored: did you mean snapCount?',
  ]);
});
