/**
 * With one authority, the handshake itself judges a chain. The server must give that same answer wherever it asks OpenSSL
 * a second time: with two authorities of one name, and for the identity of an HTTPS caller.
 */
// @module-tag long
import { once } from 'node:events';
import * as net from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import * as tls from 'node:tls';
import { beforeAll, describe, expect, it, onTestFinished } from 'vitest';
import { CertificateAuthority } from 'zookeeper-protocol-ts/tls';
import { type HandshakeOutcome, TlsContext } from '../../../server/src/node/tls/tls-context.ts';
import { CA, hasOpenSsl3, issue, NO_KEY_IDS, type Pair } from '../../support/server/openssl.fixture.ts';
import { authority, HOST, inDays, ofServer } from '../../support/server/tls.fixture.ts';

type Options = Parameters<typeof issue>[3];
/** One certificate: its extensions, and at the end perhaps how it is made. */
type Level = readonly (string | Options)[];

interface Chain {
  /** The authority in the trust store, whose name is `ca`. */
  readonly trusted: string;
  readonly peer: Pick<Pair, 'key' | 'cert'>;
}

/** From the root down to the peer's certificate. Without key ids, only a signature tells authorities apart. */
const chain =
  (...levels: readonly Level[]) =>
  (): Chain => {
    const pairs: Pair[] = [];
    for (const [depth, level] of levels.entries()) {
      const name = depth === 0 ? 'ca' : depth === levels.length - 1 ? 'app' : `team${depth}`;
      const extensions = [...NO_KEY_IDS, ...level.filter((each) => typeof each === 'string')];
      const options = level.find((each) => typeof each === 'object');
      pairs.push(issue(name, pairs.at(-1), extensions, options));
    }
    return { trusted: pairs[0]?.cert ?? '', peer: pairs.at(-1) ?? ofServer };
  };
const leaf = (...level: Level) => chain([CA], level);
const below = (...level: Level) => chain([CA], level, []);
const root = (...level: Level) => chain(level, []);

function withKeyIds(notBefore: Date): Chain {
  const ca = new CertificateAuthority({ name: 'ca' });
  return { trusted: ca.cert, peer: ca.issue({ subject: 'CN=app', notBefore }) };
}

function ofTrustedIntermediate(): Chain {
  const issuing = issue('ca', issue('root', undefined, [CA]), [...NO_KEY_IDS, CA]);
  return { trusted: issuing.cert, peer: issue('app', issuing, NO_KEY_IDS) };
}

/** The old authority has signed the new one, and both are trusted. */
function ofSuccessor(keyIds: readonly string[]): Chain {
  const old = issue('ca', undefined, [...keyIds, CA]);
  const young = issue('ca', old, [...keyIds, CA]);
  return { trusted: old.cert + young.cert, peer: issue('app', young, keyIds) };
}

const EXPIRED = { flags: '-days 0' };
const RSA = { key: 'rsa:2048' };
const UNKNOWN = '1.2.3.4=critical,ASN1:NULL';
const LOOPBACK = 'IP:127.0.0.0/255.0.0.0';

/** As what the chain is admitted. `varies` depends on the version of OpenSSL. */
type Admitted = 'both' | 'client' | 'server' | 'never' | 'varies';

const KINDS: readonly (readonly [what: string, Admitted, make: () => Chain])[] = [
  ['no key ids', 'both', leaf()],
  ['key ids', 'both', () => withKeyIds(inDays(-1))],
  ['three intermediates', 'both', chain([CA], [CA], [CA], [CA], [])],
  ['a trusted intermediate', 'both', ofTrustedIntermediate],
  ['an authority that its namesake has signed', 'both', () => ofSuccessor(['authorityKeyIdentifier=keyid:always'])],
  ['such an authority without key ids', 'both', () => ofSuccessor(NO_KEY_IDS)],
  ['more bytes than a TLS record holds', 'both', leaf(`1.2.3.4=DER:04825000${'00'.repeat(0x5000)}`)],
  ['a third authority of that name', 'never', () => ({ ...leaf()(), peer: leaf()().peer })],
  ['a self-signed stranger', 'never', () => ({ ...leaf()(), peer: issue('ca', undefined, [CA]) })],
  ['an expired leaf', 'never', leaf(EXPIRED)],
  ['an expired intermediate', 'never', below(CA, EXPIRED)],
  ['an expired root', 'never', root(CA, EXPIRED)],
  ['a leaf that is not valid yet', 'never', () => withKeyIds(inDays(1))],
  ['the usage clientAuth', 'client', leaf('extendedKeyUsage=clientAuth')],
  ['the usage serverAuth', 'server', leaf('extendedKeyUsage=serverAuth')],
  ['the usage codeSigning', 'never', leaf('extendedKeyUsage=codeSigning')],
  ['any extended usage', 'never', leaf('extendedKeyUsage=anyExtendedKeyUsage')],
  ['an intermediate for servers', 'server', below(CA, 'extendedKeyUsage=serverAuth')],
  ['a root for clients', 'client', root(CA, 'extendedKeyUsage=clientAuth')],
  ['nsCertType=server', 'server', leaf('nsCertType=server')],
  ['nsCertType=client', 'client', leaf('nsCertType=client')],
  ['nsCertType=email', 'never', leaf('nsCertType=email')],
  ['a key for signatures', 'both', leaf('keyUsage=critical,digitalSignature')],
  ['a key for encipherment', 'varies', leaf('keyUsage=keyEncipherment', RSA)],
  ['a key for agreement', 'varies', leaf('keyUsage=keyAgreement')],
  ['a key for revocation lists', 'never', leaf('keyUsage=cRLSign')],
  ['an intermediate that may not sign certificates', 'never', below(CA, 'keyUsage=digitalSignature')],
  ['a root that may not sign certificates', 'never', root(CA, 'keyUsage=digitalSignature')],
  ['an intermediate with CA:FALSE', 'never', below('basicConstraints=CA:FALSE')],
  ['an intermediate without basic constraints', 'never', below('keyUsage=keyCertSign')],
  ['a root with CA:FALSE', 'never', root('basicConstraints=CA:FALSE')],
  ['a root without basic constraints', 'varies', root('keyUsage=keyCertSign')],
  ['a leaf with CA:TRUE', 'both', leaf(CA)],
  ['a leaf of version 1', 'both', leaf({ isVersion1: true })],
  ['an intermediate of version 1', 'never', below({ isVersion1: true })],
  ['a root of version 1', 'varies', root({ isVersion1: true })],
  ['a path of the greatest length', 'both', chain([`${CA},pathlen:1`], [`${CA},pathlen:0`], [])],
  ['too long a path for the root', 'never', chain([`${CA},pathlen:0`], [CA], [])],
  ['too long a path for an intermediate', 'never', chain([CA], [`${CA},pathlen:0`], [CA], [])],
  ['a permitted name', 'both', below(CA, `nameConstraints=critical,permitted;${LOOPBACK}`)],
  ['a name that is not permitted', 'never', below(CA, 'nameConstraints=permitted;IP:10.0.0.0/255.0.0.0')],
  ['a name that an intermediate excludes', 'never', below(CA, `nameConstraints=excluded;${LOOPBACK}`)],
  ['a name that the root excludes', 'never', root(CA, `nameConstraints=excluded;${LOOPBACK}`)],
  ['a critical policy', 'both', leaf('certificatePolicies=critical,1.2.3.4')],
  ['policy constraints', 'varies', below(CA, 'policyConstraints=critical,requireExplicitPolicy:0')],
  ['an unknown critical extension in the leaf', 'never', leaf(UNKNOWN)],
  ['an unknown critical extension in an intermediate', 'never', below(CA, UNKNOWN)],
  ['an unknown critical extension in the root', 'never', root(CA, UNKNOWN)],
  ['a proxy certificate', 'never', leaf('proxyCertInfo=language:id-ppl-anyLanguage')],
  ['addresses that the root does not own', 'varies', leaf('sbgp-ipAddrBlock=IPv4:10.0.0.0/8')],
  ['a revocation list that nobody reads', 'both', leaf('crlDistributionPoints=URI:file:///none.crl')],
  ['RSA keys', 'both', chain([CA, RSA], [RSA])],
  ['a signature by RSA-PSS', 'both', chain([CA, RSA], [{ flags: '-days 9 -sigopt rsa_padding_mode:pss' }])],
  ['an RSA-PSS key', 'both', leaf({ key: 'rsa-pss -pkeyopt rsa_keygen_bits:2048' })],
  ['Ed25519 keys', 'both', chain([CA, { key: 'ed25519' }], [{ key: 'ed25519' }])],
  ['a P-521 key', 'both', leaf({ key: 'ec -pkeyopt ec_paramgen_curve:P-521' })],
  ['a leaf with 1,024 bits', 'varies', leaf({ key: 'rsa:1024' })],
  ['a root with 512 bits', 'never', root(CA, { key: 'rsa:512' })],
  [
    'a curve given by its parameters',
    'varies',
    below(CA, { key: 'ec -pkeyopt group:P-256 -pkeyopt encoding:explicit' }),
  ],
  ['a signature with SHA-224', 'both', leaf({ flags: '-days 9 -sha224' })],
  ['a signature with SHA-1', 'never', leaf({ flags: '-days 9 -sha1' })],
  ['a signature with MD5', 'never', chain([CA, RSA], [{ flags: '-days 9 -md5' }])],
  ['a root that signs itself with SHA-1', 'both', root(CA, { flags: '-days 9 -sha1' })],
];

const ignore = (): void => undefined;
const runLog = { debug: ignore, info: ignore, warn: ignore, error: ignore };

async function contextWith(ca: string): Promise<TlsContext> {
  const context = await TlsContext.load({ name: 'tls', tls: { ...ofServer, ca }, handshakeMsMax: 30_000, runLog });
  onTestFinished(() => context.close());
  return context;
}

/** Runs a handshake over loopback, in which the peer has this role. */
async function handshake(context: TlsContext, { key, cert }: Chain['peer'], role: 'client' | 'server') {
  const listener = net.createServer().listen(0, HOST);
  await once(listener, 'listening');
  const dialled = net.connect((listener.address() as net.AddressInfo).port, HOST);
  const [[accepted]] = await Promise.all([once(listener, 'connection'), once(dialled, 'connect')]);
  listener.close();
  // The lowest level lets the peer show weak certificates.
  const options = { key, cert, ca: authority.cert, ciphers: 'DEFAULT@SECLEVEL=0' };
  const peer =
    role === 'client'
      ? tls.connect({ ...options, socket: dialled, host: HOST })
      : new tls.TLSSocket(accepted, { isServer: true, secureContext: tls.createSecureContext(options) });
  peer.on('error', () => peer.destroy());
  onTestFinished(() => void [peer, dialled, accepted].map((socket) => socket.destroy()));
  return new Promise<HandshakeOutcome>((resolve) =>
    role === 'client' ? context.accept(accepted, resolve) : context.connect(dialled, HOST, resolve),
  );
}

const isAdmitted = (outcome: HandshakeOutcome): boolean =>
  outcome.kind === 'open' && outcome.tls?.certificate !== undefined && outcome.tls.certificate.problem === undefined;

describe.skipIf(!hasOpenSsl3)('one authority and two of one name give the same answer', () => {
  let namesakes = '';
  beforeAll(() => {
    namesakes = [{}, RSA].map((options) => issue('ca', undefined, [...NO_KEY_IDS, CA], options).cert).join('');
  });

  it.each(KINDS)('for a chain with %s, which is admitted: %s', async (what, admitted, make) => {
    const { trusted, peer } = make();
    // A certificate is valid during its last second.
    if (what.includes('expired')) await sleep(1100);
    const answersWith = async (ca: string) => {
      const context = await contextWith(ca);
      const ofCaller = await handshake(await contextWith(authority.cert), peer, 'client');
      return {
        client: isAdmitted(await handshake(context, peer, 'client')),
        server: isAdmitted(await handshake(context, peer, 'server')),
        identity: ofCaller.kind === 'open' && context.trusts(ofCaller.socket),
      };
    };

    const one = await answersWith(trusted);

    const client = admitted === 'varies' ? one.client : admitted === 'both' || admitted === 'client';
    const server = admitted === 'varies' ? one.server : admitted === 'both' || admitted === 'server';
    expect(one).toEqual({ client, server, identity: client });
    expect(await answersWith(namesakes + trusted)).toEqual(one);
    expect(await answersWith(trusted + namesakes)).toEqual(one);
  });
});
