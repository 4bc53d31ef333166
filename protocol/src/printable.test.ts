import { expect, it } from 'vitest';
import { printable } from './printable.ts';

it.each([
  '0000',
  '0009',
  '000a',
  '000d',
  '001b',
  '007f',
  '0085',
  '009b',
  '061c',
  '200f',
  '2028',
  '202e',
  '2066',
  'd800',
])('U+%s is escaped as in JSON', (hex) => {
  const text = `a${String.fromCharCode(Number.parseInt(hex, 16))}b`;
  expect(printable(text)).toBe(`a\\u${hex}b`);
  expect(JSON.parse(printable(JSON.stringify(text)))).toBe(text);
});

it('ordinary text of any script stays, and so do the characters that the caller keeps', () => {
  const text = 'C:\\größe "שלום" 锁 👩‍💻\t\n';
  expect(printable(text, { keeps: '\n\t' })).toBe(text);
});

it.each(['x', '\u001b', '😀', 'x😀'])('a long text of %j loses its middle, between whole characters', (piece) => {
  for (const count of [200, 201, 500_000]) {
    const text = `from ${piece.repeat(count)} why`;
    const cut = printable(text, { lengthMax: 200 });
    expect(cut.length).toBeLessThanOrEqual(200);
    expect(cut).toMatch(/^from (x|😀|\\u001b)+\[\.\.\. \d+ characters in all \.\.\.\](x|😀|\\u001b)+ why$/u);
    expect(printable(cut, { lengthMax: 200 })).toBe(cut);
  }
});

it('the limit counts the escapes', () => {
  expect(printable('\0'.repeat(100), { lengthMax: 200 }).length).toBeLessThanOrEqual(200);
});
