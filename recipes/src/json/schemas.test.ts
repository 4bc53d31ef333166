import { type } from 'arktype';
import * as v from 'valibot';
import { describe, expect, it } from 'vitest';
import { z } from 'zod';
import { deserialize, json, serializeOver } from '../serializer/serializer.ts';

const textOf = (data) => Buffer.from(data).toString();
const refused = (words) =>
  expect.objectContaining({ code: 'INVALID_ARGUMENT', message: expect.stringContaining(words) });

const zod = z.object({ limits: z.array(z.object({ rate: z.number() })) });
const valibot = v.object({ limits: v.array(v.object({ rate: v.number() })) });
const arktype = type({ limits: type({ rate: 'number' }).array() }).onDeepUndeclaredKey('delete');

describe.each([
  ['a schema of zod', json(zod)],
  ['a schema of valibot', json(valibot)],
  ['a schema of arktype', json(arktype)],
  ['the parse of zod', json(zod.parse)],
  ['the parse of valibot', json((value) => v.parse(valibot, value))],
])('json with %s', (_, serializer) => {
  it('reads what it has written', () => {
    expect(serializer.deserialize(serializer.serialize({ limits: [{ rate: 1 }] }))).toEqual({ limits: [{ rate: 1 }] });
  });

  it.each([['fast'], [Number.NaN], [undefined]])('refuses to write %s, and names the field', (rate) => {
    expect(() => serializer.serialize({ limits: [{ rate }] })).toThrow(refused('field limits.0.rate: '));
  });

  it('names path, version and field of bad data', () => {
    const read = () => deserialize(serializer, '/a', Buffer.from('{"limits":[{"rate":"fast"}]}'), { version: 7 });
    expect(read).toThrow(/^the data can't be read: \/a \(version 7, 28 bytes\): field limits\.0\.rate: [^\n]+$/);
  });

  it('keeps unknown fields in an update', () => {
    const stored = Buffer.from('{"limits":[{"rate":1,"burst":5}],"owner":"me"}');
    const data = serializeOver(serializer, stored, { limits: [{ rate: 2 }, { rate: 1 }] });
    expect(textOf(data)).toBe('{"limits":[{"rate":2},{"rate":1,"burst":5}],"owner":"me"}');
  });
});

describe('json with a schema', () => {
  it.each([
    ['a transform that would apply again', z.number().transform((seconds) => seconds * 1000), 5, 'another value'],
    ['a date that it reads as text', z.date(), new Date(0), 'date'],
    ['an invalid date', z.coerce.date(), new Date(Number.NaN), 'another value'],
    ['NaN where null is allowed', z.number().nullable(), Number.NaN, "JSON can't hold NaN"],
    ['a map', z.any(), new Map([[1, 2]]), "JSON can't hold a Map"],
    ['a field that it would drop', z.object({}), { extra: 1 }, 'field a.extra: the schema would drop it'],
    ['a missing field with a default', z.number().default(1), undefined, 'field a: it is missing'],
  ])('refuses %s', (_, schema, a, words) => {
    expect(() => json(z.object({ a: schema })).serialize({ a })).toThrow(refused(words));
  });

  it.each([
    ['a coerced date', z.coerce.date(), new Date(5)],
    ['fields in another order', z.object({ x: z.number(), y: z.number() }), { y: 1, x: 2 }],
    ['an optional field that is undefined', z.number().optional(), undefined],
    ['a transform that changes nothing the second time', z.string().trim(), 'a'],
  ])('brings back %s', (_, schema, a) => {
    const serializer = json(z.object({ a: schema }));
    expect(serializer.deserialize(serializer.serialize({ a }))).toEqual({ a });
  });

  it.each([
    ['zod', z.number().refine(async () => true)],
    ['valibot', v.pipeAsync(v.number())],
  ])('refuses an asynchronous one of %s', (_, schema) => {
    expect(() => json(schema).serialize(1)).toThrow(/asynchronous/);
    expect(() => json(schema).deserialize(Buffer.from('1'))).toThrow(/asynchronous/);
  });

  it('names the remedy for a library that always answers with a promise', () => {
    const schema = { '~standard': { vendor: 'other', validate: async (value) => ({ value }) }, validateSync: () => 1 };
    expect(() => json(schema).serialize(1)).toThrow(refused('pass its synchronous parser: json((value) => …)'));
  });

  it('names three fields at most', () => {
    expect(() => json(z.array(z.number())).serialize(Array(1000).fill('a'))).toThrow(/field 2: [^;]+; and 997 more$/);
  });

  it('refuses what is neither a schema nor a function', () => {
    expect(() => json({ rate: z.number() })).toThrow(refused('a Standard Schema or a function'));
  });
});

it('json with a function refuses a write only if the function throws', () => {
  expect(textOf(json((seconds) => seconds * 1000).serialize(5))).toBe('5');
  expect(textOf(json(() => Promise.reject(new Error('late'))).serialize(5))).toBe('5');
});

describe('an update', () => {
  const item = z.object({ id: z.number() });
  const Plain = z.object({ n: z.number(), inner: item.optional(), list: z.array(item).optional() });
  const Upgrading = z.union([item, z.object({ key: z.number() }).transform(({ key }) => ({ id: key }))]);
  let ticks = 0;
  const Stamped = z.object({ n: z.number(), at: z.number().default(() => ++ticks) });
  const update = (schema, stored, value) => textOf(serializeOver(json(schema), Buffer.from(stored), value));

  it.each([
    ['keeps an unknown field', Plain, '{"n":1,"x":[1]}', { n: 2 }, '{"n":2,"x":[1]}'],
    ['keeps a nested one', Plain, '{"n":1,"inner":{"id":1,"x":1}}', { n: 1, inner: { id: 2 } }, '{"id":2,"x":1}'],
    ['keeps one named __proto__', Plain, '{"n":1,"__proto__":{"x":1}}', { n: 2 }, '{"n":2,"__proto__":{"x":1}}'],
    ['keeps one beside a default that varies', Stamped, '{"n":1,"x":1}', { n: 2, at: 0 }, '{"n":2,"at":0,"x":1}'],
    ['removes a known field with all below it', Plain, '{"n":1,"inner":{"id":1,"x":1}}', { n: 1 }, '{"n":1}'],
    [
      'moves and removes items with their unknown fields',
      Plain,
      '{"n":1,"list":[{"id":1,"x":1},{"id":2,"x":2},{"id":3,"x":3}]}',
      { n: 1, list: [{ id: 3 }, { id: 1 }] },
      '[{"id":3,"x":3},{"id":1,"x":1}]',
    ],
    ['drops what an upgrade has read, and keeps the rest', Upgrading, '{"key":1,"x":1}', { id: 2 }, '{"id":2,"x":1}'],
    ['changes an upgraded item', z.array(Upgrading), '[{"key":1}]', [{ id: 2 }], '[{"id":2}]'],
  ])('%s', (_, schema, stored, value, expected) => {
    expect(update(schema, stored, value)).toContain(expected);
  });

  it('is refused if it changes an item that has an unknown field', () => {
    const write = () => update(Plain, '{"n":1,"list":[{"id":1,"x":1}]}', { n: 1, list: [{ id: 2 }] });
    expect(write).toThrow(refused('field list[].x, which the schema does not know'));
    expect(write).toThrow(refused('looseObject'));
  });

  it('is refused if a kept field would change what is read', () => {
    const Shapes = z.union([z.object({ kind: z.literal('a') }), z.strictObject({ kind: z.literal('b') })]);
    expect(() => update(Shapes, '{"kind":"a","x":1}', { kind: 'b' })).toThrow(refused('field x'));
  });

  it('is refused if its function is asynchronous', () => {
    expect(() => serializeOver(json(), Buffer.from('1'), Promise.resolve(2))).toThrow(refused('not a promise'));
  });

  it('leaves the data of a serializer alone that wraps json in another format', () => {
    const inner = json(Plain);
    const reversed = { ...inner, serialize: (value) => inner.serialize(value).reverse() };
    expect(textOf(serializeOver(reversed, Buffer.of(0xff), { n: 1 }))).toBe('}1:"n"{');
  });
});
