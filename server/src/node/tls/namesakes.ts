/**
 * Authorities with one name, as a trust store has them during a rotation. For a certificate without a key id, OpenSSL
 * tries only the first of them. A wrong guess also breaks the handshake of a Node server.
 */
import { generateKeyPairSync, X509Certificate } from 'node:crypto';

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
  const [whole] = splitSequence(Buffer.from(certificate.raw));
  const [contents, signature] = splitSequence(whole);
  const at = contents.indexOf(own);
  // A key in an unusual encoding: OpenSSL must guess.
  if (at < 0) return certificate;
  const changed = toSequence(contents.subarray(0, at), other, contents.subarray(at + own.length));
  return new X509Certificate(toSequence(changed, signature));
}

/** The contents of the DER sequence at the start, and the bytes behind it. */
function splitSequence(bytes: Buffer): [contents: Buffer, rest: Buffer] {
  const first = bytes.readUInt8(1);
  const start = 2 + (first < 0x80 ? 0 : first - 0x80);
  const end = start + (first < 0x80 ? first : bytes.readUIntBE(2, start - 2));
  return [bytes.subarray(start, end), bytes.subarray(end)];
}

function toSequence(...parts: readonly Uint8Array[]): Buffer {
  const contents = Buffer.concat(parts);
  const digits: number[] = [];
  for (let left = contents.length; left > 0; left >>= 8) digits.unshift(left & 0xff);
  const length = contents.length < 0x80 ? [contents.length] : [0x80 | digits.length, ...digits];
  return Buffer.concat([Buffer.from([0x30, ...length]), contents]);
}
