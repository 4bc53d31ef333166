import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { certificateLimits } from '../../tls/certificate-names.ts';

/** More than any real chain has. A root names itself as its issuer. */
const CHAIN_LENGTH_MAX = 16;

/**
 * Whether the peer's certificate leads to one of `trusted`. The handshake has checked it against another trust store,
 * and OpenSSL gives only that verdict. Node links the peer's chain by names, so each signature is checked here.
 */
export const leadsToTrusted = (socket: TLSSocket, trusted: readonly X509Certificate[]): boolean =>
  pathToTrusted(socket, trusted) !== undefined;

/**
 * Checks the peer's chain in place of OpenSSL, which can't tell authorities with one name apart. This check refuses what
 * it can't judge, such as name constraints.
 * @returns the problem, by OpenSSL's name for it; undefined if the chain is sound
 */
export function problemOfChain(
  socket: TLSSocket,
  trusted: readonly X509Certificate[],
  usage: keyof typeof USAGES,
): string | undefined {
  const path = pathToTrusted(socket, trusted);
  if (path === undefined) {
    const [leaf] = chainOf(socket);
    if (leaf === undefined || isCurrent(leaf)) return 'UNABLE_TO_VERIFY_LEAF_SIGNATURE';
    return Date.now() < Date.parse(leaf.validFrom) ? 'CERT_NOT_YET_VALID' : 'CERT_HAS_EXPIRED';
  }
  for (const [depth, certificate] of path.entries()) {
    const { signature, pathLengthMax, maySign, hasOtherLimits } = certificateLimits(certificate.raw);
    // Node's `keyUsage` is the extended key usage.
    if (certificate.keyUsage?.includes(USAGES[usage]) === false || (depth === 0 && !maySign)) return 'INVALID_PURPOSE';
    if (depth - 1 > pathLengthMax) return 'PATH_LENGTH_EXCEEDED';
    if (hasOtherLimits) return 'UNHANDLED_CRITICAL_EXTENSION';
    if (depth < path.length - 1 && !STRONG_SIGNATURE.test(signature)) return 'CA_MD_TOO_WEAK';
    if (hasShortKey(certificate)) return 'KEY_TOO_SMALL';
  }
  return undefined;
}

/** The problems of chains that OpenSSL may accept all the same. */
export const UNJUDGED = /^(UNHANDLED_CRITICAL_EXTENSION|CA_MD_TOO_WEAK|KEY_TOO_SMALL)$/;

const USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' } as const;
/** RSA and ECDSA with SHA-256 to SHA-512, and EdDSA. */
const STRONG_SIGNATURE = /^(1\.2\.840\.113549\.1\.1\.1[123]|1\.2\.840\.10045\.4\.3\.[234]|1\.3\.101\.11[23])$/;

function hasShortKey({ publicKey }: X509Certificate): boolean {
  const { modulusLength = 2048, namedCurve = '256' } = publicKey.asymmetricKeyDetails ?? {};
  return modulusLength < 2048 || Number(/\d{3}/.exec(namedCurve)?.[0]) < 224;
}

/** From the peer's certificate to a trusted one. */
function pathToTrusted(socket: TLSSocket, trusted: readonly X509Certificate[]): X509Certificate[] | undefined {
  const chain = chainOf(socket);
  for (const [index, certificate] of chain.entries()) {
    if (!isCurrent(certificate)) return undefined;
    const path = chain.slice(0, index + 1);
    if (trusted.some((each) => each.raw.equals(certificate.raw))) return path;
    const anchor = trusted.find((each) => hasSigned(each, certificate) && (each.ca || isOldRoot(each)));
    if (anchor !== undefined) return [...path, anchor];
    const issuer = chain[index + 1];
    if (!issuer?.ca || !hasSigned(issuer, certificate)) return undefined;
  }
  return undefined;
}

/** The peer's own certificate comes first. */
function chainOf(socket: TLSSocket): X509Certificate[] {
  const chain: X509Certificate[] = [];
  let link: Partial<DetailedPeerCertificate> | undefined = socket.getPeerCertificate(true);
  while (link?.raw !== undefined && chain.length < CHAIN_LENGTH_MAX) {
    chain.push(new X509Certificate(link.raw));
    link = link.issuerCertificate === link ? undefined : link.issuerCertificate;
  }
  return chain;
}

const isOldRoot = ({ subject, issuer, raw }: X509Certificate): boolean =>
  subject === issuer && certificateLimits(raw).isVersion1;

const hasSigned = (issuer: X509Certificate, certificate: X509Certificate): boolean =>
  isCurrent(issuer) && Boolean(certificate.checkIssued(issuer)) && certificate.verify(issuer.publicKey);

const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
  Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);
