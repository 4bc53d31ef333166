/** Every place where a server takes a password. An empty one admits nobody, and the log names it. */
// @module-tag long
import { createHash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { Permission, ZooKeeper } from 'zookeeper-client-ts';
import { TestingServer } from 'zookeeper-server-ts/testing';
import { ConfiguredServer } from './configured-servers.fixture.ts';

const digestOf = (credentials: string, algorithm = 'sha1'): string =>
  `${credentials.split(':')[0]}:${createHash(algorithm).update(credentials).digest('base64')}`;
const only = (id: string) => [{ perms: Permission.ALL, id: { scheme: 'digest', id } }];

function useJaas({ folder }: ConfiguredServer, text: string, flags = ''): void {
  const file = join(folder, 'jaas.conf');
  writeFileSync(file, text);
  vi.stubEnv('SERVER_JVMFLAGS', `-Djava.security.auth.login.config=${file} ${flags}`);
  onTestFinished(() => void vi.unstubAllEnvs());
}

async function logIn(connectString: string, username: string, password: string): Promise<string> {
  await using client = new ZooKeeper({ connectString, sasl: { mechanism: 'DIGEST-MD5', username, password } });
  return await client.getData('/').then(
    () => 'OK',
    ({ code }) => code,
  );
}

const SUPER_PASSWORD = 'SASLAuthenticationProvider.superPassword';

it.each([
  { place: 'zoo.cfg', line: `${SUPER_PASSWORD}=` },
  { place: 'zoo.cfg, as blanks', line: `${SUPER_PASSWORD} = \t` },
  { place: 'zoo.cfg, beside an account', line: `${SUPER_PASSWORD}=`, account: 'user_super="other"' },
  { place: 'a Java property', flags: `-Dzookeeper.${SUPER_PASSWORD}=` },
  { place: 'a Java property without =', flags: `-Dzookeeper.${SUPER_PASSWORD}` },
  { place: 'a JAAS file', account: 'user_super=""' },
  { place: 'a property that a JAAS file refers to', account: `user_super="\${pw}"`, flags: '-Dpw=' },
])('an empty SASL password in $place admits nobody', async ({ line = '', account = '', flags }) => {
  const server = await ConfiguredServer.alone(line);
  useJaas(server, `Server { M required user_bob="secret" ${account}; };`, flags);
  const { connectString } = (await server.start()).running;
  expect(await logIn(connectString, 'super', '')).toBe('AUTH_FAILED');
  expect(await logIn(connectString, 'bob', 'secret')).toBe('OK');
  expect(server.lines.join('\n')).toMatch(/superPassword.*"super" has an empty password/);
});

it('an empty SASL password in the options of a program admits nobody', async () => {
  await using server = await TestingServer.start({ sasl: { mechanism: 'DIGEST-MD5', users: { eve: '' } } });
  expect(await logIn(server.connectString, 'eve', '')).toBe('AUTH_FAILED');
});

it.each([
  ['super:', 'sha1'],
  ['super', 'sha1'],
  ['root:', 'sha256'],
  [':', 'sha1'],
])('the superDigest of %j with %s makes no super user, on either port', async (credentials, algorithm) => {
  const server = await ConfiguredServer.alone(
    `DigestAuthenticationProvider.superDigest=${digestOf(credentials, algorithm)}`,
    `DigestAuthenticationProvider.digestAlg=${algorithm}`,
    'admin.snapshot.enabled=true',
  );
  const client = await (await server.start()).connect();
  await client.create('/closed', { acl: only('a:b') });
  await client.addAuth('digest', credentials);
  await expect(client.getData('/closed')).rejects.toMatchObject({ code: 'NO_AUTH' });
  const headers = { authorization: `digest ${credentials}` };
  expect((await fetch(`${server.adminUrl}/commands/snapshot`, { headers })).status).toBe(401);
  expect(server.lines.join('\n')).toMatch(/superDigest.*empty password/);
});

it.each([
  ['snapshot', 'GET'],
  ['restore', 'POST'],
])("%s refuses an empty password that the root's ACL would accept", async (command, method) => {
  const server = await ConfiguredServer.alone(`admin.${command}.enabled=true`);
  await (await (await server.start()).connect()).setACL('/', only(digestOf('bob:')));
  const headers = { authorization: 'digest bob:' };
  expect((await fetch(`${server.adminUrl}/commands/${command}`, { method, headers })).status).toBe(401);
});

const QUORUM_SASL = ['quorum.auth.enableSasl=true', 'quorum.auth.learnerRequireSasl=true'];
const quorumJaas = (accepted: string, shown: string): string =>
  `QuorumServer { M required user_zk="${accepted}"; }; QuorumLearner { M required username=zk password="${shown}"; };`;

it('a member warns of an empty password among the accounts of other members', async () => {
  const [server] = await ConfiguredServer.three(...QUORUM_SASL);
  useJaas(server, quorumJaas('', 'secret'));
  expect((await server.start()).lines.join('\n')).toMatch(/QuorumServer.*"zk" has an empty password/);
});

it('a member does not dial with an empty password, because anybody could pose as its leader', async () => {
  const [server] = await ConfiguredServer.three(...QUORUM_SASL);
  useJaas(server, quorumJaas('secret', ''));
  await expect(server.start()).rejects.toThrow(/QuorumLearner.*the password is empty/);
  const quorumSasl = {
    accounts: { mechanism: 'DIGEST-MD5', users: {} },
    credentials: { mechanism: 'DIGEST-MD5', username: 'zk', password: '' },
    required: true,
  } as const;
  await expect(TestingServer.start({ quorumSasl })).rejects.toThrow('the password is empty');
});
