/**
 * Authorities with one name, as a trust store has them during a rotation. For a certificate without a key id, OpenSSL
 * tries only the first of them. A wrong guess also breaks the handshake of a Node server. So the handshake runs without
 * their keys, and `second-verdict.ts` then gives OpenSSL the right one.
 */
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { Asn1Value, sequence } from 'zookeeper-protocol-ts/internal';

export const isNamesake = (certificate: X509Certificate, trusted: readonly X509Certificate[]): boolean =>
  trusted.some((each) => each.subject === certificate.subject && !each.publicKey.equals(certificate.publicKey));

export const hasNamesakes = (trusted: readonly X509Certificate[]): boolean =>
  trusted.some((each) => isNamesake(each, trusted));

/**
 * The certificate with a key that can't sign, so OpenSSL takes it for nobody's issuer. Its name still goes into the list
 * from which a Java client chooses its certificate.
 */
export function withoutKey(certificate: X509Certificate): X509Certificate {
  const own = certificate.publicKey.export({ type: 'spki', format: 'der' });
  const other = generateKeyPairSync('x25519').publicKey.export({ type: 'spki', format: 'der' });
  const [signed, ...signature] = Asn1Value.fromBer(Buffer.from(certificate.raw)).children;
  const at = signed?.contents.indexOf(own) ?? -1;
  // A key in an unusual encoding: OpenSSL must guess.
  if (signed === undefined || at < 0) return certificate;
  const changed = sequence(signed.contents.subarray(0, at), other, signed.contents.subarray(at + own.length));
  return new X509Certificate(sequence(changed, Buffer.concat(signature.map(({ encoded }) => encoded))));
}
