import { expect, it } from 'vitest';
import { TestingCluster } from '../testing/testing-cluster.ts';
import { TestingServer } from '../testing/testing-server.ts';
import { ZooKeeperServer } from './zookeeper-server.ts';

it.each([
  ['port', 'did you mean clientPort?'],
  ['tickTime', 'did you mean tickTimeMs?'],
  ['datadir', 'did you mean dataDir?'],
  ['colour', 'leave it out'],
])('an option %s is refused, unless it is undefined: %s', async (name, advice) => {
  await expect(TestingServer.start({ [name]: 1 })).rejects.toMatchObject({
    name: 'ConfigError',
    message: `TestingServer.start(options) has no option "${name}": ${advice}`,
  });
  await (await TestingServer.start({ [name]: undefined })).close();
});

it('a port in the place of the options is refused', async () => {
  await expect(TestingServer.start(2181 as never)).rejects.toThrow('did you mean { clientPort: 2181 }?');
});

it('a cluster and a server with a folder refuse an unknown option too', async () => {
  await expect(TestingCluster.start(1, { observers: 0, maxSessionTimeoutMs: 1 } as never)).rejects.toThrow(
    'TestingCluster.start(voters, options) has no option "maxSessionTimeoutMs"',
  );
  await expect(ZooKeeperServer.start({ dataDir: '\0', clientPort: 0, snapcount: 5 } as never)).rejects.toThrow(
    'ZooKeeperServer.start(options) has no option "snapcount": did you mean snapCount?',
  );
});
