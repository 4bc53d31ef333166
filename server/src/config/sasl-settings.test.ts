import { expect, test, vi } from 'vitest';
import { toClientMechanism } from 'zookeeper-protocol-ts/internal';
import { systemHash } from '../node/system-hash.ts';
import { completeConfig } from './config.ts';
import { saslEnvironment } from './sasl-config.ts';
import { parseZooCfg, type ZooCfgOptions } from './zoo-cfg.ts';

const DIGEST = `Server { M required user_bob="b"; }; Other { M required user_eve="e" username=eve password=e; };
  QuorumServer { M required user_zk="q"; }; QuorumLearner { M required username=zk password=q; };`;
const kerberos = (principal: string) =>
  `Server { com.sun.security.auth.module.Krb5LoginModule required principal="${principal}"; };`;
const gssProvider = { accept: () => expect.unreachable() };

const parse = (lines: string, jaas: string | undefined, options: Partial<ZooCfgOptions> = {}) =>
  parseZooCfg(`${lines} dataDir=/d clientPort=1 server.1=a:1:2 server.2=b:1:2`.replaceAll(' ', '\n'), {
    file: 'zoo.cfg',
    properties: new Map(jaas === undefined ? [] : [['java.security.auth.login.config', 'jaas.conf']]),
    readMyid: () => '1',
    readJaasFile: () => jaas ?? '',
    ...options,
  });

test.each([
  ['', { sasl: { users: { bob: 'b' }, allowFailedClients: false }, requiredAuthSchemes: [], quorumSasl: undefined }],
  ['authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider', { authSchemes: new Set(['sasl']) }],
  ['sessionRequireClientSASLAuth=true', { requiredAuthSchemes: ['sasl'] }],
  ['enforce.auth.enabled=true enforce.auth.schemes=digest,sasl', { requiredAuthSchemes: ['digest', 'sasl'] }],
  [
    'superUser=a superUser.2=b allowSaslFailedClients=true',
    { sasl: { superUsers: ['a', 'b'], allowFailedClients: true } },
  ],
  ['sasl.serverconfig=Other SASLAuthenticationProvider.superPassword=s', { sasl: { users: { eve: 'e', super: 's' } } }],
  [
    'quorum.auth.enableSasl=true quorum.auth.server.saslLoginContext=Other',
    { quorumSasl: { accounts: { users: { eve: 'e' } } } },
  ],
  ['letAnySaslUserDoX=all', { anySaslUserId: 'all' }],
  [
    'quorum.auth.enableSasl=true',
    { quorumSasl: { accounts: { users: { zk: 'q' } }, credentials: undefined, required: false } },
  ],
  [
    'quorum.auth.enableSasl=true quorum.auth.learnerRequireSasl=true quorum.auth.learner.saslLoginContext=Other',
    { quorumSasl: { credentials: { username: 'eve' } } },
  ],
])('follows "%s"', (lines, config) => {
  expect(parse(lines, DIGEST)).toMatchObject({ config, warnings: [] });
});

test.each([
  ['sessionRequireClientSASLAuth=true', undefined, 'there is no JAAS file'],
  ['sessionRequireClientSASLAuth=true', '', 'there is no section Server in jaas.conf'],
  ['enforce.auth.enabled=true', DIGEST, 'needs enforce.auth.schemes'],
  ['enforce.auth.enabled=true enforce.auth.schemes=magic', DIGEST, 'magic is not set up'],
  ['sasl.serverconfig=Missing', DIGEST, 'no section Missing'],
  ['quorum.auth.enableSasl=yes', DIGEST, 'neither true nor false'],
  ['quorum.auth.enableSasl=true', '', 'no section QuorumServer'],
  ['quorum.auth.learnerRequireSasl=true', DIGEST, 'needs quorum.auth.enableSasl'],
  ['quorum.auth.enableSasl=true quorum.auth.serverRequireSasl=true', DIGEST, 'needs quorum.auth.learnerRequireSasl'],
  ['fips-mode=true', DIGEST, 'fips-mode: forbids the DIGEST-MD5 accounts'],
  ['', 'Server {', 'jaas.conf:1: expected'],
  ['', kerberos('zk'), 'jaas.conf:1: Krb5LoginModule needs a GSS provider'],
])('refuses "%s" (%#)', (lines, jaas, message) => {
  expect(() => parse(lines, jaas)).toThrow(
    expect.objectContaining({ code: 'CONFIG', message: expect.stringContaining(message) }),
  );
});

test('shortens principals only where it knows the local realm', () => {
  const line = 'kerberos.removeRealmFromPrincipal=true';
  expect(parse(line, kerberos('zk/a@R'), { gssProvider }).config.sasl?.shortNames).toEqual({
    realm: 'R',
    removeHost: false,
    removeRealm: true,
  });
  expect(() => parse(line, kerberos('zk/a'), { gssProvider })).toThrow('needs the local realm');
  expect(() => parse('security.auth_to_local=RULE:[1:$1]', kerberos('zk'), { gssProvider })).toThrow('only DEFAULT');
});

test.each([
  ['', 'zkquorum/localhost'],
  ['quorum.auth.kerberos.servicePrincipal=zk/_HOST', 'zk/zk2'],
])('with "%s", a member asks for a ticket for %s', async (line, principal) => {
  const initiate = vi.fn((_principal: string) => ({
    step: () => ({ complete: false }),
    wrap: vi.fn(),
    unwrap: vi.fn(),
  }));
  const jaas = ['QuorumServer', 'QuorumLearner'].map((name) => kerberos('zk/a@R').replace('Server', name)).join('');
  const lines = `quorum.auth.enableSasl=true quorum.auth.learnerRequireSasl=true ${line}`;
  const { config } = parse(lines, jaas, { gssProvider: { ...gssProvider, initiate } });
  const credentials = config.quorumSasl?.credentials ?? expect.unreachable();
  const environment = saslEnvironment('quorum', { hash: systemHash, random: { next: vi.fn(), bytes: vi.fn() } });
  await toClientMechanism(credentials, environment).initiate({ host: 'zk2' }).step(new Uint8Array());
  expect(initiate.mock.lastCall?.[0]).toBe(principal);
});

const accounts = { mechanism: 'DIGEST-MD5', users: {} };
test.each<[object, string]>([
  [{ sasl: null }, 'sasl: mechanism must be'],
  [{ sasl: { ...accounts, users: { bob: undefined } } }, 'sasl: users must be'],
  [{ sasl: { ...accounts, required: true } }, 'there is no option required'],
  [{ sasl: { ...accounts, superUsers: 'admin' } }, 'sasl.superUsers: not a list'],
  [{ quorumSasl: { accounts } }, 'quorumSasl.required: must be'],
  [{ quorumSasl: { accounts, required: true } }, 'needs quorumSasl.credentials'],
  [{ requiredAuthSchemes: ['sasl'] }, 'sasl is not set up'],
])('refuses the options %j', (options, message) => {
  expect(() => completeConfig({ dataDir: '/d', clientPort: 0, ...options })).toThrow(message);
});
