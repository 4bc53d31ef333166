import { runInNewContext } from 'node:vm';
import { describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { json, serialize, string } from '../serializer/serializer.ts';

describe.each([
  ['this', (code) => new Function(`return ${code}`)()],
  ['another', (code) => runInNewContext(`(${code})`)],
])('a value of %s realm', (_, make) => {
  it.each([
    ['new Set([1])', 'a Set', '[...set]'],
    ['new (class extends Map { size2 = 1 })()', 'a Map', 'Object.fromEntries'],
    ['Promise.resolve(1)', 'a promise', 'await it'],
    ['{ then() {}, toJSON: () => 1 }', 'a promise', 'await it'],
    ['Object.assign(new TypeError("a"), { code: 1 })', 'an Error', '{ name, message }'],
    ['/a/', 'a RegExp', 'source'],
    ['() => 1', 'a function', 'call it'],
    ['Symbol()', 'a symbol', 'text'],
    ['new (class Money { #cents = 1; get cents() { return this.#cents; } })()', 'a Money', 'toJSON()'],
    ['new WeakMap()', 'a WeakMap', 'plain data'],
    ['new Map([[1, 2]]).values()', 'a Map Iterator', 'plain data'],
    ['new Uint8Array(1)', 'a Uint8Array', 'base64'],
    ['new ArrayBuffer(1)', 'an ArrayBuffer', 'base64'],
    ['new Float32Array(1)', 'a Float32Array', 'list'],
    ['NaN', 'NaN', 'finite'],
    ['-Infinity', '-Infinity', 'finite'],
    ['new Date("never")', 'an invalid Date', 'null'],
  ])('is refused: %s', (code, type, remedy) => {
    const value = make(`{ a: 1, list: [{}, { to: ${code} }] }`);
    const write = () => serialize(json(), '/a', value);
    expect(write).toThrow(
      expect.objectContaining({ name: 'InvalidArgumentError', argument: 'data.list[1].to', path: '/a' }),
    );
    expect(write).toThrow(`its value for /a is ${type}, which JSON `);
    expect(write).toThrow(remedy);
  });

  it.each([
    '{ a: undefined, b: null, c: [undefined, -0, true, "", {}, []], at: new Date(0) }',
    'Object.create(null)',
    '{ constructor: 1, then: 2, toJSON: 3 }',
    'new (class { a = 1; #b; method() {} })()',
    'new (class Empty {})()',
    'new (class extends Set { toJSON() { return [...this]; } })()',
    'Object.assign(Object.create({ inherited() {} }), { a: 1 })',
    '[new String(""), new Number(1), new Boolean(true)]',
  ])('is stored: %s', (code) => {
    const value = { to: make(code) };
    expect(string.deserialize(json().serialize(value))).toBe(JSON.stringify(value));
  });
});

it.each([
  [{ fine: 1, first: Buffer.of(1), second: new Set() }, 'data.first: it is a Buffer'],
  [new Set(), 'data: it is a Set'],
  [{ byUser: { 'ann@example.com': new Set() } }, 'data.byUser[…]: it is a Set'],
])('the error names the first faulty field, and hides a key that looks like data: %#', (value, message) => {
  expect(() => json().serialize(value)).toThrow(message);
});

it('a getter that can be read only once does not fail the write', () => {
  const read = vi.fn(() => expect.unreachable()).mockReturnValueOnce(1);
  const value = Object.defineProperty({}, 'a', { enumerable: true, get: read });
  expect(string.deserialize(json().serialize(value))).toBe('{"a":1}');
});

it('a loss is refused also if the check lets it pass', () => {
  expect(() => json((value) => value).serialize({ passed: new Set() })).toThrow('data.passed: it is a Set');
  expect(() => json(z.any()).serialize({ refused: new Set() })).toThrow('field refused');
});

it('the serializer for text takes only what has a text of its own', () => {
  for (const value of [{ a: 1 }, Object.create(null), ['a'], Uint8Array.of(1), () => 1, null, undefined])
    expect(() => string.serialize(value)).toThrow(/^value: the serializer string takes a text, not /);
  const texts = [new URL('file:///a'), 1, Buffer.from('b')].map((value) => string.deserialize(string.serialize(value)));
  expect(texts).toEqual(['file:///a', '1', 'b']);
});
