import { runInNewContext } from 'node:vm';
import { afterAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { z } from 'zod';
import { json, serialize, string } from '../serializer/serializer.ts';

const warnings = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined);
beforeEach(() => void warnings.mockClear());
afterAll(() => warnings.mockRestore());
const told = () => warnings.mock.calls.map(([warning]) => warning.message);

describe.each([
  ['this', (code) => new Function(`return ${code}`)()],
  ['another', (code) => runInNewContext(`(${code})`)],
])('a value of %s realm', (realm, make) => {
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
  ])('is stored as before, with one warning: %s', (code, type, remedy) => {
    const value = make(`{ a: 1, list: [{}, { to: ${code} }] }`);
    const path = `/${realm}/${code}`;
    for (let count = 0; count < 2; count++)
      expect(string.deserialize(serialize(json(), path, value))).toBe(JSON.stringify(value));
    expect(told()).toEqual([expect.stringContaining(`data.list[].to for ${path} is ${type}, which JSON `)]);
    expect(told()[0].split('which JSON')[1]).toContain(remedy);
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
  ])('causes no warning: %s', (code) => {
    json().serialize({ to: make(code) });
    expect(told()).toEqual([]);
  });
});

it('each faulty field is named, and the value itself too', () => {
  json().serialize({ first: Buffer.of(1), fine: 1, second: { inner: new Set() } });
  json().serialize(new Set());
  expect(told().map((text) => text.split(',')[0])).toEqual([
    'data.first is a Buffer',
    'data.second.inner is a Set',
    'data is a Set',
  ]);
});

it('keys that look like data are one place, and are not shown', () => {
  json().serialize({ byUser: { 'ann@example.com': new Set(), 12345: new Set() } });
  expect(told()).toEqual([expect.stringMatching(/^data\.byUser\[…\] is a Set/)]);
});

it('endless places of one type cause 50 warnings, and hide no other type', () => {
  class Endless {
    read() {}
  }
  for (let count = 0; count < 1_000; count++) serialize(json(), `/${count}`, new Endless());
  serialize(json(), '/after', /a/);
  expect(told()).toHaveLength(51);
});

it('a getter that can be read only once does not fail the write', () => {
  const read = vi.fn(() => expect.unreachable()).mockReturnValueOnce(1);
  const value = Object.defineProperty({}, 'a', { enumerable: true, get: read });
  expect(string.deserialize(json().serialize(value))).toBe('{"a":1}');
});

it('a check that lets a loss pass warns, and one that refuses it does not', () => {
  json((value) => value).serialize({ passed: new Set() });
  expect(() => json(z.any()).serialize({ refused: new Set() })).toThrow('field refused');
  expect(told()).toEqual([expect.stringMatching(/^data\.passed is a Set/)]);
});

it('the serializer for text warns of an object, unless that has a text of its own', () => {
  for (const value of [{ a: 1 }, new URL('file:///a'), 1]) string.serialize(value);
  expect(told()).toEqual([expect.stringContaining('as the text [object Object]: pass json()')]);
});
