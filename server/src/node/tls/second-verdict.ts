/**
 * Asks OpenSSL about a peer's chain again, with another trust store than that of the handshake.
 *
 * Node has no call for this. So a TLS socket in memory gets the start of a TLS 1.2 handshake, in which certificates are
 * plain text (RFC 5246, 7.4). OpenSSL checks them on arrival, before it asks for proof of the key. The real handshake
 * has given that proof. Nothing here can admit a chain: this file only chooses among the trusted certificates.
 */
import { X509Certificate } from 'node:crypto';
import { Duplex } from 'node:stream';
import { connect, createSecureContext, type DetailedPeerCertificate, TLSSocket } from 'node:tls';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import { CertificateAuthority, type IssuedCertificate, toTrustAnchor } from 'zookeeper-protocol-ts/tls';

/** What the peer's certificate must permit. */
export type Usage = 'serverAuth' | 'clientAuth';

/** @returns OpenSSL's name for the problem of the peer's chain; undefined if `trusted` covers it */
export function secondVerdict(
  socket: TLSSocket,
  trusted: readonly X509Certificate[],
  usage: Usage,
): string | undefined {
  const chain = chainOf(socket);
  // OpenSSL would choose by name. The signature tells authorities with one name apart.
  const signersOf = (certificate: X509Certificate): X509Certificate[] =>
    trusted.filter((each) => certificate.checkIssued(each) && certificate.verify(each.publicKey));
  for (const certificate of chain) {
    const anchors = new Set(signersOf(certificate));
    // An old authority may have signed the new one of its name. OpenSSL then follows the chain up to the old one.
    for (const anchor of anchors) for (const signer of signersOf(anchor)) anchors.add(signer);
    if (anchors.size > 0) return askOpenSsl(chain, [...anchors], usage);
  }
  return 'UNABLE_TO_VERIFY_LEAF_SIGNATURE';
}

/** More than any real chain has. A root names itself as its issuer. */
const CHAIN_LENGTH_MAX = 16;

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

/** A TLS server needs a certificate before it asks for one. Nobody sees this one. */
let standIn: IssuedCertificate | undefined;

function askOpenSsl(
  chain: readonly X509Certificate[],
  anchors: readonly X509Certificate[],
  usage: Usage,
): string | undefined {
  standIn ??= new CertificateAuthority().issue({ subject: 'CN=stand-in' });
  const ca = anchors.map((each) => toTrustAnchor(each.toString()));
  const secureContext = createSecureContext({ ...standIn, ca, minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' });
  const wire = new Duplex({ read() {}, write: (_bytes, _encoding, done) => done() });
  const judge =
    usage === 'clientAuth'
      ? new TLSSocket(wire, { secureContext, isServer: true, requestCert: true })
      : connect({ secureContext, socket: wire });
  // Such a handshake never finishes. The verdict below covers a failure.
  judge.on('error', () => undefined);
  try {
    const hello = usage === 'clientAuth' ? CLIENT_HELLO : serverHello(chain[0]?.publicKey.asymmetricKeyType);
    const certificates = message(11, sized(3, Buffer.concat(chain.map(({ raw }) => sized(3, raw)))));
    // Unlike `push`, this reaches OpenSSL at once.
    wire.emit('data', recordsOf(Buffer.concat([hello, certificates])));
    // Without this certificate, OpenSSL has failed before its check, and "no error" would mean nothing.
    if (!chain[0]?.raw.equals(judge.getPeerCertificate()?.raw ?? Buffer.of())) return 'CERT_REJECTED';
    // Node sets `authorized` from this call, but only after a whole handshake.
    const handle: { verifyError(): Error | null } = Reflect.get(judge, '_handle');
    const error = handle.verifyError();
    return error === null ? undefined : String(codeOf(error));
  } finally {
    judge.destroy();
  }
}

const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex');

/** The parts, after their length in so many bytes. */
function sized(lengthBytes: number, ...parts: readonly Uint8Array[]): Buffer {
  const bytes = Buffer.concat([Buffer.alloc(lengthBytes), ...parts]);
  bytes.writeUIntBE(bytes.length - lengthBytes, 0, lengthBytes);
  return bytes;
}

const message = (type: number, ...parts: readonly Uint8Array[]): Buffer =>
  Buffer.concat([Buffer.of(type), sized(3, ...parts)]);

const RECORD_BYTES_MAX = 16_384;

function recordsOf(messages: Buffer): Buffer {
  const records: Buffer[] = [];
  for (let at = 0; at < messages.length; at += RECORD_BYTES_MAX)
    records.push(hex('16 0303'), sized(2, messages.subarray(at, at + RECORD_BYTES_MAX)));
  return Buffer.concat(records);
}

/** The version, a random of zeros, and no session id. */
const HELLO_START = hex(`0303 ${'00'.repeat(32)} 00`);
/** Both with ECDHE and AES-128-GCM. The first also serves EdDSA. */
const Suite = { ecdsa: hex('c02b'), rsa: hex('c02f') } as const;
const NO_COMPRESSION = hex('00');
/** Secure renegotiation and the extended master secret, on which OpenSSL may insist. */
const SAFETY_EXTENSIONS = hex('ff01 0001 00  0017 0000');
/** The group P-256, and signatures by ECDSA with SHA-256: what the stand-in needs. */
const KEY_EXTENSIONS = hex('000a 0004 0002 0017  000d 0004 0002 0403');

const CLIENT_HELLO = message(
  1,
  HELLO_START,
  sized(2, Suite.ecdsa),
  sized(1, NO_COMPRESSION),
  sized(2, SAFETY_EXTENSIONS, KEY_EXTENSIONS),
);

/** The suite must fit the key of the certificate that follows. */
const serverHello = (keyType = ''): Buffer =>
  message(
    2,
    HELLO_START,
    keyType.startsWith('rsa') ? Suite.rsa : Suite.ecdsa,
    NO_COMPRESSION,
    sized(2, SAFETY_EXTENSIONS),
  );
