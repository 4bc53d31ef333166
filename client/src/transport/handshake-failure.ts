/**
 * Explains why a TLS connection ended before the server's first answer. A refusal by either side is a `TlsError`. A connection that merely
 * closes is not, because a server in an election closes connections too.
 */
import type { DetailedPeerCertificate } from 'node:tls';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import { TlsError } from '../errors/errors.ts';
import type { TlsOptions } from './tls-options.ts';

/** Node reports a missing certificate as an empty object. */
type Certificate = Partial<DetailedPeerCertificate>;

export interface Handshake {
  /** The host name or address that the server's certificate must have. */
  readonly name: string;
  readonly options: TlsOptions;
  /** In TLS 1.3 the server can still refuse the client when the connection is `secured`. */
  stage: 'connecting' | 'handshake' | 'distrusted' | 'secured' | 'answered';
  own?: Certificate | undefined;
  peer?: Certificate | undefined;
}

export function explainFailure(handshake: Handshake, cause: Error | undefined): Error | undefined {
  const { stage, own = {} } = handshake;
  if (stage === 'connecting' || stage === 'answered') return cause;
  const refusal = cause && (stage === 'distrusted' ? describeDistrust : describeProtocolError)(handshake, cause);
  if (refusal !== undefined) return new TlsError(refusal, { cause });
  const closed =
    stage === 'handshake'
      ? 'closed by the server during the TLS handshake (is this its plain port, or does it refuse this client?)'
      : 'closed by the server before it answered (it serves no clients now, or refuses this client)';
  return new Error(`${closed}: ${describeOwn(own)}`, { cause });
}

function describeDistrust({ name, peer = {} }: Handshake, cause: Error): string {
  // Bun and Deno don't always report the certificate that they refuse.
  if (peer.subject === undefined) return `the server's certificate was refused: ${cause.message}`;
  const certificate = `the server's certificate ${toText(peer.subject)}`;
  const code = String(codeOf(cause));
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    return `${certificate} is for ${peer.subjectaltname ?? 'its common name only'}; expected ${name}`;
  }
  if (code === 'INVALID_PURPOSE') return `${certificate} or its chain does not permit the key usage serverAuth`;
  if (/SELF_SIGNED|UNABLE_TO_(GET_ISSUER|VERIFY)|SIGNATURE_FAILURE/.test(code)) {
    return `${certificate} was issued by ${toText(peer.issuer)}, which this client does not trust (${code})`;
  }
  const outdated = chainOf(peer).find((each) => describeDates(each) !== undefined);
  if (outdated === undefined) return `${certificate} was refused: ${cause.message}`;
  const which = outdated === peer ? certificate : `the CA ${toText(outdated.subject)} of ${certificate}`;
  return `${which} ${describeDates(outdated)}`;
}

/** Reads OpenSSL's message, because an alert that meets a write has only the code EPROTO. */
function describeProtocolError({ own = {}, options }: Handshake, { message }: Error): string | undefined {
  const reason = /SSL routines:[^:]*:([^:]+)/.exec(message)?.[1]?.replace(/^\S+ alert/, 'alert');
  if (reason === undefined || /unexpected eof/.test(reason)) return undefined;
  if (/wrong version number|packet length too long/.test(reason))
    return 'the server answered in plain text: this is no TLS port';
  if (/protocol/.test(reason)) {
    const offered = [...new Set([options.minVersion ?? 'TLSv1.2', options.maxVersion ?? 'TLSv1.3'])].join(' to ');
    return `no common TLS version: this client offers ${offered}; see the server's ssl.enabledProtocols`;
  }
  if (reason === 'alert handshake failure') {
    return `the server refused the handshake (no common cipher suite, no usable server key, or a missing client certificate): ${describeOwn(own)}`;
  }
  if (reason.startsWith('alert')) return `the server refused the handshake (${reason}): ${describeOwn(own)}`;
  return `the TLS handshake failed: ${reason}`;
}

const CLIENT_AUTH = '1.3.6.1.5.5.7.3.2';

function describeOwn(own: Certificate): string {
  if (own.subject === undefined) return 'this client has no certificate';
  const lacksUsage = own.ext_key_usage?.includes(CLIENT_AUTH) === false;
  const fact = lacksUsage ? 'lacks the key usage clientAuth' : `was issued by ${toText(own.issuer)}`;
  return `the client's certificate ${toText(own.subject)} ${describeDates(own) ?? fact}`;
}

/** Undefined for a certificate that is valid now. */
function describeDates({ valid_from = '', valid_to = '' }: Certificate): string | undefined {
  if (Date.parse(valid_to) < Date.now()) return `expired on ${new Date(valid_to).toISOString()}`;
  if (Date.parse(valid_from) > Date.now()) return `is not valid before ${new Date(valid_from).toISOString()}`;
  return undefined;
}

/** A root certificate is its own issuer. */
function chainOf(leaf: Certificate): Certificate[] {
  const chain = new Set([leaf]);
  for (const { issuerCertificate } of chain) if (issuerCertificate) chain.add(issuerCertificate);
  return [...chain];
}

/** Quoted, so that a name from the network can't break a log line. */
function toText(name: object = {}): string {
  const parts = Object.entries(name).flatMap(([type, values]) => [values].flat().map((value) => `${type}=${value}`));
  return JSON.stringify(parts.reverse().join(','));
}
