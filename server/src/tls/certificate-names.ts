/** Reads the names in an X.509 certificate (RFC 5280, 4.1). Node's own texts lose the string types, which Java's ids depend on. */
import { MarshallingError } from 'zookeeper-protocol-ts';
import { Asn1Value } from 'zookeeper-protocol-ts/internal';
import type { PeerCertificate } from '../ports.ts';

/** @throws MarshallingError */
export function certificateNames(der: Buffer): Pick<PeerCertificate, 'subject' | 'issuer' | 'hosts'> {
  const fields = childrenOf(childrenOf(Asn1Value.listFromDer(der)[0])[0]);
  const [, , issuer, , subject] = fields.filter(({ tag }) => tag !== Tag.version);
  if (issuer === undefined || subject === undefined) throw new MarshallingError('a certificate without a subject');
  const hosts = alternativeNames(fields.find(({ tag }) => tag === Tag.extensions));
  return {
    subject: x500Name(subject.encoded),
    issuer: x500Name(issuer.encoded),
    hosts: hosts.length > 0 ? hosts : commonNames(subject).slice(-1),
  };
}

/** A DER name as `X500Principal.getName()` writes it. @throws MarshallingError */
export const x500Name = (der: Buffer): string =>
  childrenOf(Asn1Value.listFromDer(der)[0])
    .map((rdn) => childrenOf(rdn).map(attributeText).join('+'))
    .reverse()
    .join(',');

const Tag = { version: 0xa0, extensions: 0xa3, dnsName: 0x82, ipAddress: 0x87 } as const;
const COMMON_NAME = '2.5.4.3';
const SUBJECT_ALT_NAME = '2.5.29.17';

const KEYWORDS: ReadonlyMap<string, string> = new Map([
  [COMMON_NAME, 'CN'],
  ['2.5.4.6', 'C'],
  ['2.5.4.7', 'L'],
  ['2.5.4.8', 'ST'],
  ['2.5.4.9', 'STREET'],
  ['2.5.4.10', 'O'],
  ['2.5.4.11', 'OU'],
  ['0.9.2342.19200300.100.1.1', 'UID'],
  ['0.9.2342.19200300.100.1.25', 'DC'],
]);

/** UTF8String, PrintableString, T61String, IA5String, GeneralString and BMPString. Java reads them all as UTF-8. */
const STRING_TAGS: ReadonlySet<number> = new Set([0x0c, 0x13, 0x14, 0x16, 0x1b, 0x1e]);

function attributeText(attribute: Asn1Value): string {
  const [type, value] = childrenOf(attribute);
  if (value === undefined) throw new MarshallingError('a name attribute without a value');
  const oid = oidOf(type);
  const keyword = KEYWORDS.get(oid);
  if (keyword === undefined || !STRING_TAGS.has(value.tag))
    return `${keyword ?? oid}=#${value.encoded.toString('hex')}`;
  const escaped = value.contents
    .toString()
    .replace(/[,=+<>#;"\\]/g, '\\$&')
    .replaceAll('\0', '\\00')
    .replace(/^[ \r]+|(?<![ \r])[ \r]+$/g, (blanks) => blanks.replace(/./gs, '\\$&'));
  return `${keyword}=${escaped}`;
}

const commonNames = (name: Asn1Value): string[] =>
  childrenOf(name)
    .flatMap(childrenOf)
    .map(childrenOf)
    .flatMap(([type, value]) =>
      value !== undefined && oidOf(type) === COMMON_NAME ? [value.contents.toString()] : [],
    );

function alternativeNames(extensions: Asn1Value | undefined): string[] {
  const extension = childrenOf(childrenOf(extensions)[0])
    .map(childrenOf)
    .find(([type]) => oidOf(type) === SUBJECT_ALT_NAME);
  return childrenOf(childrenOf(extension?.at(-1))[0]).flatMap(({ tag, contents }) => {
    if (tag === Tag.dnsName) return [contents.toString('latin1')];
    if (tag !== Tag.ipAddress) return [];
    return [contents.length === 4 ? contents.join('.') : contents.toString('hex').replace(/.{4}(?!$)/g, '$&:')];
  });
}

/** Also of an octet string, in which an extension wraps its value. */
const childrenOf = (value: Asn1Value | undefined): Asn1Value[] =>
  value === undefined ? [] : Asn1Value.listFromDer(value.contents);

function oidOf(value: Asn1Value | undefined): string {
  if (value === undefined) throw new MarshallingError('a certificate with a missing OID');
  return value.oid;
}
