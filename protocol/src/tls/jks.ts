/**
 * Java's JKS format. Numbers are big endian, and P is the password in UTF-16BE.
 *
 *     store       = FEEDFEED version:int32 count:int32 { entry } SHA1(P "Mighty Aphrodite" all-bytes-before)
 *     entry       = 1:int32 alias:text date:int64 key:bytes count:int32 { certificate }
 *                 | 2:int32 alias:text date:int64 certificate
 *     certificate = type:text der:bytes
 *     text        = length:int16 utf-8
 *     bytes       = length:int32 octets
 */
import { createHash, createPrivateKey, type KeyObject, X509Certificate } from 'node:crypto';
import { Asn1Value } from '../asn1.ts';
import { type Store, toUtf16BE, WrongPasswordError } from './store.ts';

const HASH_BYTES = 20;
const KEY_ENTRY = 1;

export function readJks(file: Buffer, password: string): Store {
  const secret = toUtf16BE(password);
  let offset = 8;
  const take = (count: number): Buffer => {
    if (offset + count > file.length) throw new RangeError('the file ends too early');
    offset += count;
    return file.subarray(offset - count, offset);
  };
  const readInt = (): number => take(4).readUInt32BE();
  const skipText = (): void => void take(take(2).readUInt16BE());
  const readCertificate = (): X509Certificate => {
    skipText();
    return new X509Certificate(take(readInt()));
  };

  const store: Store = { keys: [], certificates: [], trusted: [] };
  for (let entries = readInt(); entries > 0; entries--) {
    const isKey = readInt() === KEY_ENTRY;
    skipText();
    take(8);
    if (isKey) {
      const encrypted = take(readInt());
      store.keys.push(() => decryptKey(encrypted, secret));
    }
    const chain: X509Certificate[] = [];
    for (let left = isKey ? readInt() : 1; left > 0; left--) chain.push(readCertificate());
    for (const certificate of chain) store.certificates.push(certificate);
    if (chain[0] !== undefined) store.trusted.push(chain[0]);
  }
  const expected = sha1(secret, Buffer.from('Mighty Aphrodite'), file.subarray(0, offset));
  if (!expected.equals(take(HASH_BYTES))) throw new WrongPasswordError();
  return store;
}

/** The octets are salt, data and SHA1(P key). Each block of the key stream is SHA1(P previous-block), starting with the salt. */
function decryptKey(encrypted: Buffer, secret: Buffer): KeyObject {
  const octets = Asn1Value.fromBer(encrypted).at(1).bytes;
  let block = octets.subarray(0, HASH_BYTES);
  const key = Buffer.from(octets.subarray(HASH_BYTES, -HASH_BYTES));
  for (const [index, byte] of key.entries()) {
    if (index % HASH_BYTES === 0) block = sha1(secret, block);
    key[index] = byte ^ block.readUInt8(index % HASH_BYTES);
  }
  if (!sha1(secret, key).equals(octets.subarray(-HASH_BYTES))) throw new WrongPasswordError();
  return createPrivateKey({ key, format: 'der', type: 'pkcs8' });
}

const sha1 = (...parts: readonly Buffer[]): Buffer => createHash('sha1').update(Buffer.concat(parts)).digest();
