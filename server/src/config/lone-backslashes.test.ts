import { describe, expect, it } from 'vitest';
import { parseZooCfg } from './zoo-cfg.ts';

const parse = (...lines: string[]) =>
  parseZooCfg(lines.join('\r\n'), { file: 'zoo.cfg' }, { resolve: (path) => `[${path}]` });
const withDataDir = (written: string) => parse(`dataDir=${written}`, 'tickTime=2000', 'clientPort=2181');

describe('a path with single backslashes', () => {
  it('keeps the folder that Java reads, and the warning names it with the remedy', () => {
    const { config, warnings } = withDataDir(String.raw`C:\zookeeper\data`);
    expect(config.dataDir).toBe('C:zookeeperdata');
    expect(warnings).toEqual([
      'zoo.cfg:1: dataDir: a single backslash is an escape, as in Apache ZooKeeper, so the folder [C:zookeeperdata] is ' +
        'used: in a path, write / or \\\\ for each backslash. If it holds data, first stop the server and move the data',
    ]);
  });

  it.each([
    ['C:\\temp\\new', 'C:\\u0009emp\\u000aew'],
    ['C:\\run\\files', 'C:\\u000dun\\u000ciles'],
    ['..\\data', '..data'],
    ['\\\\host\\share', '\\hostshare'],
    ['C:\\\\zk\\data', 'C:\\zkdata'],
    ['C:\\zk\\', 'C:zktickTime=2000'],
    ['D:\\', 'D:tickTime=2000'],
  ])('%s is shown as %s', (written, shown) => {
    expect(withDataDir(written).warnings).toEqual([expect.stringContaining(`the folder [${shown}] is used`)]);
  });

  it.each([
    'dataLogDir',
    'sasl.gssProvider',
    'ssl.keyStore.location',
    'ssl.keyStore.passwordPath',
    'ssl.trustStore.location',
    'ssl.quorum.trustStore.passwordPath',
    'metricsProvider.ssl.keyStore.location',
  ])('is also noticed in %s', (key) => {
    const { warnings } = parse(`${key}=C:\\zk\\a`, 'dataDir=data', 'clientPort=2181');
    expect(warnings[0]).toMatch(`zoo.cfg:1: ${key}: a single backslash`);
    expect(warnings[0]).toMatch(key === 'dataLogDir' ? 'the folder [C:zka] is used' : 'this means the file [C:zka]');
  });

  it.each([
    [['dataDir=C:\\zk\\', 'clientPort=2181'], /clientPort is not set\n.*the folder \[C:zkclientPort=2181\] is used/],
    [['dataDir=a', 'dynamicConfigFile=C:\\zk\\list'], /\nzoo.cfg:2: dynamicConfigFile: .*means the file \[C:zklist\]/],
    [['dataDir=C:\\users\\tom'], /zoo.cfg:1: \\u is not followed by four hex digits: in a path, write \/ or /],
  ])('is named beside the error that %j causes', (lines, message) => {
    expect(() => parse(...lines)).toThrow(message);
  });
});

it.each([
  ['C:/zookeeper/data', 'C:/zookeeper/data'],
  ['C:\\\\temp\\\\users', 'C:\\temp\\users'],
  ['C\\:\\\\x\\\\', 'C:\\x\\'],
  ['/a\\=b\\ c\\#d\\!e', '/a=b c#d!e'],
  ['\\/var\\/lib', '/var/lib'],
  ['.\\/data', './data'],
  ['/srv/zk\\-1', '/srv/zk-1'],
  ['/donn\\u00E9es', '/données'],
  ['/var/\\\r\n  lib', '/var/lib'],
])('the well escaped path %j causes no warning', (written, folder) => {
  expect(withDataDir(written)).toMatchObject({ config: { dataDir: folder }, warnings: [] });
});

it('a backslash in a comment, a password or an overridden line causes no warning', () => {
  const lines = ['#dataDir=C:\\a', 'dataDir=C:\\b', 'dataDir=c', 'ssl.keyStore.password=a\\b', 'clientPort=1'];
  expect(parse(...lines).warnings.join()).not.toContain('backslash');
});
