/** Issues X.509 certificates (RFC 5280). The keys are ECDSA P-256, because an RSA key takes far longer to generate. */
import { createHash, createPublicKey, generateKeyPairSync, randomBytes, sign, X509Certificate } from 'node:crypto';
import { isIPv4, isIPv6 } from 'node:net';
import { shareClasses } from '../copies.ts';
import { encode, oid, sequence, Tag } from '../der.ts';
import { TlsSettingError } from './tls-setting-error.ts';

/** What a certificate says. */
export interface CertificateOptions {
  /** As in an `x509` ACL: `CN=bob,O=Acme`. Bytes are taken as a DER-encoded name. */
  readonly subject: string | Uint8Array;
  /** Host names and IP addresses. None by default. */
  readonly hosts?: readonly string[] | undefined;
  /** By default one day before now, or before `notAfter` if that is earlier. */
  readonly notBefore?: Date | undefined;
  /** By default one year after now, or after `notBefore` if that is later. */
  readonly notAfter?: Date | undefined;
  /** The extended key usage. Not restricted by default. */
  readonly usages?: readonly ('serverAuth' | 'clientAuth')[] | undefined;
}

/** PEM texts, ready for the option `tls` of a client or a server. */
export interface IssuedCertificate {
  readonly key: string;
  /** The certificate, followed by those of intermediate authorities. */
  readonly cert: string;
  /** The certificate of the root authority. */
  readonly ca: string;
}

const DAY_MS = 86_400_000;
const TRUE = encode(Tag.boolean, Buffer.of(0xff));
const ECDSA_WITH_SHA256 = '1.2.840.10045.4.3.2';
const USAGES = { serverAuth: '1.3.6.1.5.5.7.3.1', clientAuth: '1.3.6.1.5.5.7.3.2' };
const Extension = {
  subjectKeyId: '2.5.29.14',
  keyUsage: '2.5.29.15',
  subjectAltName: '2.5.29.17',
  basicConstraints: '2.5.29.19',
  authorityKeyId: '2.5.29.35',
  extendedKeyUsage: '2.5.29.37',
};
/** Tags that have their meaning only in a certificate. */
const Field = { version: 0xa0, extensions: 0xa3, keyId: 0x80, dnsName: 0x82, ipAddress: 0x87 };

/** @inline */
interface AuthorityOptions {
  /** The common name. */
  name?: string | undefined;
  /** Without one, the authority signs its own certificate. */
  issuer?: CertificateAuthority;
  /** An ECDSA key as PEM; by default a new one. Authorities with the same name and key are interchangeable. */
  key?: string | undefined;
  /** The end of its own certificate. By default one year after now. */
  notAfter?: Date | undefined;
}

/** A certificate authority. It stores nothing. */
export class CertificateAuthority {
  /** Its own certificate, as PEM. */
  readonly cert: string;
  readonly #keys: { readonly publicKey: Buffer; readonly privateKey: string };
  readonly #name: Buffer;
  readonly #root: string;
  readonly #intermediates: string;

  constructor({ name = 'Test CA', issuer, key, notAfter }: AuthorityOptions = {}) {
    this.#keys = key === undefined ? generateKeys() : { privateKey: key, publicKey: publicKeyOf(key) };
    this.#name = sequence(encode(Tag.set, toAttribute('CN', name)));
    const signsCertificatesAndCrls = encode(Tag.bitString, Buffer.of(1, 0x06));
    this.cert = (issuer ?? this).#sign({ subject: this.#name, notAfter }, this.#keys.publicKey, [
      toExtension(Extension.basicConstraints, sequence(TRUE), { isCritical: true }),
      toExtension(Extension.keyUsage, signsCertificatesAndCrls, { isCritical: true }),
    ]);
    this.#root = issuer === undefined ? this.cert : issuer.#root;
    this.#intermediates = issuer === undefined ? '' : this.cert + issuer.#intermediates;
  }

  /** A new key and its certificate. Throws an error with the code `TLS_SETTING` for an invalid option. */
  issue(options: CertificateOptions): IssuedCertificate {
    checkOptions(options);
    const { hosts = [], usages = [] } = options;
    const { publicKey, privateKey } = generateKeys();
    const extensions: Buffer[] = [];
    if (hosts.length > 0)
      extensions.push(toExtension(Extension.subjectAltName, sequence(Buffer.concat(hosts.map(toAltName)))));
    if (usages.length > 0) {
      extensions.push(
        toExtension(Extension.extendedKeyUsage, sequence(Buffer.concat(usages.map((usage) => oid(USAGES[usage]))))),
      );
    }
    return { key: privateKey, cert: this.#sign(options, publicKey, extensions) + this.#intermediates, ca: this.#root };
  }

  /** A new authority whose certificate this one signs. */
  intermediate(name: string): CertificateAuthority {
    return new CertificateAuthority({ name, issuer: this });
  }

  #sign(options: CertificateOptions, publicKey: Buffer, extensions: readonly Buffer[]): string {
    const now = Date.now();
    const { subject, notBefore = new Date(Math.min(now, Number(options.notAfter ?? now)) - DAY_MS) } = options;
    const { notAfter = new Date(Math.max(now, Number(notBefore)) + 365 * DAY_MS) } = options;
    const algorithm = sequence(oid(ECDSA_WITH_SHA256));
    const keyIds = [
      toExtension(Extension.subjectKeyId, encode(Tag.octetString, toKeyId(publicKey))),
      toExtension(Extension.authorityKeyId, sequence(encode(Field.keyId, toKeyId(this.#keys.publicKey)))),
    ];
    const body = sequence(
      encode(Field.version, encode(Tag.integer, Buffer.of(2))),
      encode(Tag.integer, Buffer.of(1), randomBytes(15)),
      algorithm,
      this.#name,
      sequence(toTime(notBefore), toTime(notAfter)),
      typeof subject === 'string' ? toName(subject) : subject,
      publicKey,
      encode(Field.extensions, sequence(Buffer.concat([...keyIds, ...extensions]))),
    );
    const signature = encode(Tag.bitString, Buffer.of(0), sign('sha256', body, this.#keys.privateKey));
    return new X509Certificate(sequence(body, algorithm, signature)).toString();
  }
}

shareClasses({ CertificateAuthority });

function checkOptions(options: CertificateOptions): void {
  const { subject, hosts = [], usages = [], notBefore, notAfter, ...others } = { ...options };
  const check = (isValid: boolean, problem: string): void => {
    if (!isValid) throw new TlsSettingError(`issue(options): ${problem}`);
  };
  check(typeof subject === 'string' || ArrayBuffer.isView(subject), 'subject must be a name such as CN=bob');
  const unknown = Object.entries(others).flatMap(([name, value]) => (value === undefined ? [] : [name]));
  check(unknown.length === 0, `unknown option ${unknown.join(', ')}`);
  check(Array.isArray(hosts) && hosts.every((host) => typeof host === 'string'), 'hosts must be a list of names');
  check(Array.isArray(usages) && usages.every((usage) => usage in USAGES), 'usages may list serverAuth and clientAuth');
  for (const [name, date] of Object.entries({ notBefore, notAfter })) {
    check(date === undefined || Number.isFinite(date?.getTime?.()), `${name} must be a Date`);
  }
}

const generateKeys = () =>
  generateKeyPairSync('ec', {
    namedCurve: 'prime256v1',
    publicKeyEncoding: { type: 'spki', format: 'der' },
    privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
  });

const publicKeyOf = (key: string): Buffer => createPublicKey(key).export({ type: 'spki', format: 'der' });

const toKeyId = (publicKey: Buffer): Buffer => createHash('sha1').update(publicKey).digest();

const toExtension = (id: string, value: Buffer, { isCritical = false } = {}): Buffer =>
  sequence(oid(id), isCritical ? TRUE : Buffer.alloc(0), encode(Tag.octetString, value));

function toTime(date: Date): Buffer {
  const text = date.toISOString().replace(/[-:T]|\.\d+/g, '');
  const year = date.getUTCFullYear();
  return year >= 1950 && year < 2050 ? encode(Tag.utcTime, text.slice(2)) : encode(Tag.generalizedTime, text);
}

function toAltName(host: string): Buffer {
  if (isIPv4(host)) return encode(Field.ipAddress, Buffer.from(host.split('.').map(Number)));
  if (!isIPv6(host)) return encode(Field.dnsName, host);
  // URL writes an embedded IPv4 address as two groups.
  const halves = new URL(`http://[${host}]`).hostname.slice(1, -1).split('::');
  const [head = '', tail = ''] = halves.map((half) => half.replace(/(\w+):?/g, (_, group) => group.padStart(4, '0')));
  return encode(Field.ipAddress, Buffer.from(head + tail.padStart(32 - head.length, '0'), 'hex'));
}

const ATTRIBUTES: Readonly<Record<string, string>> = {
  CN: '2.5.4.3',
  C: '2.5.4.6',
  L: '2.5.4.7',
  ST: '2.5.4.8',
  STREET: '2.5.4.9',
  O: '2.5.4.10',
  OU: '2.5.4.11',
  DC: '0.9.2342.19200300.100.1.25',
  UID: '0.9.2342.19200300.100.1.1',
};

/** The text lists the parts in the reverse order of the certificate (RFC 2253). A backslash escapes the next character. */
function toName(subject: string): Buffer {
  const parts = (subject.match(/(\\.|[^,])+/gs) ?? []).map((part) => {
    const attributes = (part.match(/(\\.|[^+])+/gs) ?? []).map((attribute) => {
      const [, type = attribute, value = ''] = /^\s*(\w+)=(.*)$/s.exec(attribute) ?? [];
      return toAttribute(type, value.replace(/\\(.)/gs, '$1'));
    });
    return encode(Tag.set, Buffer.concat(attributes));
  });
  return sequence(Buffer.concat(parts.reverse()));
}

function toAttribute(type: string, value: string): Buffer {
  const id = ATTRIBUTES[type.toUpperCase()];
  if (id !== undefined) return sequence(oid(id), encode(Tag.utf8String, value));
  const types = Object.keys(ATTRIBUTES).join(', ');
  throw new TlsSettingError(`subject: ${type} is none of ${types}; write a name such as CN=bob,O=Acme`);
}
