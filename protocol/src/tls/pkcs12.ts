/**
 * PKCS12 files (RFC 7292). Node's `pfx` option reads neither trust stores nor the RC2 encryption that Java 8 wrote.
 *
 *     file    = version content [ mac ]             ; the content holds a list of safes
 *     safe    = data { bag } | encryptedData { bag }
 *     bag     = type value [ attributes ]
 */
import { createDecipheriv, createHash, createHmac, createPrivateKey, pbkdf2Sync, X509Certificate } from 'node:crypto';
import { Asn1Value } from '../asn1.ts';
import { encode, Tag } from '../der.ts';
import { decryptRc2Cbc } from './rc2.ts';
import { type Store, StoreError, toUtf16BE, WrongPasswordError } from './store.ts';

const DATA = '1.2.840.113549.1.7.1';
const KEY_BAG = '1.2.840.113549.1.12.10.1.1';
const ENCRYPTED_KEY_BAG = '1.2.840.113549.1.12.10.1.2';
const CERTIFICATE_BAG = '1.2.840.113549.1.12.10.1.3';
/** Java's mark of a trusted certificate, and the attribute that ties a certificate to its key. */
const TRUST_ATTRIBUTES = ['2.16.840.1.113894.746875.1.1', '1.2.840.113549.1.9.21'];
const PBES2 = '1.2.840.113549.1.5.13';
/** Java's limit. A damaged count must not block the process for hours. */
const ITERATIONS_MAX = 5_000_000;

/** Digests, and the HMACs that use them. */
const HASHES: Readonly<Record<string, string>> = {
  '1.3.14.3.2.26': 'sha1',
  '2.16.840.1.101.3.4.2.1': 'sha256',
  '2.16.840.1.101.3.4.2.2': 'sha384',
  '2.16.840.1.101.3.4.2.3': 'sha512',
  '1.2.840.113549.2.7': 'sha1',
  '1.2.840.113549.2.9': 'sha256',
  '1.2.840.113549.2.10': 'sha384',
  '1.2.840.113549.2.11': 'sha512',
};

const CIPHERS: Readonly<Record<string, { name: string; keyBytes: number }>> = {
  '2.16.840.1.101.3.4.1.2': { name: 'aes-128-cbc', keyBytes: 16 },
  '2.16.840.1.101.3.4.1.22': { name: 'aes-192-cbc', keyBytes: 24 },
  '2.16.840.1.101.3.4.1.42': { name: 'aes-256-cbc', keyBytes: 32 },
  '1.2.840.113549.3.7': { name: 'des-ede3-cbc', keyBytes: 24 },
  '1.2.840.113549.1.12.1.3': { name: 'des-ede3-cbc', keyBytes: 24 },
  '1.2.840.113549.1.12.1.5': { name: 'rc2', keyBytes: 16 },
  '1.2.840.113549.1.12.1.6': { name: 'rc2', keyBytes: 5 },
};

export function readPkcs12(file: Buffer, password: string): Store {
  const root = Asn1Value.fromBer(file);
  const content = root.at(1).at(1).bytes;
  const mac = root.children[2];
  if (mac !== undefined) checkMac(mac, content, password);
  const store: Store = { keys: [], certificates: [], trusted: [] };
  for (const bag of Asn1Value.fromBer(content).children.flatMap((safe) => readBags(safe, password))) {
    const type = bag.at(0).oid;
    const value = bag.at(1).at(0);
    if (type === CERTIFICATE_BAG) {
      const certificate = new X509Certificate(value.at(1).bytes);
      const attributes = bag.children[2]?.children ?? [];
      store.certificates.push(certificate);
      if (attributes.some((each) => TRUST_ATTRIBUTES.includes(each.at(0).oid))) store.trusted.push(certificate);
    } else if (type === KEY_BAG || type === ENCRYPTED_KEY_BAG) {
      const read = () => (type === KEY_BAG ? toDer(value) : decrypt(value.at(0), value.at(1).bytes, password));
      store.keys.push(() => createPrivateKey({ key: read(), format: 'der', type: 'pkcs8' }));
    }
  }
  // `openssl pkcs12 -export -nokeys` marks no certificate as trusted.
  return store.keys.length === 0 && store.trusted.length === 0 ? { ...store, trusted: store.certificates } : store;
}

function readBags(safe: Asn1Value, password: string): readonly Asn1Value[] {
  if (safe.at(0).oid === DATA) return Asn1Value.fromBer(safe.at(1).bytes).children;
  const encrypted = safe.at(1).at(0).at(1);
  return Asn1Value.fromBer(decrypt(encrypted.at(1), encrypted.at(2).bytes, password)).children;
}

/** Node takes keys in DER: with definite lengths, and without a needless zero before a number. */
function toDer({ tag, isConstructed, children, contents }: Asn1Value): Buffer {
  if (isConstructed) return encode(tag, Buffer.concat(children.map(toDer)));
  const isPadded = tag === Tag.integer && contents[0] === 0 && (contents[1] ?? 0x80) < 0x80;
  return encode(tag, contents.subarray(isPadded ? 1 : 0));
}

function checkMac(mac: Asn1Value, content: Buffer, password: string): void {
  const hash = lookUp(HASHES, mac.at(0).at(0));
  const source = { hash, password, salt: mac.at(1).bytes, iterations: toIterations(mac.children[2]) };
  const key = derive(source, Purpose.mac, createHash(hash).digest().length);
  if (!createHmac(hash, key).update(content).digest().equals(mac.at(0).at(1).bytes)) throw new WrongPasswordError();
}

function decrypt(algorithm: Asn1Value, data: Buffer, password: string): Buffer {
  const parameters = algorithm.at(1);
  if (algorithm.at(0).oid !== PBES2) {
    const { name, keyBytes } = lookUp(CIPHERS, algorithm);
    const source = { hash: 'sha1', password, salt: parameters.at(0).bytes, iterations: toIterations(parameters.at(1)) };
    return decipher({ name, key: derive(source, Purpose.key, keyBytes), iv: derive(source, Purpose.iv, 8) }, data);
  }
  const { name, keyBytes } = lookUp(CIPHERS, parameters.at(1));
  // RFC 8018: salt, iterations, optional key length, optional HMAC.
  const pbkdf2 = parameters.at(0).at(1);
  const hmac = pbkdf2.children.slice(2).find((field) => field.children.length > 0);
  const hash = hmac === undefined ? 'sha1' : lookUp(HASHES, hmac);
  const key = pbkdf2Sync(password, pbkdf2.at(0).bytes, toIterations(pbkdf2.at(1)), keyBytes, hash);
  return decipher({ name, key, iv: parameters.at(1).at(1).bytes }, data);
}

function decipher({ name, key, iv }: { name: string; key: Buffer; iv: Buffer }, data: Buffer): Buffer {
  if (name === 'rc2') {
    const plain = decryptRc2Cbc({ key, iv }, data);
    if (plain === undefined) throw new WrongPasswordError();
    return plain;
  }
  const cipher = createDecipheriv(name, key, iv);
  try {
    return Buffer.concat([cipher.update(data), cipher.final()]);
  } catch (cause) {
    throw new WrongPasswordError('', { cause });
  }
}

const Purpose = { key: 1, iv: 2, mac: 3 } as const;

/** The key derivation of RFC 7292, appendix B.2. */
function derive(
  { hash, password, salt, iterations }: { hash: string; password: string; salt: Buffer; iterations: number },
  purpose: number,
  length: number,
): Buffer {
  const blockBytes = hash === 'sha384' || hash === 'sha512' ? 128 : 64;
  const toBlocks = (bytes: Buffer) => Buffer.alloc(Math.ceil(bytes.length / blockBytes) * blockBytes, bytes);
  const input = Buffer.concat([toBlocks(salt), toBlocks(toUtf16BE(`${password}\0`))]);
  let output = Buffer.alloc(0);
  while (output.length < length) {
    let digest: Buffer = Buffer.concat([Buffer.alloc(blockBytes, purpose), input]);
    for (let round = 0; round < iterations; round++) digest = createHash(hash).update(digest).digest();
    output = Buffer.concat([output, digest]);
    // Each block of the input, read as a big number, grows by the repeated digest plus 1.
    for (let start = 0; start < input.length; start += blockBytes) {
      for (let index = blockBytes - 1, carry = 1; index >= 0; index--, carry >>= 8) {
        carry += input.readUInt8(start + index) + digest.readUInt8(index % digest.length);
        input[start + index] = carry;
      }
    }
  }
  return output.subarray(0, length);
}

function toIterations(field: Asn1Value | undefined): number {
  const count = field?.integer ?? 1;
  if (count < 1 || count > ITERATIONS_MAX) throw new RangeError(`${count} iterations`);
  return count;
}

function lookUp<T>(table: Readonly<Record<string, T>>, algorithm: Asn1Value): T {
  const { oid } = algorithm.at(0);
  const found = table[oid];
  if (found === undefined) throw new StoreError(`the algorithm ${oid} is not supported`);
  return found;
}
