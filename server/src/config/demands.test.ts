/** Each setting that demands a login or TLS, written in ways that Java reads as false. */
import { describe, expect, it } from 'vitest';
import { parseZooCfg } from './zoo-cfg.ts';

const stores = (family: string) => [`${family}.keyStore.location=/k`, `${family}.trustStore.location=/t`];
const parse = (...lines: string[]) => parseZooCfg(['dataDir=/d', ...lines].join('\n'), { file: 'zoo.cfg' });

const OF_CLIENTS = ['sessionRequireClientSASLAuth', 'enforce.auth.enabled', 'admin.forceHttps', 'admin.needClientAuth'];

describe.each([
  ...OF_CLIENTS,
  'sslQuorum',
  'quorum.auth.enableSasl',
  'quorum.auth.learnerRequireSasl',
  'quorum.auth.serverRequireSasl',
])('%s', (key) => {
  it.each(['true # note', 'true#note', '"true"', 'true;', 'yes', '1', 'ture', '$DEMAND'])(
    '=%s stops the start',
    (value) => {
      expect(() => parse('clientPort=1', `${key}=${value}`)).toThrow(`zoo.cfg:3: ${key}: "${value}" is neither true`);
    },
  );
});

describe.each(OF_CLIENTS)('%s', (key) => {
  it.each(['false # note', '"false"', 'no', ''])('=%s starts, as in Apache', (value) => {
    expect(parse('clientPort=1', `${key}=${value}`).warnings).toEqual([expect.stringContaining('counts as false')]);
  });
});

it('a demand for certificates stops the start of an AdminServer without HTTPS', () => {
  expect(() => parse('clientPort=1', 'admin.needClientAuth=true')).toThrow('admin.needClientAuth: needs HTTPS');
});

it.each([
  'requireClientAuthScheme=sasl',
  'sessionRequireClientSaslAuth=true',
  'zookeeper.sessionRequireClientSASLAuth=true',
  'enforce.auth.schemes=digest',
  'authProvider.1=org.apache.zookeeper.server.auth.SASLAuthenticationProvider',
  'java.security.auth.login.config=jaas.conf',
  'ssl.clientAuth=need',
  'client.portUnification=true',
])('%s, which closes nothing in Apache either, warns that the server is open', (line) => {
  expect(parse('clientPort=1', line).warnings).toEqual([
    expect.stringMatching(/The server is open to clients without a login or TLS$/),
  ]);
});

it.each([
  [['clientPort=1', 'enforce.auth.enabled=true', 'enforce.auth.schemes=digest'], /open to clients without TLS$/],
  [['secureClientPort=1', 'ssl.clientAuth=none', ...stores('ssl')], /open to clients without a login$/],
  [['secureClientPort=1', ...stores('ssl')], /^(?!.*is open)/],
])('beside %j, the warning claims only what is open', (lines, claim) => {
  expect(parse(...lines, 'requireClientAuthScheme=sasl').warnings).toEqual([expect.stringMatching(claim)]);
});
