import { X509Certificate } from 'node:crypto';

/** OpenSSL's trust settings, in DER: trusted for serverAuth and clientAuth. */
const TRUSTED_FOR_TLS = Buffer.from('3016301406082b0601050507030106082b06010505070302', 'hex');

/**
 * A certificate of a trust store, as PEM for the option `ca`. Java ends a chain at any certificate of the trust store.
 * OpenSSL ends it at an intermediate one only with trust settings.
 */
export function toTrustAnchor(pem: string): string {
  const certificate = new X509Certificate(pem);
  if (certificate.subject === certificate.issuer) return pem;
  const lines = Buffer.concat([certificate.raw, TRUSTED_FOR_TLS])
    .toString('base64')
    .replace(/.{1,64}/g, '$&\n');
  return `-----BEGIN TRUSTED CERTIFICATE-----\n${lines}-----END TRUSTED CERTIFICATE-----\n`;
}
