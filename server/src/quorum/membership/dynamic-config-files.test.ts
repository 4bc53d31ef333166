import { expect, it } from 'vitest';
import { toServerId } from 'zookeeper-protocol-ts';
import { readProperties } from 'zookeeper-protocol-ts/internal';
import { lastLineOf, listsAfter, withDynamicConfigFile } from './dynamic-config-files.ts';
import { parseEnsemble } from './ensemble-text.ts';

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

it('a zoo.cfg stays readable, with any path', () => {
  const path = 'C:\\users\\Jörg 李/zoo.cfg.dynamic.1';
  const text = rewritten(Buffer.from('a=1\nserver.1=a\n'), path);
  expect(readProperties(text).map(({ key, value }) => `${key}=${value}`)).toEqual(['a=1', `dynamicConfigFile=${path}`]);
});

const LIST = 'server.1=a:1:2;3\nserver.2=b:1:2;4\n';

it.each([
  ['Latin-1', Buffer.from(`dataDir=/données\n${LIST}`, 'latin1')],
  ['UTF-16', Buffer.from(`\ufeff${LIST}dataDir=/données\n`, 'utf16le')],
  ['UTF-16BE without a mark', Buffer.from(LIST, 'utf16le').swap16()],
])('a backup of zoo.cfg in %s still has the line of a removed server', (_, bytes) => {
  const line = lastLineOf(toServerId(1), 'zoo.cfg', { names: ['zoo.cfg.bak'], read: () => bytes });
  expect(line?.clientAddress?.port).toBe(3);
});

it('a stored list with a damaged byte is an error only if it is the newest', () => {
  const configured = parseEnsemble(LIST) ?? expect.unreachable();
  const versionsIf = (damaged: string) =>
    listsAfter(configured, 'F', {
      name: '/conf',
      names: ['F.dynamic.1', 'F.dynamic.2'],
      read: (name) => Buffer.from(name === damaged ? LIST.replace('a', '\xff') : LIST, 'latin1'),
    }).map(({ version }) => version);
  expect(versionsIf('F.dynamic.1')).toEqual([2n]);
  expect(() => versionsIf('F.dynamic.2')).toThrow('/conf/F.dynamic.2 is no valid member list');
});
