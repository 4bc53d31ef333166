import { deflateSync, gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { toContent } from './content.ts';

const contentOf = (data: string | Buffer, path = '/a') => toContent(path, Buffer.from(data), { revealsSecrets: false });

it.each([
  '{"db":{"password":"hunter2"},"host":"kept"}',
  '{"credentials":{"a":[{"b":1},"hunter2"]},"host":"kept"}',
  '{"pass\\u0077ord":"a\\"hunter2","host":"kept"}',
  '{"kept":"{\\"apiKey\\":\\"hunter2\\"}"}',
  '{"kept":1,"token":"hunter2"',
  'db.password = a \\\r\nhunter2\r\nhost=kept',
  'secret: |\n  hunter2\nhost: kept',
  'export DB_PASS="hunter2"\nkept',
  '<kept><password>hunter2</password></kept>',
  'postgres://bob:hunter2@kept/db',
  'jdbc:mysql://kept/db?user=bob&password=hunter2',
])('hides the secret in %j, also when it is zipped', (text) => {
  for (const data of [text, gzipSync(text), deflateSync(text)]) {
    const { base64, ...rest } = contentOf(data);
    expect(rest).toEqual({ secrets: 'hidden' });
    expect(atob(base64)).toContain('kept');
    expect(atob(base64)).not.toContain('hunter2');
  }
});

it.each(['/app/db-password', '/secrets/db', '/tls/server.key', '/apiKey'])('hides all of %s', (path) => {
  expect(contentOf('hunter2', path)).toEqual({ secrets: 'hidden', base64: '' });
});

it.each(['passengers=3', '{"key":"a"}', 'x marks the spot', ''])('hides nothing in %j', (text) => {
  expect(contentOf(text)).toEqual({ secrets: 'none', base64: btoa(text) });
});

it.each(['a', 'a ', ' ', '://a:', '[', '\\"'])('copes with a megabyte of %j', (part) => {
  const text = part.repeat(1_000_000 / part.length);
  expect([contentOf(text).secrets, contentOf(`["${text}"]`).secrets]).toEqual(['none', 'none']);
});

it('reports gzip data that is damaged, or unzips to more than 4 MB', () => {
  expect(contentOf(gzipSync('abc').subarray(0, 12)).unzipProblem).toContain("can't be unzipped");
  expect(contentOf(gzipSync(Buffer.alloc(4 * 1024 * 1024 + 1))).unzipProblem).toContain('more than 4 MB');
});
