import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, test } from 'vitest';
import { InvalidConnectStringError } from '../errors/errors.ts';
import { hostName, isStartOfPath, parseConnectString, pinConnectString } from './connect-string.ts';

test.each([
  ['zk1', [{ host: 'zk1', port: 2181 }], '/'],
  ['zk1:2182', [{ host: 'zk1', port: 2182 }], '/'],
  [
    ' zk1 , zk2:1,',
    [
      { host: 'zk1', port: 2181 },
      { host: 'zk2', port: 1 },
    ],
    '/',
  ],
  ['10.0.0.1:2181/app/one', [{ host: '10.0.0.1', port: 2181 }], '/app/one'],
  ['file', [{ host: 'file', port: 2181 }], '/'],
  ['file:2182/app', [{ host: 'file', port: 2182 }], '/app'],
  ['file:2182 ,', [{ host: 'file', port: 2182 }], '/'],
  ['zk1/', [{ host: 'zk1', port: 2181 }], '/'],
  [
    '[::1]:2183,[fe80::1%eth0]',
    [
      { host: '::1', port: 2183 },
      { host: 'fe80::1%eth0', port: 2181 },
    ],
    '/',
  ],
])('%j names its hosts and its chroot', (connectString, hosts, chroot) => {
  expect(parseConnectString(connectString)).toEqual({ hosts, chroot });
});

test.each([
  ['', 'it names no host'],
  [' , ', 'it names no host'],
  ['/app', 'it names no host'],
  ['zk1:0', 'the port of "zk1:0" is not 1–65535'],
  ['zk1:65536', 'the port of "zk1:65536" is not 1–65535'],
  ['zk1:port', '"zk1:port" is not host:port'],
  ['::1', '"::1" is not host:port (an IPv6 address needs brackets)'],
  ['file:', '"file:" is not host:port'],
  ['file:#/app', '"file:#" is not host:port'],
  ['file:///a%2Fb', 'write a folder as file:./data'],
  ['file:./data#/app/', 'its chroot is an invalid path "/app/"'],
  ['zk1 zk2', '"zk1 zk2" is not host:port'],
  ['zk1/app/', 'its chroot is an invalid path "/app/": it must not end with /'],
  ['zk1//app', 'its chroot is an invalid path "//app": it has an empty component'],
])('%j is refused with the reason', (connectString, reason) => {
  expect(() => parseConnectString(connectString)).toThrow(InvalidConnectStringError);
  expect(() => parseConnectString(connectString)).toThrow(reason);
});

test.each([
  ['zk://zk1:2181', 'zk://'],
  ['zookeeper://zk1:2181,zk2:2181/app', 'zookeeper://'],
  ['zk1:2181,tcp://zk2:2181', 'tcp://'],
  ['https://[::1]:2181', 'https://'],
])('the URL %j is refused, and the error names what to leave out', (connectString, scheme) => {
  expect(() => parseConnectString(connectString)).toThrow(`write host:port, without "${scheme}"`);
  expect(parseConnectString(connectString.replace(scheme, '')).hosts.at(-1)?.port).toBe(2181);
});

test.each(['/var/data', 'C:\\data', 'c:/data'])(
  'the path %j is refused, and the error says how to name a folder',
  (connectString) => {
    expect(() => parseConnectString(connectString)).toThrow(InvalidConnectStringError);
    expect(() => parseConnectString(connectString)).toThrow(/absolute path.*embedded\(\).*file:\/var\/data/);
  },
);

test.each(['data', 'data/app', 'c/app', 'c:1/app', 'zk1./app', 'zk1/a:/b'])('%j names a host', (connectString) => {
  expect(parseConnectString(connectString).hosts.map(({ host }) => isStartOfPath(host))).toEqual([false]);
});

test.each(['zk1:port', 'zk1 zk2', 'zk1:2181;zk2:2181', 'file:'])('the error for %j does not mention IPv6', (text) => {
  expect(() => parseConnectString(text)).toThrow(/is not host:port$/);
});

test.each([
  ['file:./data', 'data', ''],
  ['file:data/', 'data', ''],
  ['file:2181x/a, b', '2181x/a, b', ''],
  ['file:./a#b#/app/one', 'a#b', '/app/one'],
  [`${pathToFileURL('my data')}#/app`, 'my data', '/app'],
])('%j names a folder by its absolute path', (connectString, path, chroot) => {
  const folder = `file:${resolve(path)}`;
  const parsed = parseConnectString(connectString);
  expect([parsed.hosts.map(hostName), parsed.chroot]).toEqual([[folder], chroot || '/']);
  expect(pinConnectString(connectString)).toBe(chroot ? `${folder}#${chroot}` : folder);
});

test('what is not a string is refused', () => {
  expect(() => parseConnectString(undefined as unknown as string)).toThrow(InvalidConnectStringError);
});

test('an IPv6 address is named in brackets', () => {
  expect(hostName({ host: '::1', port: 1 })).toBe('[::1]:1');
  expect(hostName({ host: 'zk1', port: 2181 })).toBe('zk1:2181');
});
