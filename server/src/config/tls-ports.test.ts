import { expect, it } from 'vitest';
import { completeConfig } from './config.ts';
import { parseZooCfg } from './zoo-cfg.ts';

const stores = (family: string) => `${family}.keyStore.location=/k.jks ${family}.trustStore.location=/t.jks`;
const SECURE = `secureClientPort=2281 ${stores('ssl')}`;
const MEMBER = 'server.1=a:1:2 server.2=b:1:2 server.3=c:1:2';
const PROMETHEUS = 'metricsProvider.className=org.apache.zookeeper.metrics.prometheus.PrometheusMetricsProvider';

const parse = (lines: string, properties: Record<string, string> = {}) =>
  parseZooCfg(`dataDir=/d clientPort=2181 ${lines}`.replaceAll(' ', '\n'), {
    file: 'zoo.cfg',
    readMyid: () => '1',
    properties: new Map(Object.entries(properties)),
  });

it("follows the usual lines of Apache's guide without a warning; zoo.cfg overrides Java properties", () => {
  const { config, warnings } = parse(
    `${SECURE} ${MEMBER} sslQuorum=true ${stores('ssl.quorum')} ssl.clientAuth=WANT ssl.crl=false ssl.authProvider=x509 ` +
      'serverCnxnFactory=org.apache.zookeeper.server.NettyServerCnxnFactory client.certReload=false ' +
      'authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider ssl.protocol=TLSv1.3 ssl.quorum.protocol=TLSv1.3',
    { 'zookeeper.ssl.keyStore.password': 'hush', 'zookeeper.ssl.clientAuth': 'none' },
  );
  expect(warnings).toEqual([]);
  expect(config).toMatchObject({
    secureClientPortAddress: '::',
    tls: {
      keyStore: { location: '/k.jks', password: 'hush' },
      clientAuth: 'want',
      reload: false,
      enabledProtocols: ['TLSv1.3'],
    },
    quorumTls: { clientAuth: 'need', enabledProtocols: undefined },
    sslQuorum: true,
    portUnification: false,
  });
});

it.each([
  'ssl.crl=true',
  'ssl.ocsp=true',
  'ssl.allowReverseDnsLookup=true',
  'ssl.context.supplier.class=a.B',
  'ssl.authProvider=mine',
  'ssl.clientAuth=required',
  'ssl.hostnameVerification=yes',
  'ssl.protocol=SSLv3',
  'authProvider.x509=a.B',
])('refuses %s by name and line', (line) => {
  expect(() => parse(`${SECURE} ${line}`)).toThrow(`zoo.cfg:6: ${line.split('=')[0]}: `);
});

it.each([
  ['secureClientPort=1', 'needs ssl.keyStore.location'],
  ['secureClientPort=1 ssl.keyStore.location=/k', 'needs ssl.trustStore.location'],
  ['secureClientPortAddress=a', 'needs secureClientPort'],
  [`${MEMBER} sslQuorum=true ${stores('ssl')}`, 'needs ssl.quorum.keyStore.location'],
  [
    `${MEMBER} sslQuorum=true ssl.quorum.keyStore.location=/k ssl.quorum.clientAuth=none`,
    'needs ssl.quorum.trustStore',
  ],
  [`${PROMETHEUS} metricsProvider.httpsPort=1`, 'needs metricsProvider.ssl.keyStore.location'],
])('%s %s', (lines, problem) => expect(() => parse(lines)).toThrow(problem));

it.each([
  stores('ssl'),
  'client.portUnification=true',
  'admin.portUnification=true',
  'metricsProvider.httpsPort=1',
  `${MEMBER} portUnification=true`,
])('%s alone leaves the ports plain, with a warning', (lines) => {
  const { config, warnings } = parse(lines);
  expect(config.tls ?? config.quorumTls ?? config.admin?.tls).toBeUndefined();
  expect(warnings[0]).toContain('has no effect');
});

it.each([
  ['', false],
  [`${SECURE} enforce.auth.enabled=true enforce.auth.schemes=x509`, true],
  ['authProvider.x509=org.apache.zookeeper.server.auth.X509AuthenticationProvider', true],
])('with "%s", the scheme x509 exists: %s', (lines, exists) => {
  expect(parse(lines).config.authSchemes?.has('x509')).toBe(exists);
});

it('admin.forceHttps overrides admin.portUnification, and asks for no certificate', () => {
  const { admin } = parse(`admin.forceHttps=true admin.portUnification=true ${stores('ssl.quorum')}`).config;
  expect(admin).toMatchObject({ portUnification: false, tls: { clientAuth: 'none' } });
});

it('metrics have a plain port beside HTTPS only if httpPort is set', () => {
  const lines = `${PROMETHEUS} metricsProvider.httpsPort=1 ${stores('metricsProvider.ssl')}`;
  expect(parse(lines).config.prometheus).toMatchObject({ port: 1, tls: { clientAuth: 'need' } });
  expect(parse(`${lines} metricsProvider.httpPort=2`).config.prometheus).toMatchObject({ port: 2, securePort: 1 });
});

it.each<[object, string]>([
  [{ tls: 'yes' }, 'tls: must be an object'],
  [{ tls: { key: 'k' } }, 'tls: needs either key and cert'],
  [{ tls: { key: 'k', cert: 'c' } }, 'tls: needs ca'],
  [{ tls: { crl: 'x' } }, 'tls.crl: is not supported'],
  [{ tls: { clientAuth: true } }, 'tls.clientAuth: must be'],
  [{ quorumTls: { key: 'k', cert: 'c', clientAuth: 'none' } }, 'quorumTls: needs ca'],
  [{ secureClientPort: 0 }, 'needs the option tls'],
  [{ quorumTls: {}, sslQuorum: false }, 'needs sslQuorum or portUnification'],
  [{ sslQuorum: true }, 'needs the option quorumTls'],
])('refuses the options %j', (options, problem) => {
  expect(() => completeConfig({ dataDir: '/d', clientPort: 0, ...options })).toThrow(problem);
});

const METRICS = `${PROMETHEUS} metricsProvider.httpsPort=1 ${stores('metricsProvider.ssl')} metricsProvider.ssl.need.client.auth=false`;
it.each<[string, object]>([
  [`ssl.protocol=TLSv1.3 ssl.enabledProtocols=TLSv1.2 ${SECURE}`, { tls: { enabledProtocols: ['TLSv1.2'] } }],
  [`sslQuorumReloadCertFiles=false ${MEMBER} sslQuorum=true ${stores('ssl.quorum')}`, { quorumTls: { reload: false } }],
  [`X509AuthenticationProvider.superUser=CN=a\\\\,b ${SECURE}`, { x509SuperUser: 'CN=a\\,b' }],
  [METRICS, { prometheus: { tls: { clientAuth: 'want' } } }],
  [`metricsProvider.ssl.want.client.auth=false ${METRICS}`, { prometheus: { tls: { clientAuth: 'none' } } }],
])('follows %s', (lines, config) => expect(parse(lines).config).toMatchObject(config));

it.each([
  ['clientPort', SECURE],
  ['metricsProvider.httpPort', METRICS],
])('%s=0 beside a TLS port opens a plain port, with a warning', (key, lines) => {
  expect(parse(`${lines} ${key}=0`).warnings).toEqual([
    expect.stringContaining(`${key}: 0 opens a free port without TLS`),
  ]);
  expect(parse(`${key}=0`).warnings).toEqual([]);
});
