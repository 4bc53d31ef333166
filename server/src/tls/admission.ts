/** Decides whether a peer may use a connection, from what the stream reports about TLS (Java's `ZKTrustManager`). */
import type { ServerTlsOptions } from '../config/tls-options.ts';
import type { PeerCertificate, Stream } from '../ports.ts';
import { parseAddress } from '../tree/ip-network.ts';

export interface TlsPolicy {
  readonly options: ServerTlsOptions;
  /** The setting that demands a certificate, for messages. */
  readonly demandedBy: string;
  /** Ends the message about a missing certificate. */
  readonly advice?: string;
  readonly allowsPlainText: boolean;
  /** Only between servers: the hosts that a certificate may name instead of the peer's address. */
  readonly memberHosts?: readonly string[];
}

export interface Refusal {
  /** One of a few. The log limits each kind separately. */
  readonly kind: string;
  readonly reason: string;
}

/** The kind of refusal for a certificate that is trusted and valid, and only has the wrong names. */
export const WRONG_HOST = 'wrongHost';

/** @returns undefined if the peer is admitted */
export function refusalOf({ remote, tls }: Pick<Stream, 'remote' | 'tls'>, policy: TlsPolicy): Refusal | undefined {
  const { options, memberHosts } = policy;
  const isMember = memberHosts !== undefined;
  const { clientAuth = 'need', hostnameVerification = true, clientHostnameVerification = isMember } = options;
  if (tls === undefined) {
    if (policy.allowsPlainText) return undefined;
    const advice = isMember ? ': set sslQuorum there, or portUnification here' : '';
    return { kind: 'plainText', reason: `plain text on the TLS port from ${remote.host}${advice}` };
  }
  if (clientAuth === 'none') return undefined;
  const { certificate } = tls;
  if (certificate === undefined) {
    if (clientAuth === 'want') return undefined;
    return {
      kind: 'noCertificate',
      reason: `${remote.host} showed no certificate (${policy.demandedBy})${policy.advice ?? ''}`,
    };
  }
  if (certificate.problem !== undefined) {
    const reason = `certificate "${certificate.subject}" of ${remote.host} ${problemText(certificate, isMember)}`;
    return { kind: certificate.problem, reason: printable(reason) };
  }
  if (!hostnameVerification || !clientHostnameVerification) return undefined;
  const expected = [...new Set([...(memberHosts ?? []), remote.host])];
  if (certificate.hosts.some((name) => expected.some((host) => namesHost(name, host)))) return undefined;
  const names = printable(certificate.hosts.join(', ')) || 'no host';
  return {
    kind: WRONG_HOST,
    reason: `certificate of ${remote.host} is for ${names}; expected ${expected.join(' or ')}`,
  };
}

function problemText({ problem, issuer, validFrom, validTo }: PeerCertificate, isMember: boolean): string {
  switch (problem) {
    case 'CERT_HAS_EXPIRED':
      return `has expired, or one of its issuers has: it is valid until ${validTo}`;
    case 'CERT_NOT_YET_VALID':
      return `is not valid yet, or one of its issuers is not: it is valid from ${validFrom}`;
    case 'INVALID_PURPOSE':
      return `has the wrong key usage: ${isMember ? 'member certificates need clientAuth too, besides serverAuth' : 'it needs clientAuth'}`;
    default:
      return `is not trusted: its issuer is "${issuer}" (${problem})`;
  }
}

const SHOWN_LENGTH_MAX = 1000;

/** The peer chooses its names. They must not forge or flood log lines. */
const printable = (text: string): string => text.slice(0, SHOWN_LENGTH_MAX).replace(/\p{Cc}/gu, '?');

/** One `*` stands for any characters except a dot. It never matches an address. */
export function namesHost(name: string, host: string): boolean {
  const address = parseAddress(host);
  if (address !== undefined) return parseAddress(name)?.join() === address.join();
  const wanted = canonical(host);
  const [prefix = '', suffix, ...more] = canonical(name).split('*');
  if (suffix === undefined) return prefix === wanted;
  const rest = wanted.slice(prefix.length);
  if (more.length > 0 || !wanted.startsWith(prefix) || !rest.endsWith(suffix)) return false;
  return !rest.slice(0, rest.length - suffix.length).includes('.');
}

const canonical = (name: string): string => name.toLowerCase().replace(/\.$/, '');
