import { expect, it, vi } from 'vitest';
import { JuteReader, JuteWriter, parentOf, pathProblem } from 'zookeeper-protocol-ts';
import { ByteRange } from '../byte-range.ts';
import { ZnodePath } from './znode-path.ts';

/** Reads a path that lies between other bytes. */
function received(text: string | null, path = new ZnodePath()): ZnodePath {
  const writer = new JuteWriter(16);
  writer.writeString(text);
  writer.writeRaw(Buffer.from('/z'));
  return path.read(new JuteReader(writer.take()));
}

const textsOf = (length: number): string[] =>
  length === 0 ? [''] : ['', ...textsOf(length - 1).flatMap((text) => [...'/.a-\0é'].map((one) => text + one))];
const CHARACTERS = [...Array.from({ length: 170 }, (_, code) => String.fromCharCode(code)), '名', '😀', '\ufff0'];

it('agrees with the functions for strings, on all short paths and on each character', () => {
  const path = new ZnodePath();
  for (const text of [...textsOf(4), '/a/../b', '/a//b', ...CHARACTERS.map((one) => `/a${one}b`)]) {
    const { isValid, hasNul, isRoot, isAbsolute, units, lastSlash, hash } = received(text, path);
    expect([`${path}`, isValid, hasNul, isRoot, isAbsolute, units, lastSlash, hash, `${path.parent()}`]).toEqual([
      ...[text, pathProblem(text) === undefined, text.includes('\0'), text === '/', text.startsWith('/'), text.length],
      ...[Buffer.from(text).lastIndexOf('/'), ZnodePath.of(text).hash, parentOf(text)],
    ]);
  }
});

it.each(['/a', '/0/-b.c/ ~', '/zookeeper/x'])('checks %s without a string', (text) => {
  const path = received(text);
  const decode = vi.spyOn(path.range, 'toString');
  expect([path.isValid, path.hasNul, path.isAbsolute, path.units]).toEqual([true, false, true, text.length]);
  expect(decode).not.toHaveBeenCalled();
});

it('refuses malformed UTF-8 and null', () => {
  expect(new ZnodePath().read(new JuteReader(Buffer.from([0, 0, 0, 2, 0x2f, 0xc3]))).isValid).toBe(false);
  expect(() => received(null)).toThrow('path is null at byte 0');
});

it('is reserved below /zookeeper only', () => {
  const paths = ['/zookeeper', '/zookeepers/a', '/zookeeper/', '/zookeeper/a', '/a'];
  expect(paths.filter((text) => received(text).isReserved)).toEqual(['/zookeeper/', '/zookeeper/a']);
});

it('finds its first name and its parent in place', () => {
  expect(['/a', '/a/b', '/bc/d/e'].map((text) => `${received(text).firstName(new ByteRange())}`)).toEqual([
    'a',
    'a',
    'bc',
  ]);
  const unterminated = received('/abc');
  unterminated.range.length = 2;
  expect(`${unterminated.firstName(new ByteRange())}`).toBe('a');
  const reused = new ZnodePath();
  expect(received('/a/b').parent(reused)).toBe(reused);
  expect(reused.hash).toBe(ZnodePath.of('/a').hash);
});

it('starts as the empty path', () => {
  const { hash, lastSlash } = received('');
  expect(new ZnodePath()).toMatchObject({ hash, lastSlash });
});

it('hashes with FNV-1a from 0, and a final mix', () => {
  const text = '/locks/é/lock-0000000001';
  const times = (a: bigint, b: bigint) => BigInt.asUintN(32, a * b);
  const fold = (hash: bigint) => hash ^ (hash >> 15n);
  const fnv = Buffer.from(text).reduce((hash, byte) => times(hash ^ BigInt(byte), 16_777_619n), 0n);
  expect(received(text).hash >>> 0).toBe(Number(fold(times(fold(fnv), 0x2c1b_3c6dn))));
});

it('hashes the start of a long path too', () => {
  const hashes = Array.from({ length: 1000 }, (_, i) => received(`/${i}/${'a'.repeat(64)}`).hash);
  expect(new Set(hashes).size).toBe(1000);
});

it('decodes its text at most once', () => {
  const paths = [received('/a'), ZnodePath.of('/a')];
  const decodes = paths.map(({ range }) => vi.spyOn(range, 'toString'));
  expect([...paths, ...paths].join('')).toBe('/a/a/a/a');
  expect(decodes.map(({ mock }) => mock.calls.length)).toEqual([1, 0]);
});

it.each(['/locks/lock-', '/locks/', '/é/.', `/${'a'.repeat(20_000)}`])('adds a suffix as text would: %#', (text) => {
  const path = received(text).withSuffix('-000000001');
  const expected = ZnodePath.of(`${text}-000000001`);
  expect(path.range.equals(expected.range)).toBe(true);
  expect([path.hash, path.isValid, `${path}`]).toEqual([expected.hash, true, `${expected}`]);
});
