/** Reads the key stores and trust stores that `ssl.*` settings name, and returns their contents as PEM for Node's TLS. */
import type { KeyObject, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { decodeText, isMisread, NOT_UTF8 } from '../text.ts';
import { toError } from '../thrown.ts';
import { readJks } from './jks.ts';
import { readPem } from './pem.ts';
import { readPkcs12 } from './pkcs12.ts';
import { type Store, StoreError, WrongPasswordError } from './store.ts';
import { TlsSettingError } from './tls-setting-error.ts';

/** The settings of one store. */
export interface StoreFile {
  /** Their common prefix, for messages: `ssl.keyStore`. */
  readonly setting: string;
  readonly location: string;
  /** A PEM file with the private key, if `location` has only the certificates. Not a ZooKeeper setting. */
  readonly keyLocation?: string | undefined;
  /** `PEM`, `PKCS12` or `JKS`, in any case. By default the suffix decides: `.pem`, `.crt`, `.p12` or `.jks`. */
  readonly type?: string | undefined;
  readonly password?: string | undefined;
  /** A file with the password and at most one line end. It wins over `password`. */
  readonly passwordPath?: string | undefined;
}

/**
 * The store's first private key, decrypted, and its certificate chain, leaf first.
 * @throws TlsSettingError
 */
export function readKeyStore(file: StoreFile): { key: string; cert: string } {
  const { setting, keyLocation } = file;
  const chainFile = { ...file, part: 'location', type: file.type || (keyLocation && 'PEM') } as const;
  if (!keyLocation) {
    const hint = `; if it is in a PEM file of its own, set ${setting}.keyLocation`;
    return withStore(chainFile, (store, format) => toPair(chainFile, store, firstKey(chainFile, store, format, hint)));
  }
  if (chainFile.type?.toUpperCase() !== 'PEM') throw refusal(chainFile, `${setting}.keyLocation needs the type PEM`);
  const keyFile = { ...chainFile, part: 'keyLocation', location: keyLocation } as const;
  const key = withStore(keyFile, (store, format) => firstKey(keyFile, store, format));
  return withStore(chainFile, (store) => toPair(chainFile, store, key));
}

/** One of the files of a store. `part` is the setting that gave its `location`. */
type StorePart = StoreFile & { readonly part?: 'location' | 'keyLocation' };

function firstKey(file: StorePart, { keys: [decrypt] }: Store, format: Format, hint = ''): KeyObject {
  if (decrypt === undefined) throw refusal(file, `the store has no private key${format === 'PEM' ? hint : ''}`);
  try {
    return decrypt();
  } catch (error) {
    if (format === 'PEM' || !(error instanceof WrongPasswordError)) throw error;
    throw refusal(file, 'the key has another password than the store; both need the same');
  }
}

function toPair(file: StoreFile, { certificates }: Store, key: KeyObject): { key: string; cert: string } {
  const leaf = certificates.find((certificate) => certificate.checkPrivateKey(key));
  if (leaf === undefined) {
    const wanted = file.keyLocation ? `the private key in ${file.keyLocation}` : 'its private key';
    throw refusal(file, `the store has no certificate for ${wanted}`);
  }
  return { key: key.export({ type: 'pkcs8', format: 'pem' }).toString(), cert: toChain(leaf, certificates).join('') };
}

/**
 * The trusted certificates, at least one.
 * @throws TlsSettingError
 */
export function readTrustStore(file: StoreFile): string[] {
  return withStore(file, ({ trusted }) => {
    if (trusted.length === 0) throw refusal(file, 'the store has no trusted certificate');
    return trusted.map(String);
  });
}

function toChain(leaf: X509Certificate, certificates: readonly X509Certificate[]): X509Certificate[] {
  const others = certificates.filter((each) => !each.raw.equals(leaf.raw));
  // Two authorities may have one name. Only the signature tells them apart.
  const issuer = others.find((each) => leaf.checkIssued(each) && leaf.verify(each.publicKey));
  return issuer === undefined ? [leaf] : [leaf, ...toChain(issuer, others)];
}

const READERS = { PEM: readPem, PKCS12: readPkcs12, JKS: readJks };
type Format = keyof typeof READERS;

const SUFFIXES = { '.pem': 'PEM', '.crt': 'PEM', '.p12': 'PKCS12', '.jks': 'JKS', '.bcfks': 'BCFKS' };
const CONVERT = 'convert it with keytool -importkeystore -srckeystore OLD -destkeystore NEW.p12 -deststoretype PKCS12';

function withStore<T>(file: StorePart, use: (store: Store, format: Format) => T): T {
  const bytes = readFile(`${file.setting}.${file.part ?? 'location'}`, file.location);
  const format = chooseFormat(file, bytes);
  const password = readPassword(file);
  try {
    return use(READERS[format](bytes, password), format);
  } catch (error) {
    if (error instanceof TlsSettingError) throw error;
    if (error instanceof WrongPasswordError) throw refusal(file, describeWrongPassword(file, password));
    if (error instanceof StoreError) throw refusal(file, `${error.message}; ${CONVERT}`);
    throw refusal(file, `the file is damaged, or is no ${format} store (${toError(error).message})`);
  }
}

function chooseFormat(file: StorePart, bytes: Buffer): Format {
  if (bytes.length === 0) throw refusal(file, 'the file is empty');
  const found = recognize(bytes);
  const bySuffix = Object.entries(SUFFIXES).find(([suffix]) => file.location.endsWith(suffix))?.[1];
  const type = file.type?.toUpperCase() || bySuffix;
  const looks = `the contents look like ${found ?? 'none of PEM, PKCS12 and JKS'}`;
  if (found === 'JCEKS') throw refusal(file, `JCEKS is not supported; ${CONVERT}`);
  if (type === undefined) throw refusal(file, `the suffix names no type, so set ${file.setting}.type; ${looks}`);
  if (!(type in READERS)) throw refusal(file, `${file.setting}.type ${type} is not PEM, PKCS12 or JKS; ${CONVERT}`);
  if (type === 'PEM' && found === undefined && isMisread(decodeText(bytes))) throw refusal(file, NOT_UTF8);
  // Java reads JKS and PKCS12 under either type. Since Java 9, keytool writes PKCS12 into files named .jks.
  if (found === undefined || (found === 'PEM') !== (type === 'PEM')) {
    const remedy = file.keyLocation ? `${file.setting}.keyLocation needs two PEM files` : `check ${file.setting}.type`;
    throw refusal(file, `the type is ${type}, but ${looks}; ${remedy}`);
  }
  return found;
}

function recognize(bytes: Buffer): Format | 'JCEKS' | undefined {
  const magic = bytes.toString('hex', 0, 4);
  if (magic === 'feedfeed') return 'JKS';
  if (magic === 'cececece') return 'JCEKS';
  if (bytes.includes('-----BEGIN ')) return 'PEM';
  return magic.startsWith('30') ? 'PKCS12' : undefined;
}

function readPassword({ setting, password = '', passwordPath }: StoreFile): string {
  if (!passwordPath) return password;
  const text = decodeText(readFile(`${setting}.passwordPath`, passwordPath));
  if (isMisread(text)) throw new TlsSettingError(`${setting}.passwordPath: ${passwordPath}: ${NOT_UTF8}`);
  return text.replace(/\r?\n$/, '');
}

function describeWrongPassword({ setting, passwordPath }: StoreFile, password: string): string {
  if (!passwordPath) return `${setting}.password is ${password === '' ? 'missing' : 'wrong, or the store is damaged'}`;
  const hint = password.endsWith('\n') ? ': the file ends with more than one newline' : ', or the store is damaged';
  return `the password in ${passwordPath} (${setting}.passwordPath) is wrong${hint}`;
}

function readFile(setting: string, path: string): Buffer {
  if (path === '') throw new TlsSettingError(`${setting} is empty`);
  try {
    return readFileSync(path);
  } catch (cause) {
    throw new TlsSettingError(`${setting}: ${path} can't be read: ${toError(cause).message}`, { cause });
  }
}

const refusal = ({ setting, part = 'location', location }: StorePart, reason: string): TlsSettingError =>
  new TlsSettingError(`${setting}.${part}: ${location}: ${reason}`);
