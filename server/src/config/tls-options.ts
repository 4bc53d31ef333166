import type { Millis } from '../ports.ts';

/**
 * A key store or a trust store in a file. One that doesn't load stops the start with a `ConfigError`.
 *
 * A PEM key store has the key, plain or encrypted, and its chain, in any order. PKCS12 may be DER or BER, encrypted
 * with AES, Triple DES or the RC2 of Java 8. The key in a JKS file needs the store's password. Of several keys, the
 * first is used. Convert BCFKS and JCEKS with `keytool -importkeystore -deststoretype PKCS12`.
 */
export interface TlsStore {
  readonly location: string;
  /** For a key store: a PEM file with the private key, if `location` has only the certificates. */
  readonly keyLocation?: string | undefined;
  /** `PEM`, `PKCS12` or `JKS`. Default: by the suffix of the file. */
  readonly type?: string | undefined;
  readonly password?: string | undefined;
  /** A file that holds the password. It overrides `password`. */
  readonly passwordPath?: string | undefined;
}

/** TLS for one kind of port. Give the certificates as PEM (`key`, `cert`, `ca`), or as files (`keyStore`, `trustStore`). */
export interface ServerTlsOptions {
  readonly key?: string | Uint8Array | undefined;
  /** Decrypts `key`. */
  readonly passphrase?: string | undefined;
  /** The server's certificate, followed by its chain. */
  readonly cert?: string | Uint8Array | undefined;
  /**
   * The certificates to trust: root authorities, intermediate ones or single certificates. Public authorities are never
   * trusted by default.
   *
   * Two authorities may have the same name, also without key ids.
   */
  readonly ca?: string | Uint8Array | readonly (string | Uint8Array)[] | undefined;
  readonly keyStore?: TlsStore | undefined;
  readonly trustStore?: TlsStore | undefined;
  /**
   * Whether changed stores are loaded for new connections (`client.certReload`, `sslQuorumReloadCertFiles`). A key and
   * its certificate may change one after the other: the new pair is used when both fit. Default: true.
   */
  readonly reload?: boolean | undefined;
  /** Whether a peer must, may or cannot show a certificate. Default: `need`. */
  readonly clientAuth?: 'need' | 'want' | 'none' | undefined;
  /** False turns off all checks of host names. Default: true. */
  readonly hostnameVerification?: boolean | undefined;
  /** Whether the accepting side checks the peer's host. Default: true between servers, otherwise false. */
  readonly clientHostnameVerification?: boolean | undefined;
  /**
   * Default: `TLSv1.2` and `TLSv1.3`. In zoo.cfg, this overrides `protocol`. Between members, `protocol=TLSv1.3`
   * includes 1.2.
   */
  readonly enabledProtocols?: readonly string[] | undefined;
  /**
   * By their standard names, such as `TLS_AES_128_GCM_SHA256`. A protocol without a suite in the list is off. Default:
   * those of Node.
   */
  readonly ciphersuites?: readonly string[] | undefined;
  /**
   * How long a new connection may stay silent (`handshakeDetectionTimeoutMillis`). Default: the time limit of the whole
   * handshake, which is `nio.sessionlessCnxnTimeout`.
   */
  readonly handshakeDetectionTimeoutMs?: Millis | undefined;
}

/**
 * The TLS part of a server's configuration. TLS sessions are not resumed, so each connection shows its certificate. The
 * options `admin.tls` and `prometheus.tls` secure the HTTP ports.
 */
export interface TlsConfig {
  /** TLS for clients (`ssl.*`). Without `secureClientPort` and `clientPortUnification`, `clientPort` accepts only TLS. */
  readonly tls?: ServerTlsOptions | undefined;
  /** A second client port, which accepts only TLS. 0 takes a free port. Default: none. */
  readonly secureClientPort?: number | undefined;
  /** Default: `clientPortAddress`; in a zoo.cfg, all addresses. */
  readonly secureClientPortAddress?: string | undefined;
  /** Whether `clientPort` accepts both TLS and plain text (`client.portUnification`). Default: false. */
  readonly clientPortUnification?: boolean;
  /**
   * Concurrent handshakes of clients (`netty.server.outstandingHandshake.limit`). Default: 0, which leaves only
   * `maxCnxns`, and `maxClientCnxns` for each address. The metric `outstanding_tls_handshake` counts them, and
   * `tls_handshake_exceeded` the connections that were closed at the limit.
   */
  readonly tlsHandshakesMax?: number;
  /** The certificate subject that passes all ACLs (`X509AuthenticationProvider.superUser`). Default: none. */
  readonly x509SuperUser?: string | undefined;
  /**
   * TLS between servers (`ssl.quorum.*`). The dialling member expects a certificate for the host that it dialled, or
   * its address. The accepting member expects the peer's address, or any host of the `server.N` lines.
   */
  readonly quorumTls?: ServerTlsOptions | undefined;
  /** Whether this server dials other servers with TLS, and requires it of them. Default: true with `quorumTls`. */
  readonly sslQuorum?: boolean;
  /** Whether this server accepts both TLS and plain text from other servers. Default: false. */
  readonly portUnification?: boolean;
}

export const withTlsDefaults = (options: TlsConfig): Required<TlsConfig> => ({
  tls: options.tls,
  secureClientPort: options.secureClientPort,
  secureClientPortAddress: options.secureClientPortAddress,
  clientPortUnification: options.clientPortUnification ?? false,
  tlsHandshakesMax: options.tlsHandshakesMax ?? 0,
  x509SuperUser: options.x509SuperUser,
  quorumTls: options.quorumTls,
  sslQuorum: options.sslQuorum ?? options.quorumTls !== undefined,
  portUnification: options.portUnification ?? false,
});

/** Explains why the configuration would protect less than it seems to. @returns undefined if it is sound */
export function problemOfTlsConfig(config: TlsConfig): string | undefined {
  const { tls, quorumTls } = config;
  if (tls === undefined && config.secureClientPort !== undefined) return 'secureClientPort: needs the option tls';
  if (tls === undefined && config.clientPortUnification) return 'clientPortUnification: needs the option tls';
  if (quorumTls === undefined && config.sslQuorum) return 'sslQuorum: needs the option quorumTls';
  if (quorumTls === undefined && config.portUnification) return 'portUnification: needs the option quorumTls';
  if (quorumTls !== undefined && !config.sslQuorum && !config.portUnification)
    return 'quorumTls: needs sslQuorum or portUnification';
  if (config.secureClientPortAddress !== undefined && config.secureClientPort === undefined) {
    return 'secureClientPortAddress: needs secureClientPort';
  }
  return problemOfTlsOptions('tls', tls) ?? problemOfTlsOptions('quorumTls', quorumTls, { dials: true });
}

/** An unknown option is a problem too: it may be a misspelled restriction. The result never quotes a value. */
export function problemOfTlsOptions(
  name: string,
  options: ServerTlsOptions | undefined,
  { dials = false } = {},
): string | undefined {
  if (options === undefined) return undefined;
  if (typeof options !== 'object' || options === null) return `${name}: must be an object with key, cert and ca`;
  for (const [key, value] of Object.entries(options)) {
    if (value === undefined) continue;
    const [expected, fits] = OPTIONS.get(key) ?? [];
    if (fits === undefined) return `${name}.${key}: is not supported; there are ${[...OPTIONS.keys()].join(', ')}`;
    if (!fits(value)) return `${name}.${key}: must be ${expected}`;
  }
  const { key, cert, ca, keyStore, trustStore, clientAuth } = options;
  if (keyStore === undefined ? !key || !cert : key || cert) return `${name}: needs either key and cert, or keyStore`;
  if (ca && trustStore) return `${name}: takes either ca or trustStore`;
  if (ca || trustStore) return undefined;
  if (dials) return `${name}: needs ca or trustStore to check other servers`;
  return clientAuth === 'none' ? undefined : `${name}: needs ca or trustStore to check clients, or clientAuth: 'none'`;
}

type Rule = readonly [expected: string, fits: (value: unknown) => boolean];

const isText = (value: unknown): boolean => typeof value === 'string';
const isPem = (value: unknown): boolean => isText(value) || ArrayBuffer.isView(value);
const PEM: Rule = ['PEM, as a string or a Buffer', isPem];
const FLAG: Rule = ['true or false', (value) => typeof value === 'boolean'];
const NAMES: Rule = ['a list of names', (value) => Array.isArray(value) && value.length > 0 && value.every(isText)];
const STORE: Rule = ['an object with a location', (value) => isText(Reflect.get(Object(value), 'location'))];

const OPTIONS: ReadonlyMap<string, Rule> = new Map(
  Object.entries({
    key: PEM,
    passphrase: ['a string', isText],
    cert: PEM,
    ca: ['PEM, or a list of PEM', (value) => [value].flat().every(isPem)],
    keyStore: STORE,
    trustStore: STORE,
    reload: FLAG,
    clientAuth: ['need, want or none', (value) => value === 'need' || value === 'want' || value === 'none'],
    hostnameVerification: FLAG,
    clientHostnameVerification: FLAG,
    enabledProtocols: NAMES,
    ciphersuites: NAMES,
    handshakeDetectionTimeoutMs: ['a number above 0', (value) => typeof value === 'number' && value > 0],
  } satisfies Record<keyof ServerTlsOptions, Rule>),
);
