/** Reads one family of settings: `ssl.*`, `ssl.quorum.*` or `metricsProvider.ssl.*` (Java's `X509Util`). */
import { badSetting, type Setting } from './settings.ts';
import type { ServerTlsOptions, TlsStore } from './tls-options.ts';

/** Longest first. */
const FAMILIES = ['metricsProvider.ssl.', 'ssl.quorum.', 'ssl.'] as const;
export type SslFamily = (typeof FAMILIES)[number];

/** The family of a setting that this file reads. Other names cause a warning, like any unknown setting. */
export const sslFamilyOf = ({ key }: Setting): SslFamily | undefined =>
  SSL_KEYS.has(key) ? FAMILIES.find((prefix) => key.startsWith(prefix)) : undefined;

const OF_STORES = ['location', 'type', 'password', 'passwordPath'].flatMap((part) => [
  `keyStore.${part}`,
  `trustStore.${part}`,
]);
const OF_ALL = [
  ...[...OF_STORES, 'keyStore.keyLocation', 'protocol', 'enabledProtocols', 'ciphersuites', 'sslProvider'],
  ...['hostnameVerification', 'clientHostnameVerification', 'handshakeDetectionTimeoutMillis'],
];
const OF_SOCKETS = [...OF_ALL, 'clientAuth', 'crl', 'ocsp', 'allowReverseDnsLookup', 'context.supplier.class'];

export const SSL_KEYS: ReadonlySet<string> = new Set([
  ...[...OF_SOCKETS, 'authProvider'].map((name) => `ssl.${name}`),
  ...OF_SOCKETS.map((name) => `ssl.quorum.${name}`),
  ...[...OF_ALL, 'need.client.auth', 'want.client.auth'].map((name) => `metricsProvider.ssl.${name}`),
]);

/** Follows each setting of the family, or refuses it by name. @throws ConfigError */
export function readSslSettings(settings: readonly Setting[], family: SslFamily): ServerTlsOptions {
  const given = new FamilySettings(settings, family);
  for (const [name, accepted, why] of RESTRICTED) given.matching(name, accepted, why);
  const protocol = given.matching('protocol', /^TLS(v1\.[23])?$/, 'must be TLSv1.2 or TLSv1.3');
  const detectionMs = given.matching('handshakeDetectionTimeoutMillis', /^[+-]?\d{1,9}$/, 'must be a whole number');
  return {
    keyStore: storeOf(given, 'keyStore'),
    trustStore: storeOf(given, 'trustStore'),
    clientAuth: family === 'metricsProvider.ssl.' ? clientAuthOfJetty(given) : clientAuthOf(given),
    hostnameVerification: given.flag('hostnameVerification'),
    clientHostnameVerification: given.flag('clientHostnameVerification'),
    enabledProtocols: given.list('enabledProtocols') ?? protocolsOf(protocol, family),
    ciphersuites: given.list('ciphersuites'),
    handshakeDetectionTimeoutMs: Number(detectionMs) > 0 ? Number(detectionMs) : undefined,
  };
}

/** Reads only the clients' trust store, for a server whose client ports have no TLS. @throws ConfigError */
export function readClientTrustStore(settings: readonly Setting[]): TlsStore | undefined {
  const given = new FamilySettings(settings, 'ssl.');
  const trustStore = storeOf(given, 'trustStore');
  if (trustStore !== undefined) for (const [name, accepted, why] of RESTRICTED) given.matching(name, accepted, why);
  return trustStore;
}

const NO_REVOCATION = 'is not supported: revoked certificates would be accepted';

/** Settings with the only values that this server can follow. */
const RESTRICTED: readonly (readonly [name: string, accepted: RegExp, why: string])[] = [
  ['crl', /^false$/i, NO_REVOCATION],
  ['ocsp', /^false$/i, NO_REVOCATION],
  [
    'allowReverseDnsLookup',
    /^false$/i,
    'is not supported: a certificate must name the address, or a host of the server lines',
  ],
  ['context.supplier.class', /^$/, 'a Java class can not be loaded'],
  ['authProvider', /^x509$/, 'only x509 is supported: a Java class can not be loaded'],
  ['sslProvider', /^(JDK|OPENSSL|OPENSSL_REFCNT)$/, 'must be JDK, OPENSSL or OPENSSL_REFCNT'],
];

/** As in ZooKeeper 3.9, `TLSv1.3` includes 1.2 between servers only. */
function protocolsOf(protocol: string | undefined, family: SslFamily): string[] | undefined {
  return protocol === 'TLSv1.2' || (protocol === 'TLSv1.3' && family !== 'ssl.quorum.') ? [protocol] : undefined;
}

function storeOf(given: FamilySettings, store: 'keyStore' | 'trustStore'): TlsStore | undefined {
  const [location, type, password, passwordPath] = ['location', 'type', 'password', 'passwordPath'].map(
    (part) => given.take(`${store}.${part}`)?.value,
  );
  const key = store === 'keyStore' ? given.take('keyStore.keyLocation') : undefined;
  if (location !== undefined) return { location, type, password, passwordPath, ...(key && { keyLocation: key.value }) };
  if (key !== undefined)
    throw badSetting(key, `needs ${key.key.replace(/keyLocation$/, 'location')} for the certificate`);
  return undefined;
}

function clientAuthOf(given: FamilySettings): ServerTlsOptions['clientAuth'] {
  const value = given.matching('clientAuth', /^(need|want|none)$/i, 'must be need, want or none')?.toLowerCase();
  return value === 'want' || value === 'none' ? value : 'need';
}

function clientAuthOfJetty(given: FamilySettings): ServerTlsOptions['clientAuth'] {
  const [needs = true, wants = true] = [given.flag('need.client.auth'), given.flag('want.client.auth')];
  if (needs) return 'need';
  return wants ? 'want' : 'none';
}

/** The settings of one family. An empty value counts as not set. */
class FamilySettings {
  readonly #byName: Map<string, Setting>;

  constructor(settings: readonly Setting[], family: SslFamily) {
    const ofFamily = settings.filter((setting) => sslFamilyOf(setting) === family);
    this.#byName = new Map(ofFamily.map((setting) => [setting.key.slice(family.length), setting]));
  }

  take(name: string): Setting | undefined {
    const setting = this.#byName.get(name);
    return setting?.value === '' ? undefined : setting;
  }

  matching(name: string, accepted: RegExp, why: string): string | undefined {
    const setting = this.take(name);
    if (setting !== undefined && !accepted.test(setting.value)) throw badSetting(setting, why);
    return setting?.value;
  }

  flag(name: string): boolean | undefined {
    const value = this.matching(name, /^(true|false)$/i, 'must be true or false');
    return value === undefined ? undefined : value.toLowerCase() === 'true';
  }

  list(name: string): string[] | undefined {
    return this.matching(name, /\w/, 'must be a list of names')?.match(/[^\s,]+/g) ?? undefined;
  }
}
