/**
 * Explains a setting that neither Apache ZooKeeper nor this server reads. Guides and images spread such names, so they
 * don't stop the start. If one sounds like a protection, the warning names the setting that gives it.
 */
import { areSimilar } from 'zookeeper-protocol-ts/internal';
import { NO_CLIENT_PORT, type ServerConfig } from './config.ts';
import { JAVA_PROPERTIES, PROPERTY_PREFIX } from './java-properties.ts';
import { ZOO_CFG_KEYS } from './keys.ts';
import { SASL_KEYS } from './sasl-settings.ts';
import { atCommandLine, isPlainProperty, type Setting } from './settings.ts';
import { SSL_KEYS } from './ssl-settings.ts';
import { PROTECTS_NOTHING } from './values.ts';

/** Parts of the names of the settings that decide who gets in, and what they may do. */
export const SECURITY_WORDS =
  'auth|sasl|ssl|tls|x509|acl|kerberos|secure|super|passw|fips|unification|cert|audit|admin\\.|4lw';
export const SOUNDS_SECURE = new RegExp(SECURITY_WORDS, 'i');

const NO_REVOCATION = 'there is no revocation: replace ssl.trustStore.location';

/** What people mean by a name. The first match counts. */
const MEANT: readonly (readonly [name: RegExp, remedy: string])[] = [
  [/^requireClientAuthScheme$/i, 'set sessionRequireClientSASLAuth=true to require a login'],
  [/revo[ck]|crl|ocsp/i, NO_REVOCATION],
  [/^X509AuthenticationProvider\./, "the identity is the certificate's subject, and ssl.clientAuth=need requires one"],
  [/^quorum\.auth\.learner\.loginContext$/, 'set quorum.auth.learner.saslLoginContext'],
  [/^quorum\.auth\.server\.loginContext$/, 'set quorum.auth.server.saslLoginContext'],
  [/^quorum\.?(auth|sasl)/i, 'set quorum.auth.serverRequireSasl=true in zoo.cfg to require a login of members'],
  [/^metricsProvider\.ssl\./, 'metricsProvider.httpsPort and metricsProvider.ssl.need.client.auth protect the metrics'],
  [/endpoint\.identification/i, 'ssl.hostnameVerification and ssl.quorum.hostnameVerification check host names'],
  [/\.key\.password$/, 'a key has the password of its store, such as ssl.keyStore.password'],
  [/^(ssl|tls)\.quorum\.|^quorum\.?(ssl|tls)/i, 'sslQuorum=true turns TLS on between servers'],
  [/^admin\./, 'admin.forceHttps, admin.needClientAuth and admin.serverAddress protect the AdminServer'],
  [/ssl|tls|secure|cert/i, 'secureClientPort opens a port with TLS, and ssl.clientAuth decides about certificates'],
  [/super/i, 'DigestAuthenticationProvider.superDigest and superUser name the administrators'],
  [/acl/i, 'ACLs are checked unless skipACL=yes, and clients set them'],
  [/audit/i, 'audit.enable=true turns the audit log on'],
  [/4lw/i, '4lw.commands.whitelist lists the words that are answered'],
  [/./, 'sessionRequireClientSASLAuth=true or enforce.auth.enabled=true requires a login'],
];

/** The warning for a setting that is unknown, or is read only at another place. */
export function whyUnread({ key, value, isInFile }: Setting): string {
  const short = isInFile && key.startsWith(PROPERTY_PREFIX) ? key.slice(PROPERTY_PREFIX.length) : key;
  if (isInFile && isPlainProperty(short, value)) return atCommandLine(short, value);
  const isSecurity = SOUNDS_SECURE.test(key);
  const nothing = isSecurity ? 'has no effect and protects nothing' : 'has no effect';
  if (!isInFile && (ZOO_CFG_KEYS.has(key) || SASL_KEYS.has(key))) return `${nothing}: it is read from zoo.cfg only`;
  if (short === key || (isSecurity && knownKeyLike(short) !== short && !/^(authProvider|superUser)\b/.test(short)))
    return whyUnknown(short);
  return `${nothing}, as in Apache ZooKeeper: in zoo.cfg it is called ${short}`;
}

/** The warning for an unknown key, without its place. */
export function whyUnknown(key: string): string {
  const spelt = knownKeyLike(key);
  const question = spelt === undefined ? undefined : `did you mean ${spelt}?`;
  if (!SOUNDS_SECURE.test(spelt ?? key))
    return ['has no effect: this version does not know this setting', question ?? []].flat().join('; ');
  const remedy = question ?? MEANT.find(([name]) => name.test(key))?.[1];
  return `has no effect and protects nothing, as in Apache ZooKeeper: ${remedy}`;
}

/** Whoever has written a line that protects nothing may think that the server is closed. If it is not, the warning says so. */
export function withOpenness(warnings: readonly string[], config: ServerConfig): string[] {
  const isPlain = config.clientPort !== NO_CLIENT_PORT;
  const hasLogin = Boolean(config.requiredAuthSchemes?.length) || (!isPlain && config.tls?.clientAuth === 'need');
  const lacks = [hasLogin ? [] : 'a login', isPlain ? 'TLS' : []].flat().join(' or ');
  return warnings.map((warning) =>
    lacks !== '' && warning.includes(PROTECTS_NOTHING)
      ? `${warning.replace(/(?<!\?)$/, '.')} The server is open to clients without ${lacks}`
      : warning,
  );
}

/** Kafka writes `ssl.cipher.suites`, for example. */
const lettersOf = (key: string): string => key.toLowerCase().replace(/[._-]/g, '');

/** The known key that differs only in case, in its dots, or by a typo. */
export function knownKeyLike(key: string): string | undefined {
  const ofProperties = [...JAVA_PROPERTIES.keys()].map((name) => name.replace(PROPERTY_PREFIX, ''));
  const known = [...ZOO_CFG_KEYS.keys(), ...ofProperties, ...SASL_KEYS, ...SSL_KEYS];
  const letters = lettersOf(key);
  const isTypoOf = (other: string): boolean =>
    letters.length > 6 && Math.abs(other.length - letters.length) <= 2 && areSimilar(other, letters);
  return known.find((each) => lettersOf(each) === letters) ?? known.find((each) => isTypoOf(lettersOf(each)));
}
