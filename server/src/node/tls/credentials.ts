import { constants, createPrivateKey, X509Certificate } from 'node:crypto';
import { createSecureContext, type SecureContext, type SecureContextOptions } from 'node:tls';
import { toError } from 'zookeeper-protocol-ts/internal';
import {
  readKeyStore,
  readTrustStore,
  toOpenSslCiphers,
  toProtocolRange,
  toTrustAnchor,
} from 'zookeeper-protocol-ts/tls';
import { ConfigError } from '../../config/config.ts';
import type { ServerTlsOptions } from '../../config/tls-options.ts';
import { hasNamesakes, isNamesake, withoutKey } from './namesakes.ts';

/** Bun and Deno have no OpenSSL. There, `second-verdict.ts` refuses every chain, so the handshake needs all keys. */
const HAS_SECOND_VERDICT = process.versions.bun === undefined && process.versions.deno === undefined;

/** Keys, certificates, protocols and ciphers, loaded and checked. */
export interface Credentials {
  readonly options: SecureContextOptions;
  readonly secureContext: SecureContext;
  readonly certificate: X509Certificate;
  readonly trusted: readonly X509Certificate[];
  /** Only if authorities share a name: `options.ca` without their keys. */
  readonly caWithoutNamesakes: string[] | undefined;
}

/**
 * @param name the prefix of the settings in messages, such as `ssl.quorum`
 * @throws ConfigError
 */
export function loadCredentials(name: string, given: ServerTlsOptions): Credentials {
  const { keyStore, trustStore, ciphersuites, enabledProtocols = ['TLSv1.2', 'TLSv1.3'] } = given;
  try {
    const { key, cert } =
      keyStore === undefined ? pairOf(name, given) : readKeyStore({ ...keyStore, setting: `${name}.keyStore` });
    const ca = trustStore === undefined ? given.ca : readTrustStore({ ...trustStore, setting: `${name}.trustStore` });
    const trusted = ca === undefined ? [] : named(`${name}.ca`, () => certificatesIn([ca].flat()));
    const certificate = named(`${name}.cert is not a PEM certificate`, () => new X509Certificate(cert));
    if (!certificate.checkPrivateKey(createPrivateKey(key)))
      throw new Error(`${name}.key does not belong to ${name}.cert`);
    const options: SecureContextOptions = {
      key,
      cert,
      ca: trusted.map((each) => toTrustAnchor(each.toString())),
      ...toProtocolRange(
        `${name}.enabledProtocols`,
        usableProtocols(name, enabledProtocols, ciphersuites, certificate),
      ),
      ...(ciphersuites && { ciphers: toOpenSslCiphers(`${name}.ciphersuites`, [...ciphersuites]) }),
      // Bun has no DHE suites, and refuses this option.
      ...(process.versions.bun === undefined && { dhparam: 'auto' }),
      // A resumed session would skip the check of a certificate that has expired since.
      secureOptions: constants.SSL_OP_NO_TICKET | constants.SSL_OP_NO_RENEGOTIATION,
    };
    const secureContext = named(keyStore?.location ?? name, () => createSecureContext(options));
    const caWithoutNamesakes =
      HAS_SECOND_VERDICT && hasNamesakes(trusted)
        ? trusted.map((each) => toTrustAnchor(String(isNamesake(each, trusted) ? withoutKey(each) : each)))
        : undefined;
    return { options, secureContext, certificate, trusted, caWithoutNamesakes };
  } catch (error) {
    throw new ConfigError(toError(error).message, { cause: error });
  }
}

function pairOf(
  name: string,
  { key = '', cert = '', passphrase = '' }: ServerTlsOptions,
): { key: string; cert: string } {
  const problem = `${name}.key is not a PEM private key, or the passphrase is wrong`;
  const privateKey = named(problem, () => createPrivateKey({ key: textOf(key), passphrase }));
  return { key: textOf(privateKey.export({ type: 'pkcs8', format: 'pem' })), cert: textOf(cert) };
}

function certificatesIn(pems: readonly (string | Uint8Array)[]): X509Certificate[] {
  const blocks = pems.map(
    (pem) => textOf(pem).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [],
  );
  if (blocks.length === 0 || blocks.some(({ length }) => length === 0)) throw new Error('holds no PEM certificate');
  return blocks.flat().map((block) => new X509Certificate(block));
}

/** Java disables a protocol that has no suite in the list. OpenSSL would use its default suites for TLS 1.3. */
function usableProtocols(
  name: string,
  protocols: readonly string[],
  suites: readonly string[] | undefined,
  { publicKey }: X509Certificate,
): string[] {
  if (suites === undefined) return [...protocols];
  const keyType = publicKey.asymmetricKeyType?.startsWith('rsa') ? 'RSA' : 'ECDSA';
  const usable = protocols.filter((protocol) =>
    suites.some((suite) => (protocol === 'TLSv1.3' ? !suite.includes('_WITH_') : suite.includes(`_${keyType}_WITH_`))),
  );
  if (usable.length > 0) return usable;
  throw new Error(`${name}.ciphersuites: no suite fits ${protocols.join(' or ')} and the server's ${keyType} key`);
}

const textOf = (pem: string | Uint8Array): string => (typeof pem === 'string' ? pem : Buffer.from(pem).toString());

function named<T>(what: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw new Error(`${what}: ${toError(error).message}`, { cause: error });
  }
}
