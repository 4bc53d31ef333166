import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { Asn1Value } from '../asn1.ts';
import { encode, Tag } from '../der.ts';
import { readPkcs12 } from './pkcs12.ts';
import { WrongPasswordError } from './store.ts';

const stores: { options: string; password: string; base64: string }[] = JSON.parse(
  readFileSync(new URL('../../fixtures/key-stores-openssl.json', import.meta.url), 'utf8'),
);

function expectPair(file: Buffer, password: string): void {
  const { certificates, keys } = readPkcs12(file, password);
  expect(keys.map((decrypt) => certificates[0]?.checkPrivateKey(decrypt()))).toEqual([true]);
}

const indefinite = (tag: number, parts: readonly Buffer[]): Buffer =>
  Buffer.concat([Buffer.from([tag | 0x20, 0x80]), ...parts, Buffer.alloc(2)]);

/** With indefinite lengths, strings in two parts, and other lengths in four bytes. `isDeep` also rewrites what a MAC covers. */
function toBer(value: Asn1Value, isDeep: boolean): Buffer {
  const { tag, contents } = value;
  const rewrite = (child: Asn1Value): Buffer => toBer(child, isDeep);
  if (value.isConstructed) {
    const [type, wrapper] = value.children;
    const isData = type?.tag === Tag.oid && type.oid === '1.2.840.113549.1.7.1' && wrapper?.tag === 0xa0;
    if (!isDeep || !isData) return indefinite(tag, value.children.map(rewrite));
    const inner = encode(Tag.octetString, rewrite(Asn1Value.fromBer(wrapper.bytes)));
    return indefinite(tag, [type.encoded, indefinite(wrapper.tag, [rewrite(Asn1Value.fromBer(inner))])]);
  }
  if (tag !== Tag.octetString && tag !== 0x80) {
    return Buffer.concat([Buffer.from([tag, 0x84, 0, 0, contents.length >> 8, contents.length]), contents]);
  }
  const parts = [contents.subarray(0, 3), contents.subarray(3)].map((part) => encode(Tag.octetString, part));
  return indefinite(tag, parts);
}

it.each(stores)('opens what OpenSSL wrote with $options, also in BER', ({ options, password, base64 }) => {
  const file = Buffer.from(base64, 'base64');
  expectPair(file, password);
  const ber = toBer(Asn1Value.fromBer(file), options.includes('-nomac'));
  expectPair(Buffer.concat([ber, Buffer.alloc(5)]), password);
});

it.each(stores.filter(({ options }) => !options.includes('NONE')))('needs the password with $options', ({ base64 }) => {
  expect(() => expectPair(Buffer.from(base64, 'base64'), 'other')).toThrow(WrongPasswordError);
});
