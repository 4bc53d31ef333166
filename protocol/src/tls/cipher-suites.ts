/** Translates Java's names of cipher suites and protocols into options of Node's TLS. */
import { getCiphers } from 'node:tls';
import { TlsSettingError } from './tls-setting-error.ts';

/**
 * The option `ciphers`. Node ignores a name that it doesn't know, so each one is checked here.
 * @throws TlsSettingError
 */
export function toOpenSslCiphers(setting: string, names: readonly string[]): string {
  const known = new Set(getCiphers());
  // Java lists this signal among its suites. It is no cipher.
  const suites = tidy(names).filter((name) => name !== 'TLS_EMPTY_RENEGOTIATION_INFO_SCSV');
  if (suites.length === 0) throw new TlsSettingError(`${setting} names no cipher suite`);
  const unknown = suites.find((name) => name !== name.toUpperCase() || !known.has(translate(name).toLowerCase()));
  if (unknown !== undefined) throw new TlsSettingError(`${setting}: the cipher suite ${unknown} is not supported`);
  return suites.map(translate).join(':');
}

/** The suites of TLS 1.3 have no `_WITH_`, and the same name everywhere. */
function translate(name: string): string {
  if (!name.includes('_WITH_')) return name;
  return name
    .replace(/^TLS_(RSA_WITH_)?/, '')
    .replace('_WITH_', '_')
    .replace(/AES_(\d+)(_CBC)?/, 'AES$1')
    .replace('POLY1305_SHA256', 'POLY1305')
    .replaceAll('_', '-');
}

type Protocol = 'TLSv1.2' | 'TLSv1.3';
const PROTOCOLS: readonly Protocol[] = ['TLSv1.2', 'TLSv1.3'];
/** A list may name these beside a current protocol. They stay off, as in current versions of Java. */
const OBSOLETE = ['TLSv1', 'TLSv1.1'];

/**
 * The options `minVersion` and `maxVersion`.
 * @throws TlsSettingError
 */
export function toProtocolRange(
  setting: string,
  names: readonly string[],
): { minVersion: Protocol; maxVersion: Protocol } {
  const listed = tidy(names);
  const unknown = listed.find((name) => ![...PROTOCOLS, ...OBSOLETE].includes(name));
  if (unknown !== undefined) throw new TlsSettingError(`${setting}: ${unknown} is not TLSv1.2 or TLSv1.3`);
  const [minVersion, newer] = PROTOCOLS.filter((protocol) => listed.includes(protocol));
  if (minVersion === undefined) throw new TlsSettingError(`${setting} must include TLSv1.2 or TLSv1.3`);
  return { minVersion, maxVersion: newer ?? minVersion };
}

const tidy = (names: readonly string[]): string[] => names.map((name) => name.trim()).filter((name) => name !== '');
