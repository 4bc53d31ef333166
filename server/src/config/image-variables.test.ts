import { expect, it } from 'vitest';
import { KEY_VARIABLES, type KeyFlags, settingsOfEnvironment, textOfSettings } from './image-variables.ts';
import { settingsOfFile } from './settings.ts';
import { parseZooCfg } from './zoo-cfg.ts';

const valuesOf = (environment: Record<string, string>, flags = {}) =>
  Object.fromEntries(settingsOfEnvironment(environment, flags).map(({ key, value }) => [key, value]));

const parse = (environment: Record<string, string>, flags = {}) =>
  parseZooCfg('', { file: 'the environment' }, { settings: settingsOfEnvironment(environment, flags) });

it('without variables, or with empty ones, a server has port 2181 on 127.0.0.1, and a folder', () => {
  const empty = Object.fromEntries([...KEY_VARIABLES.keys(), 'ZOO_SERVERS'].map((name) => [name, ' ']));
  for (const environment of [{}, empty])
    expect(valuesOf(environment)).toEqual({
      dataDir: 'zookeeper-data',
      clientPort: '2181',
      clientPortAddress: '127.0.0.1',
    });
});

it.each<[Record<string, string>, KeyFlags, string]>([
  [{ ZOO_LOG_LEVEL: 'debug' }, { port: '1', 'data-dir': 'mine' }, '127.0.0.1'],
  [{}, { host: '0.0.0.0' }, '0.0.0.0'],
  [{ ZOO_DATA_DIR: '/data' }, {}, '::'],
  [{ ZOO_CFG_EXTRA: 'snapCount=5' }, {}, '::'],
])('with %j and %j, the client port listens on %s', (environment, flags, address) => {
  expect(parse(environment, flags).config.clientPortAddress).toBe(address);
});

it.each([...KEY_VARIABLES])('%s is read like the key %s', (name, key) => {
  const value = key.includes('nable') ? 'true' : '7';
  const { places, warnings } = parse({ [name]: value });
  expect(places.get(key)).toBe(name);
  expect(warnings).toEqual([]);
});

it.each([
  'server.1=a:1:2;3 server.2=b:1:2;3',
  '\r\n  server.1=a:1:2;3\r\n\r\n\tserver.2=b:1:2;3\r\n',
  '"server.1=a:1:2;3 server.2=b:1:2;3"',
  '# the members\nserver.1 = a:1:2;3 \\\n server.2=b:1:2;3',
  '\ufeffserver.1=a:1:2;3\u00a0server.2=b:1:2;3',
])('reads the members in %j', (ZOO_SERVERS) => {
  expect(valuesOf({ ZOO_SERVERS })).toEqual({
    dataDir: 'zookeeper-data',
    'server.1': 'a:1:2;3',
    'server.2': 'b:1:2;3',
  });
});

it('ZOO_CFG_EXTRA wins over the other variables, and a flag over both', () => {
  const environment = { ZOO_TICK_TIME: '1', ZOO_DATA_DIR: '/a', ZOO_CFG_EXTRA: 'tickTime=2 dataDir=/b clientPort=3' };
  expect(valuesOf(environment, { 'data-dir': 'C:\\c' })).toEqual({ tickTime: '2', dataDir: 'C:\\c', clientPort: '3' });
});

it('a value may hold quotes, equals signs and an escaped space', () => {
  expect(valuesOf({ ZOO_CFG_EXTRA: "a=it's b=CN=x,\\ O=y c=" })).toMatchObject({ a: "it's", b: 'CN=x, O=y', c: '' });
});

it('ZOO_STANDALONE_ENABLED=false without members makes an ensemble of one', () => {
  expect(valuesOf({ ZOO_STANDALONE_ENABLED: 'false' })).toMatchObject({ 'server.1': 'localhost:2888:3888' });
});

it.each([
  [{ ZOO_TICK_TIME: '2s' }, {}, 'ZOO_TICK_TIME: tickTime: "2s" is not a whole number'],
  [{ ZOO_SERVERS: 'a:2888:3888,b:2888:3888' }, {}, 'ZOO_SERVERS: word 1 is no setting: write server.1='],
  [{ ZOO_SERVERS: 'server.1=a:1:2,server.2=b:1:2' }, {}, 'ZOO_SERVERS: "a:1:2,server.2=b:1:2" is not host:port:port'],
  [{ ZOO_CFG_EXTRA: 'ssl.keyStore.password=a hush' }, {}, /^ZOO_CFG_EXTRA: word 2 is no setting(?!.*hush)/],
  [{}, { port: '70000' }, '--port: clientPort: 70000 is not between'],
  [{}, { 'data-dir': '' }, '--data-dir: dataDir: is empty'],
])('an error in %j or %j names its place', (environment, flags, message) => {
  expect(() => parse(environment, flags)).toThrow(message);
});

it('the text for admin commands reads as the same settings', () => {
  const settings = settingsOfEnvironment({ ZOO_DATA_DIR: 'C:\\new\nfolder' }, {});
  const pairs = (each: typeof settings) => each.map(({ key, value }) => [key, value]);
  expect(pairs(settingsOfFile(textOfSettings(settings), 'text'))).toEqual(pairs(settings));
});
