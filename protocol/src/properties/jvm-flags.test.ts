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

  test('reads nothing in nothing', () => {
    expect(propertiesOfJvmFlags('').size).toBe(0);
  });
});
