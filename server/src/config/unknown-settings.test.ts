import { expect, it } from 'vitest';
import { propertiesOfJvmFlags } from 'zookeeper-protocol-ts/internal';
import { parseZooCfg } from './zoo-cfg.ts';

const stores = (family: string) => [`${family}.keyStore.location=/k`, `${family}.trustStore.location=/t`];
/** A member on which every family of TLS settings is in use. */
const BASE = [
  ...['dataDir=/d', 'secureClientPort=1', 'server.1=a:1:2', 'server.2=b:1:2', 'sslQuorum=true'],
  'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider',
  'metricsProvider.httpsPort=2',
  ...['ssl', 'ssl.quorum', 'metricsProvider.ssl'].flatMap(stores),
];

function parse(line: string) {
  const isFlag = line.startsWith('-D');
  const { config, warnings } = parseZooCfg([...BASE, isFlag ? '' : line].join('\n'), {
    file: 'zoo.cfg',
    readMyid: () => '1',
    properties: propertiesOfJvmFlags(isFlag ? line : ''),
  });
  return { warnings, config: { ...config, initialConfiguration: '', systemProperties: '' } };
}

it.each([
  ['requireClientAuthScheme=sasl', 'sessionRequireClientSASLAuth=true'],
  ['-Dzookeeper.requireClientAuthScheme=sasl', 'sessionRequireClientSASLAuth=true'],
  ['zookeeper.requireClientAuthScheme=sasl', 'sessionRequireClientSASLAuth=true'],
  ['sessionRequireClientSaslAuth=true', 'sessionRequireClientSASLAuth?'],
  ['zookeeper.sessionRequireClientSASLAuth=true', 'it is called sessionRequireClientSASLAuth'],
  ['-Dzookeeper.quorum.auth.serverRequireSasl=true', 'from zoo.cfg only'],
  ['-Dzookeeper.secureClientPort=3', 'from zoo.cfg only'],
  ['sasl.client=true', 'enforce.auth.enabled'],
  ['ssl.client.enable=true', 'secureClientPort'],
  ['client.secure=true', 'secureClientPort'],
  ['ssl.keystore.password=hush', 'ssl.keyStore.password?'],
  ['ssl.key.password=hush', 'ssl.keyStore.password'],
  ['ssl.cipher.suites=a', 'ssl.ciphersuites?'],
  ['ssl.endpoint.identification.algorithm=HTTPS', 'ssl.hostnameVerification'],
  ['ssl.crl.enable=true', 'there is no revocation'],
  ['ssl.quorum.enable=true', 'sslQuorum=true'],
  ['ssl.quorum.authProvider=mine', 'sslQuorum=true'],
  ['metricsProvider.ssl.clientAuth=none', 'metricsProvider.ssl.need.client.auth'],
  ['quorum.auth.learner.loginContext=A', 'quorum.auth.learner.saslLoginContext'],
  ['X509AuthenticationProvider.clientCertIdType=SAN', "the certificate's subject"],
])('%s starts, protects nothing, and leads to %s', (line, remedy) => {
  const { config, warnings } = parse(line);
  expect(warnings).toEqual([expect.stringMatching(/protects nothing(?!.*hush)/)]);
  expect(warnings[0]).toContain(remedy);
  expect(config).toEqual(parse('').config);
});

it('any other misspelt key leads to the right one', () => {
  expect(parse('maxClientCxns=5').warnings).toEqual([
    expect.stringMatching(/does not know.*did you mean maxClientCnxns\?$/),
  ]);
});
