/** Who gets into a testing cluster, on each member and after a change of leader. */
// @module-tag long
import { expect, it } from 'vitest';
import { CREATOR_ALL_ACL, connect, ZooKeeper } from 'zookeeper-client-ts';
import { createCertificateAuthority, TestingCluster } from 'zookeeper-server-ts/testing';

const mechanism = 'DIGEST-MD5';
const sasl = { mechanism, users: { alice: 'a', bob: 'b' } } as const;
const as = (username: string, password = username.slice(0, 1)) => ({ mechanism, username, password }) as const;

/** What a read of `/alice` gives on each member. */
function readEverywhere(cluster: TestingCluster, options: object): Promise<string[]> {
  const read = async (server: number): Promise<string> => {
    await using zookeeper = new ZooKeeper({ connectString: cluster.connectStringOf(server), ...options });
    await zookeeper.sync('/');
    return String((await zookeeper.getData('/alice')).data);
  };
  return Promise.all(cluster.servers.map((server) => read(server).catch(({ code }) => code)));
}

it.each([
  {
    name: 'TLS',
    options: { tls: true },
    login: (cluster: TestingCluster, user: string) => ({
      tls: cluster.certificateAuthority.issue({ subject: `CN=${user}` }),
    }),
    stranger: 'CONNECTION_LOSS',
  },
  {
    name: 'SASL',
    options: { sasl, requiredAuthSchemes: ['sasl'] },
    login: (_: TestingCluster, user: string) => ({ sasl: as(user) }),
    stranger: 'AUTH_FAILED',
  },
  {
    name: 'SASL inside TLS, and SASL between the members',
    options: {
      tls: { clientAuth: 'none' },
      sasl,
      requiredAuthSchemes: ['sasl'],
      quorumSasl: { accounts: { mechanism, users: { zk: 'z' } }, credentials: as('zk'), required: true },
    },
    login: (cluster: TestingCluster, user: string) => ({
      tls: { ca: cluster.certificateAuthority.cert },
      sasl: as(user),
    }),
    stranger: 'CONNECTION_LOSS',
  },
] as const)(
  '$name: a client keeps its session and identity under a new leader',
  async ({ options, login, stranger }) => {
    await using cluster = await TestingCluster.start(3, { observers: 1, ...options });
    await using alice = await connect(cluster.connectString, login(cluster, 'alice'));
    const { sessionId } = alice;
    await alice.create('/alice', { data: 'before', acl: CREATOR_ALL_ACL });

    const old = cluster.leader;
    await cluster.kill(old);
    await cluster.newLeader({ not: old });
    await alice.setData('/alice', 'after');
    expect(alice.sessionId).toBe(sessionId);

    await cluster.restart(old);
    await cluster.established();
    expect(await readEverywhere(cluster, login(cluster, 'alice'))).toEqual(Array(4).fill('after'));
    expect(await readEverywhere(cluster, login(cluster, 'bob'))).toEqual(Array(4).fill('NO_AUTH'));
    expect(await readEverywhere(cluster, {})).toEqual(Array(4).fill(stranger));
  },
);

it('all members refuse a wrong password', async () => {
  await using cluster = await TestingCluster.start(3, { sasl });
  expect(await readEverywhere(cluster, { sasl: as('alice', 'wrong') })).toEqual(Array(3).fill('AUTH_FAILED'));
});

it('faults strike requests inside TLS', async () => {
  await using cluster = await TestingCluster.start(3, { tls: true });
  const tls = cluster.certificateAuthority.issue({ subject: 'CN=alice' });
  await using client = await connect(cluster.connectString, { tls });
  cluster.next('create').refuse('QUOTA_EXCEEDED');
  await expect(client.create('/a')).rejects.toMatchObject({ code: 'QUOTA_EXCEEDED' });
});

it('a cluster uses a given certificate, and then has no authority', async () => {
  const tls = (await createCertificateAuthority()).issue({ subject: 'CN=zk', hosts: ['127.0.0.1'] });
  await using cluster = await TestingCluster.start(1, { tls, clientPortUnification: true });
  for (const options of [{ tls }, {}]) expect(await readEverywhere(cluster, options)).toEqual(['NO_NODE']);
  expect(() => cluster.certificateAuthority).toThrow('start it with tls: true');
});

it.each([{ sasl: true }, { tls: 'yes' }, { tls: { clientAuth: 'maybe' } }, { clientPortUnification: true }])(
  'a cluster refuses %j',
  (options) => expect(TestingCluster.start(3, options as never)).rejects.toMatchObject({ code: 'CONFIG' }),
);

it.each(['quorumTls', 'secureClientPort'])('a cluster refuses the option %s', async (name) => {
  await expect(TestingCluster.start(1, { [name]: 0 })).rejects.toThrow(`has no option "${name}"`);
});
