import { expect, it } from 'vitest';
import { readProperties } from 'zookeeper-protocol-ts';
import { withDynamicConfigFile } from './dynamic-config-files.ts';

const rewritten = (zooCfg: Buffer, path = '/l'): string =>
  withDynamicConfigFile(zooCfg, path, new Map([['clientPort', undefined]])).toString('latin1');

it.each([
  [
    'comments and backslashes',
    '# server.9=x\nuser=CN=a\\\\,b\nserver.1=a\nb=1',
    '# server.9=x\nuser=CN=a\\\\,b\n@\nb=1',
  ],
  ['Windows line ends', 'a=1\r\nserver.1=a\r\npeerType=observer', 'a=1\r\n@\r\n'],
  ['a continued line', ' server.1 : a:\\\n  1:2\ngroup.1=1\nweight.1=2\na=\\', '@\na=\\'],
  ['a byte order mark and Latin-1', '\xef\xbb\xbfserver.1=a\n# \xe4\n', '\xef\xbb\xbf@\n# \xe4\n'],
  ['an earlier list', 'clientPort=1\nclientPortAddress=a\ndynamicConfigFile=/k\n', 'clientPortAddress=a\n@\n'],
])('a zoo.cfg with %s keeps its other bytes', (_, before, after) => {
  expect(rewritten(Buffer.from(before, 'latin1'))).toBe(after.replace('@', 'dynamicConfigFile=/l'));
});

it('a zoo.cfg in UTF-16 stays readable, with any path', () => {
  const path = 'C:\\users\\Jörg 李/zoo.cfg.dynamic.1';
  const text = rewritten(Buffer.from('\ufeffa=1\nserver.1=a\n', 'utf16le'), path);
  expect(readProperties(text).map(({ key, value }) => `${key}=${value}`)).toEqual(['a=1', `dynamicConfigFile=${path}`]);
});
