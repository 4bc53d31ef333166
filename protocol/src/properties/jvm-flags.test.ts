import { describe, expect, test } from 'vitest';
import { propertiesOfJvmFlags } from './jvm-flags.ts';

describe('propertiesOfJvmFlags', () => {
  test('reads each -D, quoted or not, and passes over other flags', () => {
    const flags = '-Xmx1g -Djute.maxbuffer=0x200000 "-Da=b c" -Dd=\'e f\' -Dflag -Dx=y=z';
    expect([...propertiesOfJvmFlags(flags)]).toEqual([
      ['jute.maxbuffer', '0x200000'],
      ['a', 'b c'],
      ['d', 'e f'],
      ['flag', ''],
      ['x', 'y=z'],
    ]);
  });

  test.each([
    ["-Da=it's -Xss1m", { a: "it's" }],
    ['-Da=5" -Db=c', { a: '5"', b: 'c' }],
    ["-Da=it's -Db=it's", { a: "it's", b: "it's" }],
    ["-Da='x -Db='y", { a: "'x", b: "'y" }],
    ["-Da=it's -Db='c d'", { a: "it's", b: 'c d' }],
    [`-Da="it's" -Db=x"y z"`, { a: "it's", b: 'xy z' }],
    ['-Da="x -Db=y" \'-Dc=z -Dd\'', { a: 'x -Db=y', c: 'z -Dd' }],
  ])('takes a lone quote as part of its value, and removes a pair: %s', (flags, properties) => {
    expect(Object.fromEntries(propertiesOfJvmFlags(flags))).toEqual(properties);
  });

  test('reads nothing in nothing', () => {
    expect(propertiesOfJvmFlags('').size).toBe(0);
  });
});
