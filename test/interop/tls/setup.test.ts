/** Other programs judge the certificates of `zkserver setup`, after a renewal. */
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ZooKeeperServer } from 'zookeeper-server-ts';
import { readZooCfg } from '../../../server/src/node/zkserver/zoo-cfg-file.ts';
import { root, run } from '../../support/process/user.fixture.ts';
import { useFreePorts } from '../../support/server/set-up.fixture.ts';
import { lacksJavaTls, WITH_NETTY } from './netty.fixture.ts';

const zkserver = (...words) => run(process.execPath, [join(root, 'dist/zkserver.js'), ...words], { cwd: root });

describe.skipIf(lacksJavaTls)('the certificates of zkserver setup', () => {
  let out: string;
  beforeEach(() => {
    out = mkdtempSync(join(tmpdir(), 'setup-'));
  });
  afterEach(() => rmSync(out, { recursive: true }));

  async function setUp(...hosts) {
    for (let n = 0; n < 2; n++) await zkserver('setup', '--out', out, ...hosts);
  }

  it("pass OpenSSL's strict check, and a client's is no member's", async () => {
    await setUp('zk1', '192.0.2.2', '2001:db8::3');
    const verify = (words) =>
      run('openssl', `verify -x509_strict -check_ss_sig -auth_level 3 ${words}`.split(' '), { cwd: out });
    const members = [
      '-verify_hostname zk1 zk1',
      '-verify_ip 192.0.2.2 192.0.2.2',
      '-verify_ip 2001:db8::3 2001_db8__3',
    ];
    for (const member of members)
      for (const purpose of ['sslserver', 'sslclient'])
        expect(await verify(`-trusted zk1/trusted-members.pem -purpose ${purpose} ${member}/server.pem`)).toContain(
          ': OK',
        );
    for (const file of ['application/client.pem', 'operator/client.pem']) {
      expect(await verify(`-trusted zk1/trusted-clients.pem -purpose sslclient ${file}`)).toContain(': OK');
      await expect(verify(`-trusted zk1/trusted-members.pem ${file}`)).rejects.toThrow('unable to get local issuer');
    }
  });

  it.each(['localhost', '127.0.0.1'])("let Java's client connect to %s", async (host) => {
    await setUp(host);
    await useFreePorts(out);
    const [zooCfg, cwd] = [join(out, host, 'zoo.cfg'), join(out, 'application')];
    await zkserver('initialize', '--configfile', zooCfg);
    await using _server = await ZooKeeperServer.start((await readZooCfg(zooCfg)).config);
    await expect.poll(() => zkserver('status', zooCfg)).toContain('Mode: ');
    const servers = readFileSync(join(cwd, 'connect-string'), 'utf8').trim();
    const words = ['-server', servers, '-client-configuration', 'client.properties', 'whoami'];
    const env = { CLIENT_JVMFLAGS: `-XX:TieredStopAtLevel=1 ${WITH_NETTY}` };
    expect(await run('/usr/share/zookeeper/bin/zkCli.sh', words, { cwd, env })).toContain('x509: CN=application');
  });
});
