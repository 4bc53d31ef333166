import { X509Certificate } from 'node:crypto';
import type { DetailedPeerCertificate, TLSSocket } from 'node:tls';

/** More than any real chain has. A root names itself as its issuer. */
const CHAIN_LENGTH_MAX = 16;

/**
 * Whether the peer's certificate leads to one of `trusted`. The handshake has checked it against another trust store,
 * and OpenSSL gives only that verdict. Node links the peer's chain by names, so each signature is checked here.
 */
export function leadsToTrusted(socket: TLSSocket, trusted: readonly X509Certificate[]): boolean {
  const chain = chainOf(socket);
  for (const [index, certificate] of chain.entries()) {
    if (!isCurrent(certificate)) return false;
    if (trusted.some((each) => each.raw.equals(certificate.raw) || hasIssued(each, certificate))) return true;
    const issuer = chain[index + 1];
    if (issuer === undefined || !hasIssued(issuer, certificate)) return false;
  }
  return false;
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

const hasIssued = (issuer: X509Certificate, certificate: X509Certificate): boolean =>
  issuer.ca && isCurrent(issuer) && Boolean(certificate.checkIssued(issuer)) && certificate.verify(issuer.publicKey);

const isCurrent = ({ validFrom, validTo }: X509Certificate): boolean =>
  Date.parse(validFrom) <= Date.now() && Date.now() <= Date.parse(validTo);
