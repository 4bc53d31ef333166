import { describe, expect, test } from 'vitest';
import { parseZooCfg } from './zoo-cfg.ts';

const ALONE = 'dataDir=/data\nclientPort=2181\n';
const MEMBER = `${ALONE}server.1=a:1:2\nserver.2=b:1:2\n`;
const parse = (text: string, properties: Record<string, string> = {}) =>
  parseZooCfg(text, { file: 'zoo.cfg', properties: new Map(Object.entries(properties)), readMyid: () => '1' });

describe('a setting counts where the original reads it', () => {
  test.each([
    ['zookeeper.skipACL=yes', { skipAcl: false }, 'in zoo.cfg it is called skipACL'],
    ['zookeeper.tickTime=5', { tickTimeMs: 3000 }, 'in zoo.cfg it is called tickTime'],
    ['zookeeper.admin.enableServer=false', { admin: { port: 8080 } }, 'it is called admin.enableServer'],
    ['readonlymode.enabled=true', {}, '-Dreadonlymode.enabled=true'],
    ['zookeeper.jute.maxbuffer=5', { frameBytesMax: 0xfffff }, '-Djute.maxbuffer=5'],
  ])('and %s in zoo.cfg has no effect, with a warning that says where', (line, expected, warning) => {
    const { config, warnings } = parse(`${ALONE}${line}\n`);
    expect(config).toMatchObject(expected);
    expect(warnings).toEqual([expect.stringMatching(/^zoo\.cfg:3: .*has no effect/)]);
    expect(warnings[0]).toContain(warning);
  });

  test('and a key of zoo.cfg that is a Java property of the original replaces the one of the command line', () => {
    const properties = { 'zookeeper.skipACL': 'yes', 'zookeeper.forceSync': 'no', skipACL: 'yes' };
    const { config, warnings } = parse(`${ALONE}skipACL=no\n`, properties);
    expect(config).toMatchObject({ skipAcl: false, forceSync: false });
    expect(warnings).toEqual([]);
  });

  test('but a server alone goes on following jute.maxbuffer of zoo.cfg, and a member of an ensemble does not', () => {
    const alone = parse(`${ALONE}jute.maxbuffer=2000\n`, { 'jute.maxbuffer': '3000' });
    expect(alone.config.frameBytesMax).toBe(2000);
    expect(alone.warnings).toEqual([expect.stringContaining('is used here, but Apache ZooKeeper ignores it')]);
    const member = parse(`${MEMBER}jute.maxbuffer=2000\n`, { 'jute.maxbuffer': '3000' });
    expect(member.config.frameBytesMax).toBe(3000);
    expect(member.warnings).toEqual([expect.stringContaining('has no effect in zoo.cfg')]);
  });
});

test('znode.container settings of zoo.cfg are followed, as always here, before those of the command line', () => {
  const properties = { 'znode.container.maxPerMinute': '5', 'znode.container.checkIntervalMs': '6' };
  for (const server of [ALONE, MEMBER]) {
    const { config, warnings } = parse(`${server}znode.container.maxPerMinute=7\n`, properties);
    expect(config).toMatchObject({ containersPerMinuteMax: 7, containerCheckIntervalMs: 6 });
    expect(warnings).toEqual([]);
  }
});

describe('what is said to a member of an ensemble', () => {
  test('is true for it, and nothing is said of a setting at its default', () => {
    const settings = 'oraclePath=/o\nlocalSessionsEnabled=true\nsyncEnabled=true\nquorumCnxnTimeoutMs=-1\n';
    expect(parse(`${MEMBER}${settings}`).warnings).toEqual([
      'zoo.cfg:5: oraclePath: has no effect: there are no oracles for two servers',
    ]);
    expect(parse(`${ALONE}${settings}`).warnings[0]).toBe(
      'zoo.cfg:3: oraclePath: has no effect: it is about an ensemble, and this server is alone',
    );
  });

  test('names a peerType that differs from the list, which counts', () => {
    const { config, warnings } = parse(`${MEMBER}peerType=observer\n`);
    expect(config.ensemble?.voters).toEqual([1, 2]);
    expect(warnings).toEqual(['zoo.cfg:5: peerType: has no effect: the list of servers says participant']);
  });

  test('names an AdminServer that can not be: the member goes on without it', () => {
    const { config, warnings } = parse(`${MEMBER}admin.serverPort=70000\n`);
    expect(config.admin).toBeUndefined();
    expect(warnings).toEqual(['zoo.cfg:5: admin.serverPort: 70000 is not a port: the AdminServer is not started']);
  });
});

test('a wrong observerMasterPort stops the start, and a wrong leaderServes gets a warning', () => {
  for (const port of ['x', '70000']) {
    expect(() => parse(`${MEMBER}observerMasterPort=${port}\n`)).toThrow('zoo.cfg:5: observerMasterPort');
  }
  expect(parse(`${MEMBER}leaderServes=false\nobserverMasterPort=-1\n`)).toMatchObject({
    config: { leaderServes: true, observerMasterPort: 0 },
    warnings: ['zoo.cfg:5: leaderServes: "false" counts as yes: only no turns it off'],
  });
});

test('a member follows what is about the ports for other servers', () => {
  const lines = 'quorumListenOnAllIPs=true\nmultiAddress.enabled=true\n';
  const { config, warnings } = parse(`${MEMBER}${lines}electionPortBindRetry=0\ncnxTimeout=100\n`);
  expect(config).toMatchObject({
    quorumListenOnAllIPs: true,
    multiAddressEnabled: true,
    electionPortBindRetry: 0,
    cnxTimeoutMs: 100,
  });
  expect(warnings).toEqual([]);
});

test('a cnxTimeout that is no time counts as not set, as all numbers of Java properties do', () => {
  const { config, warnings } = parse(`${MEMBER}cnxTimeout=5s\n`);
  expect(config.cnxTimeoutMs).toBe(5000);
  expect(warnings).toEqual(['zoo.cfg:5: cnxTimeout: "5s" is not a whole number: the default counts']);
});

describe('the number of a server', () => {
  const withMyid = (text: string, myid: string) => parseZooCfg(text, { file: 'zoo.cfg', readMyid: () => myid }).config;

  test.each([
    ['2\nmore lines\n', 2],
    [' 002 \r\n', 2],
    ['-2', -2],
    ['255', 255],
    ['1000', 1000],
  ])('is read from %j', (myid, id) => {
    expect(withMyid(`${MEMBER}server.${id}=c:1:2`, myid).serverId).toBe(id);
  });

  test('above 254 excludes extendedTypesEnabled: its session ids would mean TTL znodes', () => {
    const list = `${MEMBER}server.254=c:1:2\nserver.255=d:1:2\nextendedTypesEnabled=true\n`;
    expect(withMyid(list, '254').serverId).toBe(254);
    expect(() => withMyid(list, '255')).toThrow("extendedTypesEnabled: server 255 can't have them");
  });
});

describe('where clients connect', () => {
  test('may be nowhere for a member, which votes all the same', () => {
    const { config, warnings } = parse('dataDir=/d\nserver.1=a:1:2\nserver.2=b:1:2');
    expect(config.clientPort).toBe(-1);
    expect(warnings).toEqual(['zoo.cfg: clientPort: is not set: no client can connect']);
  });

  const of = (line: string, own: string) => {
    const { clientPort, clientPortAddress } = parse(`dataDir=/d\nserver.1=a:1:2${line}\nserver.2=b:1:2\n${own}`).config;
    return `${clientPortAddress} ${clientPort}`;
  };

  test.each([
    ['', 'clientPort=1', ':: 1'],
    ['', '', ':: -1'],
    [';2', '', '0.0.0.0 2'],
    [';[::1]:2', '', '::1 2'],
    [';[::1]:2', 'clientPort=2', '::1 2'],
    [';2', 'clientPort=2\nclientPortAddress=h', 'h 2'],
  ])('is said by the line "%s" and by "%s"', (line, own, expected) => {
    expect(of(line, own)).toBe(expected);
  });
});

describe('a list of servers in a file of its own', () => {
  const withList = (list: string, more = '', name = 'zoo.cfg.dynamic.1f') =>
    parseZooCfg(`dataDir=/d\ndynamicConfigFile=${name}\n${more}`, {
      file: 'zoo.cfg',
      readMyid: () => '2',
      readDynamicConfig: (file) => (file === name ? list : ''),
    });

  test('counts, with the version that its name ends in', () => {
    const { config, warnings } = withList('server.1=a:1:2;3\nserver.2=b:1:2:participant;4');
    expect(config).toMatchObject({ serverId: 2, clientPort: 4 });
    expect(config.ensemble?.text.split('\n').at(-1)).toBe('version=1f');
    expect(warnings).toEqual([]);
  });

  test.each([
    ['server.1=a:1:2\nversion=1', '', 'zoo.cfg.dynamic.1f:2: version: belongs in the name'],
    ['server.1=a:1:2\ntickTime=1', '', 'zoo.cfg.dynamic.1f:2: tickTime: does not belong in a list of servers'],
    ['server.1=a:1', '', 'zoo.cfg.dynamic.1f:1: "a:1" is not host:port:port'],
    ['', 'server.1=a:1:2', 'zoo.cfg:3: server.1: belongs in zoo.cfg.dynamic.1f'],
  ])('is refused as %j beside %j', (list, more, why) => {
    expect(() => withList(list, more)).toThrow(why);
  });
});

test.each(['localSessionsEnabled', 'localSessionsUpgradingEnabled'])('a standalone server warns of %s', (key) => {
  expect(parse(`${ALONE}${key}=true`).warnings).toEqual([expect.stringContaining(`${key}: has no effect`)]);
});

describe('quotes and trailing comments', () => {
  const read = (line: string) => parseZooCfg(`dataDir=/d\nclientPort=1\n${line}`, { file: 'zoo.cfg' });

  test.each(['/log  # the fast disk', '"/log"', "'/log'"])('stay in the value %s, and cause a warning', (value) => {
    expect(read(`dataLogDir=${value}`)).toMatchObject({
      config: { dataLogDir: value },
      warnings: [expect.stringMatching(/^zoo.cfg:3: dataLogDir: quotes and a comment after # .* move the data/)],
    });
  });

  test('cause no second warning, and none for a # inside a word', () => {
    expect(read('snapCount=500 # small').warnings).toEqual([expect.stringContaining('is not a whole number')]);
    expect(read('dataLogDir=/log#1').warnings).toEqual([]);
  });
});
