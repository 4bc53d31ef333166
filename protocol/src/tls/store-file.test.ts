import { createPrivateKey, X509Certificate } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { CertificateAuthority, readKeyStore, readTrustStore, type StoreFile, TlsSettingError } from './index.ts';

const recorded: { certificate: { sha256: string }; stores: { file: string; base64: string }[] } = JSON.parse(
  readFileSync(new URL('../../fixtures/key-stores.json', import.meta.url), 'utf8'),
);
const folder = mkdtempSync(join(tmpdir(), 'stores-'));
afterAll(() => rmSync(folder, { recursive: true }));

const bytesOf = (name: string) =>
  Buffer.from(recorded.stores.find(({ file }) => file === name)?.base64 ?? '', 'base64');
const fingerprintOf = (pem: string) => new X509Certificate(pem).fingerprint256;

function store(name: string, contents: Buffer | string = bytesOf(name)): StoreFile {
  writeFileSync(join(folder, name), contents);
  return { setting: 'ssl.keyStore', location: join(folder, name), password: 'secret' };
}

const authority = new CertificateAuthority().intermediate('Issuing CA');
const { key, cert, ca } = authority.issue({ subject: 'CN=a' });
const second = authority.issue({ subject: 'CN=b' });
const encrypted = createPrivateKey(key).export({
  type: 'pkcs8',
  format: 'pem',
  cipher: 'aes-256-cbc',
  passphrase: 'secret',
});

describe('stores that keytool wrote', { timeout: 120_000 }, () => {
  it.each(['key.jks', 'key.p12', 'key-legacy.p12'])('%s gives its key and certificate', (name) => {
    const pair = readKeyStore(store(name));
    expect(fingerprintOf(pair.cert)).toBe(recorded.certificate.sha256);
    expect(new X509Certificate(pair.cert).checkPrivateKey(createPrivateKey(pair.key))).toBe(true);
  });

  it.each(['trust.jks', 'trust.p12', 'trust-legacy.p12', 'key.p12'])('%s is a trust store', (name) => {
    expect(readTrustStore(store(name)).map(fingerprintOf)).toEqual([recorded.certificate.sha256]);
  });

  it('need no key password as a trust store', () => {
    expect(readTrustStore(store('key-otherpass.jks'))).toHaveLength(1);
  });

  it('may be PKCS12 under the suffix .jks, or have any suffix and a type', () => {
    const pair = readKeyStore(store('key.jks'));
    expect(readKeyStore(store('new.jks', bytesOf('key.p12')))).toEqual(pair);
    expect(readKeyStore({ ...store('a.keystore', bytesOf('key.jks')), type: 'jks' })).toEqual(pair);
  });

  it.each(['secret', 'secret\n', '\ufeffsecret\r\n'])('take the password %j from a file first', (text) => {
    const passwordPath = store('password', text).location;
    expect(readTrustStore({ ...store('trust.jks'), password: 'other', passwordPath })).toHaveLength(1);
  });

  it.each(['key.jks', 'key.p12'])('%s is refused wherever it is cut', (name) => {
    for (let length = 0; length < bytesOf(name).length; length += 13) {
      expect(() => readKeyStore(store(`cut-${name}`, bytesOf(name).subarray(0, length)))).toThrow(TlsSettingError);
    }
  });
});

it.each([
  ['the key last', cert + key],
  ['a second key, which is not used', second.cert + key + second.key + cert],
  ['the issuer first', authority.cert + key + cert],
  ['an encrypted key', encrypted + cert],
  ['a traditional key', createPrivateKey(key).export({ type: 'sec1', format: 'pem' }) + cert],
  ['a mark, a title, CRLF and indents', `\ufeffBag Attributes\n${key}${cert}`.replaceAll('\n', ' \r\n  ')],
])('a PEM store may have %s', (_, text) => {
  expect(readKeyStore(store('good.pem', text))).toEqual({ key, cert });
});

it.each<[string, StoreFile]>([
  ['ssl.keyStore.password is wrong', { ...store('key.jks'), password: 'hunter2' }],
  ['ssl.keyStore.password is wrong', { ...store('key.p12'), password: 'hunter2' }],
  ['ssl.keyStore.password is missing', { ...store('locked.pem', encrypted + cert), password: undefined }],
  ['more than one newline', { ...store('key.jks'), passwordPath: store('twice', 'secret\n\n').location }],
  ['the key has another password', store('key-otherpass.jks')],
  ['no private key', store('trust.p12')],
  ['no certificate for its private key', store('other.pem', key + ca)],
  ['no END line', store('cut.pem', key + cert.slice(0, -40))],
  ['set ssl.keyStore.type; the contents look like PKCS12', store('key.pfx', bytesOf('key.p12'))],
  ['the type is JKS, but the contents look like PEM', store('text.jks', key + cert)],
  ['keytool -importkeystore', store('key.bcfks', '0')],
  ['JCEKS is not supported', store('old.jks', Buffer.alloc(8, 0xce))],
  ['EISDIR', { setting: 'ssl.keyStore', location: folder }],
  ['ENOENT', { setting: 'ssl.keyStore', location: join(folder, 'none.pem') }],
])('a refusal names the file, no password, and the cause: %s', (cause, file) => {
  expect(() => readKeyStore(file)).toThrow(cause);
  expect(() => readKeyStore(file)).toThrow(`ssl.keyStore.location: ${file.location}`);
  expect(() => readKeyStore(file)).not.toThrow(/secret|hunter2/);
});

it('a trust store without certificates is refused', () => {
  expect(() => readTrustStore(store('only-key.pem', key))).toThrow('no trusted certificate');
});

describe('a key in a file of its own', () => {
  const pair = (name: string, certificates: string | Buffer, privateKey: string | Buffer): StoreFile => ({
    ...store(`${name}.cer`, certificates),
    keyLocation: store(`${name}.key`, privateKey).location,
  });

  it.each([
    ['plain', pair('plain', cert, key)],
    ['encrypted', pair('encrypted', cert, encrypted)],
    ['preferred to a key beside the certificates', pair('both', second.key + second.cert + cert, key)],
  ])('may be %s', (_, file) => {
    expect(readKeyStore(file)).toEqual({ key, cert });
  });

  it.each<[RegExp, StoreFile]>([
    [/location: .*other.cer: .*no certificate for the private key in .*other.key/, pair('other', cert, second.key)],
    [/keyLocation: .*swapped.key: the store has no private key$/, pair('swapped', key, cert)],
    [/keyLocation: .*empty.key: the file is empty/, pair('empty', cert, '')],
    [/keyLocation: .*wrong.key: .*password is wrong/, { ...pair('wrong', cert, encrypted), password: 'hunter2' }],
    [/keyLocation: .*ENOENT/, { ...pair('gone', cert, key), keyLocation: join(folder, 'none.key') }],
    [/keyLocation needs the type PEM/, { ...pair('typed', cert, key), type: 'JKS' }],
    [/look like PKCS12; ssl.keyStore.keyLocation needs two PEM files/, pair('binary', bytesOf('key.p12'), key)],
    [/no private key; .* set ssl.keyStore.keyLocation/, store('alone.crt', cert)],
  ])('is refused with %s', (message, file) => {
    expect(() => readKeyStore(file)).toThrow(message);
  });
});
