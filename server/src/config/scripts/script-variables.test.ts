import { expect, it } from 'vitest';
import { SCRIPT_VARIABLES } from './script-variables.ts';
import { readJavaFlags } from './start-scripts.ts';

const read = (environment: Record<string, string>, script?: string) =>
  readJavaFlags({ folders: ['/conf'], environment, read: (file) => (file === '/conf/java.env' ? script : undefined) });

/** The variables of ZooKeeper 3.9.5's zkEnv.sh, zkServer.sh, zkCli.sh, zkCleanup.sh and zkServer-initialize.sh. */
const OF_APACHE = `ZOOBIN ZOOBINDIR ZOOKEEPER_PREFIX ZOOCFGDIR ZOOCFG ZOO_LOG_DIR ZOO_LOG_FILE JAVA_HOME JAVA CLASSPATH
  ZK_SERVER_HEAP ZK_CLIENT_HEAP SERVER_JVMFLAGS CLIENT_JVMFLAGS JVMFLAGS JMXLOCALONLY JMXDISABLE JMXPORT JMXAUTH JMXSSL
  JMXLOG4J JMXHOSTNAME ZOOMAIN ZOO_DATADIR ZOO_DATALOGDIR ZOO_DATADIR_AUTOCREATE ZOO_DATADIR_AUTOCREATE_DISABLE
  ZOOPIDFILE ZOO_NOEXEC`.split(/\s+/);

it("the table has every variable of Apache ZooKeeper's scripts", () => {
  expect(OF_APACHE.filter((name) => !SCRIPT_VARIABLES.has(name))).toEqual([]);
});

it.each([...SCRIPT_VARIABLES])('%s is followed, or a warning says what to do', (name, treatment) => {
  const isFlags = /(FLAGS|_OPTIONS|AUTOCREATE)$/.test(name);
  const value = isFlags ? '-Dzookeeper.snapCount=5' : 'false';
  const [inEnvironment, inScript] = [read({ [name]: value }), read({}, `${name}=${value}`)];
  if (treatment.kind === 'withoutEffect') {
    const warning = `${name} has no effect: ${treatment.advice}`;
    expect(inEnvironment.warnings).toEqual(treatment.isCommon ? [] : [warning]);
    expect(inScript.warnings).toEqual([`/conf/java.env:1: ${warning}`]);
    return;
  }
  expect(inEnvironment.warnings).toEqual([]);
  if (treatment.kind === 'ofEnvironment') {
    expect(inScript.warnings).toEqual([expect.stringContaining('set it in the environment')]);
    return;
  }
  expect(inScript.warnings).toEqual([]);
  if (isFlags)
    for (const { properties } of [inEnvironment, inScript]) expect(properties.get('zookeeper.snapCount')).toBe('5');
});

it.each([
  [{ ZOO_ENABLE_AUTH: 'yes' }, 'ZOO_ENABLE_AUTH has no effect and protects nothing'],
  [{ ZOO_SERVER_ID: '1' }, 'did you mean ZOO_MY_ID?'],
  [{ ZOO_SERVER: 'server.1=a:1:2' }, 'did you mean ZOO_SERVERS?'],
  [{ JVMFLAGS: '-XX:+UseG1GC' }, 'JVMFLAGS: -XX:+UseG1GC has no effect: it is a flag of Java'],
  [{ JVMFLAGS: '-javaagent:/jmx_prometheus.jar=7071:hush' }, 'Prometheus'],
  [{ JVMFLAGS: '-Dlogback.configurationFile=/a' }, 'ZOO_LOG_LEVEL'],
  [{ SERVER_JVMFLAGS: '-Djavax.net.ssl.keyStorePassword=hush' }, 'ssl.keyStore.*'],
  [{ SERVER_JVMFLAGS: '-DrequireClientAuthScheme=sasl' }, 'sessionRequireClientSASLAuth=true'],
  [{ _JAVA_OPTIONS: '-DsslQuorum=true' }, 'protects nothing, as in Apache ZooKeeper: set sslQuorum in zoo.cfg'],
])('%j causes a warning', (environment, warning) => {
  const { warnings } = read(environment);
  expect(warnings).toEqual([expect.stringContaining(warning)]);
  expect(warnings[0]).not.toContain('hush');
});

it.each<Record<string, string>>([
  { PATH: '/bin', JAVA_TOOL_OPTIONS: '-Dfile.encoding=UTF-8 -XX:+UseSerialGC' },
  { ZOO_SPARE_DIR: '/spare' },
  { JMXDISABLE: 'true', JMXPORT: '' },
  { ZOO_PORT: 'tcp://10.0.0.1:2181', ZOO_SERVICE_HOST: '10.0.0.1', ZOO_PORT_2181_TCP_PROTO: 'tcp' },
])('%j causes none', (environment) => expect(read(environment).warnings).toEqual([]));

it('sizes of memory are returned in the order in which Java sees them', () => {
  const environment = { JVMFLAGS: '-Xms8m', JAVA_TOOL_OPTIONS: '-XX:MaxRAMPercentage=50', ZK_SERVER_HEAP: '64' };
  expect(read(environment, '\nSERVER_JVMFLAGS=-Xmx1g')).toMatchObject({
    warnings: [],
    heapFlags: [
      { flag: '-XX:MaxRAMPercentage=50', place: 'JAVA_TOOL_OPTIONS' },
      { flag: '-Xmx64m', place: 'ZK_SERVER_HEAP' },
      { flag: '-Xmx1g', place: '/conf/java.env:2' },
      { flag: '-Xms8m', place: 'JVMFLAGS' },
    ],
  });
});
