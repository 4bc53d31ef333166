/** DIGEST-MD5 beside Apache's server, its client and kazoo. */
import { appendFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { CREATOR_ALL_ACL, connect, ZooKeeper } from 'zookeeper-client-ts';
import { whyNoApacheZooKeeper, whyNotWithout } from '../../support/apache/apache-zookeeper.ts';
import { expectOneTree, Writers } from '../../support/ensemble/ensemble-checks.fixture.ts';
import { EnsembleOfProcesses, ours, settingsWith } from '../../support/ensemble/ensemble-processes.fixture.ts';
import { leadInTurn, mixedRunners, PROVIDER, QUORUM_STEPS, run, zkCli } from './peers.fixture.ts';

const missing = whyNoApacheZooKeeper() ?? whyNotWithout('SASL', ['/usr/lib/python3/dist-packages/puresasl']);
if (missing !== undefined) console.warn(`interop/sasl/digest-md5 is skipped: ${missing}`);

const USERS = { bob: 'hush', jürgen: 'hush-ü', 日本: 'hush-語', 'a b,c=d': 'hush"\\' };
const MODULE = 'org.apache.zookeeper.server.auth.DigestLoginModule required';
const ACCOUNTS = Object.entries(USERS).map(([name, password]) => `"user_${name}"=${JSON.stringify(password)}`);
const JAAS = `
Server { ${MODULE} ${ACCOUNTS.join(' ')}; };
Client { ${MODULE} username="jürgen" password="hush-ü"; };
Wrong { ${MODULE} username="bob" password="hush-wrong"; };
QuorumServer { ${MODULE} user_zk="hush-quorum"; };
QuorumLearner { ${MODULE} username="zk" password="hush-quorum"; };`;
const KAZOO = `
import sys
from kazoo.client import KazooClient
from kazoo.security import CREATOR_ALL_ACL
client = KazooClient(sys.argv[1], sasl_options={'mechanism': 'DIGEST-MD5', 'username': 'bob', 'password': 'hush'})
client.start(100)
print(client.get_acls(client.create('/kazoo', sequence=True, acl=CREATOR_ALL_ACL))[0][0].id)
client.stop()`;

describe.skipIf(missing !== undefined)('DIGEST-MD5', () => {
  let folder: string;
  let flags: string[];
  beforeAll(async () => {
    folder = await mkdtemp(join(tmpdir(), 'sasl-'));
    await writeFile(join(folder, 'jaas.conf'), JAAS);
    flags = [`-Djava.security.auth.login.config=${folder}/jaas.conf`];
  });
  afterAll(() => rm(folder, { recursive: true, force: true }));

  describe('in a mixed ensemble that requires it of servers and clients', () => {
    let ensemble: EnsembleOfProcesses;
    beforeAll(async () => {
      const settings = settingsWith('syncLimit=50', PROVIDER, 'sessionRequireClientSASLAuth=true', ...QUORUM_STEPS);
      ensemble = await EnsembleOfProcesses.prepare({ runners: mixedRunners(flags), settings });
      await leadInTurn(ensemble);
    });
    afterAll(() => ensemble.stop());

    it.each([1, 2, 3])('server %i admits our client with the right password only', async (id) => {
      const { connectString } = ensemble.member(id);
      for (const [username, password] of Object.entries(USERS)) {
        const sasl = { mechanism: 'DIGEST-MD5', username, password } as const;
        await using zk = new ZooKeeper({ connectString, sasl });
        await zk.create(`/${id}${username}`, { acl: CREATOR_ALL_ACL });
        expect((await zk.getACL(`/${id}${username}`)).acl).toMatchObject([{ id: { scheme: 'sasl', id: username } }]);
        await expect(connect(connectString, { sasl: { ...sasl, password: 'hush-no' } })).rejects.toThrow(
          'rejected the credentials',
        );
      }
      await using stranger = new ZooKeeper({ connectString });
      await expect(stranger.exists('/')).rejects.toThrow('the server requires SASL');
    });

    it('zkCli.sh and kazoo log in to our server, which shows no password', async () => {
      const own = ensemble.member(1);
      expect(await zkCli(own.connectString, flags, 'whoami')).toMatch(/sasl: j.rgen/);
      expect(await zkCli(own.connectString, [...flags, '-Dzookeeper.sasl.clientconfig=Wrong'], 'whoami')).not.toContain(
        'sasl: ',
      );
      for (const { connectString } of [own, ensemble.member(2)]) {
        expect((await run('/usr/bin/python3', ['-c', KAZOO, connectString])).stdout).toContain(
          "scheme='sasl', id='bob'",
        );
      }
      expect([await own.output(), await own.ask('conf'), await own.ask('envi')].join()).not.toContain('hush');
    });

    it('zkserver status needs no JAAS file', async () => {
      const [node, zkserver, , zooCfg] = ours(join(ensemble.member(1).folder, 'zoo.cfg'));
      expect((await run(node, [zkserver, 'status', zooCfg])).stdout).toContain('Mode: ');
    });
  });

  it('is switched on in a mixed ensemble, one server at a time, under writes', async () => {
    await using ensemble = await EnsembleOfProcesses.start({ runners: mixedRunners(flags) });
    await using writers = await Writers.start(ensemble.connectString, '/written', { pauseMs: 10 });
    for (const step of QUORUM_STEPS) {
      for (const member of ensemble.members) {
        await appendFile(join(member.folder, 'zoo.cfg'), `${step}\n`);
        await ensemble.restart(member);
        await ensemble.untilServing();
        await writers.go(10);
      }
    }
    await expectOneTree(ensemble, await writers.stop());
  });

  it('names the cause on both sides when a step was skipped', async () => {
    const [own] = mixedRunners(flags);
    await using ensemble = await EnsembleOfProcesses.prepare({ runners: [own, own] });
    const [plain, secured] = ensemble.members;
    await appendFile(join(secured.folder, 'zoo.cfg'), QUORUM_STEPS.join('\n'));
    await Promise.all([ensemble.restart(plain), ensemble.restart(secured)]);
    await expect.poll(() => plain.output()).toContain('the peer asks for authentication');
    await expect.poll(() => secured.output()).toContain('the peer does not authenticate');
    expect([await plain.mode(), await secured.mode()]).toEqual(['none', 'none']);
  });
});
