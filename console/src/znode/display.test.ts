import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { Display } from './display.ts';

const inList = (path = '/q', revealsSecrets = false) => new Display(path, { revealsSecrets, of: 'list' });
const secret = Buffer.from('{"password":"sesame"}');

it.each<[string, string, (display: Display) => unknown]>([
  ['JSON', '/q', (display) => display.bytes(secret)],
  ['zipped JSON', '/q', (display) => display.bytes(gzipSync(secret))],
  ['JSON that is cut', '/q', (display) => display.bytes(Buffer.from(`{"token":["sesame","${'x'.repeat(999)}"]}`))],
  ['binary data', '/q', (display) => display.bytes(Buffer.from('sesame\0password=1'))],
  ['an error', '/q', (display) => display.text('\x1b[31mcannot open postgres://shop:sesame@db/')],
  ['any data below a secret path', '/password-resets', (display) => display.bytes(Buffer.from('sesame'))],
])('hides the secret in %s until it is asked for', (_, path, show) => {
  const [hiding, revealing] = [inList(path), inList(path, true)];
  expect(JSON.stringify(show(hiding))).not.toMatch(/sesame|73 65 73/);
  expect(JSON.stringify(show(revealing))).toMatch(/sesame|73 65 73/);
  expect([hiding.secrets, revealing.secrets]).toEqual(['hidden', 'shown']);
});

it('cuts long values in a list, and leaves large ones to their own page', () => {
  const large = Buffer.alloc(70_000, 'a ');
  const forms = [large.subarray(0, 500), Buffer.alloc(500), large, gzipSync(large)].map((data) => inList().bytes(data));
  expect(forms).toMatchObject([
    { form: 'text', isCut: true },
    { form: 'hex', isCut: true },
    { form: 'large' },
    { form: 'large' },
  ]);
  const alone = new Display('/q', { revealsSecrets: false, of: 'entry' }).bytes(gzipSync(large));
  expect(alone).toMatchObject({ text: String(large), isUnzipped: true, isCut: false });
});

it('unzips 4 MB for one list, however many values it has', () => {
  const [display, zipped] = [inList(), gzipSync(Buffer.alloc(65_536))];
  const forms = Array.from({ length: 100 }, () => display.bytes(zipped).form);
  expect(forms.filter((form) => form !== 'large')).toHaveLength(64);
});
