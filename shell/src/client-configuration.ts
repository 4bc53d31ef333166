/** Turns the Java client's properties (`ZKClientConfig`) into options of the shell. A security setting is followed or refused by name. */
import { pathToFileURL } from 'node:url';
import type { TlsOptions } from 'zookeeper-client-ts';
import { toConnectionOptions } from 'zookeeper-client-ts/internal';
import {
  BACKSLASH_REMEDY,
  type GssProvider,
  jaasCredentials,
  parseJaas,
  printable,
  type SaslCredentials,
  toError,
} from 'zookeeper-protocol-ts/internal';
import { type ClientProperties, readText } from './client-properties.ts';
import type { ShellOptions } from './commands/shell-options.ts';
import { toFrameBytes } from './invocation.ts';

const SECURE = 'zookeeper.client.secure';
const SSL = 'zookeeper.ssl.';
const JAAS = 'java.security.auth.login.config';
const GSS_PROVIDER = 'zookeeper.sasl.gssProvider';
const KEY_LOCATION = `${SSL}keyStore.keyLocation`;
const MAX_BUFFER = 'jute.maxbuffer';

/** Flags for what this client doesn't do. Only `false` is accepted. */
const UNSUPPORTED_TLS = ['crl', 'ocsp', 'allowReverseDnsLookup'].map((name) => SSL + name);
const UNSUPPORTED_KERBEROS = ['canonicalize.hostname', 'allowReverseDnsLookup'].map(
  (name) => `zookeeper.sasl.client.${name}`,
);

const FOLLOWED = new Set([
  ...[SECURE, JAAS, GSS_PROVIDER, MAX_BUFFER, KEY_LOCATION, ...UNSUPPORTED_TLS, ...UNSUPPORTED_KERBEROS],
  ...['location', 'type', 'password', 'passwordPath'].flatMap((name) => [
    `${SSL}keyStore.${name}`,
    `${SSL}trustStore.${name}`,
  ]),
  ...['hostnameVerification', 'protocol', 'enabledProtocols', 'ciphersuites'].map((name) => SSL + name),
  ...['sasl.client', 'sasl.clientconfig', 'sasl.client.username', 'server.principal', 'server.realm', 'fips-mode'].map(
    (name) => `zookeeper.${name}`,
  ),
]);

const PATH_KEY = /\.(location|keyLocation|passwordPath|gssProvider|login\.config)$/;

/** Settings of servers, which often share `JVMFLAGS` with the shell, and choices between Java's implementations. */
const IRRELEVANT =
  /^zookeeper\.(clientCnxnSocket|ssl\.(quorum\..*|clientAuth|clientHostnameVerification|authProvider|sslProvider|handshakeDetectionTimeoutMillis))$/;

type Warn = (line: string) => void;

/** @throws CommandError, TlsSettingError, JaasError, InvalidArgumentError */
export async function configure<Options extends Partial<ShellOptions>>(
  options: Options,
  properties: ClientProperties,
  warn: Warn,
): Promise<Options> {
  const isSecure = properties.flag(SECURE);
  checkKeys(properties, warn);
  checkPaths(properties, warn);
  if (isSecure === undefined && [...properties.places.keys()].some((key) => key.startsWith(SSL))) {
    warn(`TLS not used: ${SECURE}=true is missing`);
  }
  return {
    ...options,
    frameBytesMax: options.frameBytesMax ?? readMaxBuffer(properties),
    tls: isSecure ? await readTls(properties) : undefined,
    sasl: await readSasl(properties, warn),
  };
}

function checkKeys(properties: ClientProperties, warn: Warn): void {
  for (const key of properties.values.keys()) {
    if (FOLLOWED.has(key) || IRRELEVANT.test(key)) continue;
    const place = properties.places.get(key);
    const isSecurity = place
      ? /(^|\.)(ssl|sasl)\.|\.secure/i.test(key)
      : key.startsWith(SSL) && properties.flag(SECURE);
    if (isSecurity) {
      const meant = [...FOLLOWED].find((name) => name.toLowerCase().endsWith(key.toLowerCase()));
      throw properties.refusal(key, `is not supported${meant === undefined ? '' : `; did you mean ${meant}?`}`);
    }
    // Any other line may be a password that slipped out of its own line.
    if (place) warn(`${place}: ${key.startsWith('zookeeper.') ? key : 'this line'} has no effect`);
  }
}

function checkPaths(properties: ClientProperties, warn: Warn): void {
  for (const key of properties.withLoneBackslash) {
    if (!FOLLOWED.has(key) || !PATH_KEY.test(key)) continue;
    const used = `the file ${printable(properties.text(key) ?? '')} is used`;
    warn(`${properties.describe(key)}: a single backslash is an escape, as in Java, so ${used}: ${BACKSLASH_REMEDY}`);
  }
}

function refuseIfSet(properties: ClientProperties, flags: readonly string[]): void {
  const key = flags.find((each) => properties.flag(each));
  if (key !== undefined) throw properties.refusal(key, 'is not supported, and must be false');
}

function readMaxBuffer(properties: ClientProperties): number | undefined {
  const text = properties.text(MAX_BUFFER);
  if (text === undefined) return undefined;
  const bytes = toFrameBytes(text);
  if (bytes === undefined) throw properties.refusal(MAX_BUFFER, 'is not a number of bytes from 1024 on');
  return bytes;
}

async function readTls(properties: ClientProperties): Promise<TlsOptions> {
  refuseIfSet(properties, UNSUPPORTED_TLS);
  const { readKeyStore, readTrustStore, toOpenSslCiphers, toProtocolRange, toTrustAnchor } = await import(
    'zookeeper-protocol-ts/tls'
  );
  const [keyStore, trustStore] = [`${SSL}keyStore`, `${SSL}trustStore`].map((setting) => {
    const [location, type, password, passwordPath] = ['location', 'type', 'password', 'passwordPath'].map((name) =>
      properties.text(`${setting}.${name}`),
    );
    return location === undefined ? undefined : { setting, location, type, password, passwordPath };
  });
  const keyLocation = properties.text(KEY_LOCATION);
  if (keyLocation !== undefined && keyStore === undefined)
    throw properties.refusal(KEY_LOCATION, `needs ${SSL}keyStore.location for the certificate`);
  const fromList = <T>(name: string, translate: (setting: string, names: string[]) => T): T | undefined => {
    const names = properties.text(SSL + name)?.split(',');
    return names && translate(properties.describe(SSL + name), names);
  };
  const isAnyProtocol = properties.text(`${SSL}protocol`) === 'TLS';
  return toConnectionOptions({
    ...(keyStore && readKeyStore({ ...keyStore, keyLocation })),
    // Java ends a chain at any trusted certificate. The option covers a server's own.
    ...(trustStore && { ca: readTrustStore(trustStore).map(toTrustAnchor), allowPartialTrustChain: true }),
    ciphers: fromList('ciphersuites', toOpenSslCiphers),
    ...(fromList('enabledProtocols', toProtocolRange) ?? (isAnyProtocol ? {} : fromList('protocol', toProtocolRange))),
    ...(properties.flag(`${SSL}hostnameVerification`) === false && { checkServerIdentity: () => undefined }),
  });
}

async function readSasl(properties: ClientProperties, warn: Warn): Promise<SaslCredentials | undefined> {
  // Java also accepts `==file` and a URL.
  const file = properties.text(JAAS)?.replace(/^=?(file:(\/\/)?)?/, '');
  if (file === undefined || properties.flag('zookeeper.sasl.client') === false) return undefined;
  const section = properties.text('zookeeper.sasl.clientconfig') ?? 'Client';
  const jaas = parseJaas(readText(JAAS, file), { file, properties: properties.values });
  const kerberos = jaas.get(section)?.find(({ module }) => module.endsWith('.Krb5LoginModule'));
  const credentials = jaasCredentials(jaas, section, kerberos && (await loadGssProvider(properties)));
  if (credentials === undefined) {
    warn(`SASL not used: no section ${section} in ${file}`);
    return undefined;
  }
  if (credentials.mechanism === 'GSSAPI') return { ...credentials, serverPrincipal: readServerPrincipal(properties) };
  if (properties.flag('zookeeper.fips-mode')) throw properties.refusal('zookeeper.fips-mode', 'forbids DIGEST-MD5');
  return credentials;
}

function readServerPrincipal(properties: ClientProperties): string {
  refuseIfSet(properties, UNSUPPORTED_KERBEROS);
  const service = properties.text('zookeeper.sasl.client.username') ?? 'zookeeper';
  const principal = properties.text('zookeeper.server.principal') ?? `${service}/_HOST`;
  const realm = properties.text('zookeeper.server.realm');
  return realm === undefined || principal.includes('@') ? principal : `${principal}@${realm}`;
}

async function loadGssProvider(properties: ClientProperties): Promise<GssProvider> {
  const file = properties.text(GSS_PROVIDER);
  if (file === undefined)
    throw properties.refusal(GSS_PROVIDER, 'must name a module, because the JAAS file uses Kerberos');
  const loaded: { default?: GssProvider } = await import(pathToFileURL(file).href).catch((error) => {
    throw properties.refusal(GSS_PROVIDER, `can't be loaded: ${toError(error).message}`);
  });
  if (typeof loaded.default?.initiate === 'function') return loaded.default;
  throw properties.refusal(GSS_PROVIDER, 'must name a module whose default export has the method initiate');
}
