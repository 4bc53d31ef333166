import { expect, test } from 'vitest';
import { decodeConfig } from './encoding.ts';

const TEXT = 'dataDir=/srv/données\r\n';
const bytesOf = (mark: string, text: Buffer): Buffer => Buffer.concat([Buffer.from(mark, 'hex'), text]);

test.each([
  ['UTF-8', Buffer.from(TEXT)],
  ['UTF-8 with a byte-order mark', bytesOf('efbbbf', Buffer.from(TEXT))],
  ['ISO-8859-1', Buffer.from(TEXT, 'latin1')],
  ['UTF-16', bytesOf('fffe', Buffer.from(TEXT, 'utf16le'))],
  ['UTF-16 in the other order', bytesOf('feff', Buffer.from(TEXT, 'utf16le').swap16())],
  ['UTF-16 without a mark', Buffer.from(TEXT, 'utf16le')],
  ['UTF-16 in the other order without a mark', Buffer.from(TEXT, 'utf16le').swap16()],
])('a configuration in %s is read', (_, bytes) => {
  expect(decodeConfig(bytes).text).toBe(TEXT);
});

test('the reading of the original is told where it differs', () => {
  expect(decodeConfig(Buffer.from(TEXT)).inLatin1).toBe('dataDir=/srv/donnÃ©es\r\n');
  expect(decodeConfig(Buffer.from('tickTime=1')).inLatin1).toBeUndefined();
  expect(decodeConfig(Buffer.from(TEXT, 'latin1')).inLatin1).toBeUndefined();
});

test('an empty file is an empty text', () => {
  expect(decodeConfig(Buffer.alloc(0)).text).toBe('');
});
