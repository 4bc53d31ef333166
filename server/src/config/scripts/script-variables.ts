/**
 * What becomes of each variable that Apache ZooKeeper's start scripts or the official image read, and of each flag that
 * only Java understands: it is followed, or a warning names what to use here.
 */
import { areSimilar } from 'zookeeper-protocol-ts/internal';
import { type Environment, KEY_VARIABLES, LIST_VARIABLES } from '../image-variables.ts';

export type Treatment =
  | { readonly kind: 'followed' }
  /** Followed in the environment. In a script it causes a warning. */
  | { readonly kind: 'ofEnvironment' }
  | {
      readonly kind: 'withoutEffect';
      readonly advice: string;
      /** The values that ask for what this server does anyway. */
      readonly inOrder?: RegExp;
      /** Set on many machines for other programs, so only a script's line causes a warning. */
      readonly isCommon?: boolean;
    };

/** In the order in which Java sees them: a later one wins. Java itself reads the three `…_OPTIONS`. */
export const FLAG_VARIABLES = [
  'JAVA_TOOL_OPTIONS',
  'JDK_JAVA_OPTIONS',
  'ZOO_DATADIR_AUTOCREATE',
  'SERVER_JVMFLAGS',
  'JVMFLAGS',
  '_JAVA_OPTIONS',
];
export const AUTOCREATE_DISABLE = 'ZOO_DATADIR_AUTOCREATE_DISABLE';
export const SERVER_HEAP = 'ZK_SERVER_HEAP';

const NO_JMX = 'there is no JMX: use the AdminServer, the word mntr, or Prometheus (metricsProvider.className)';
export const OF_RUN_LOG = 'ZOO_LOG_LEVEL and ZOO_LOG_FORMAT set the run log';
const LOG_PLACE = 'the run log goes to the standard error output, or with start to zookeeper.out in ZOO_LOG_DIR';

const withoutEffect = (advice: string, more: { inOrder?: RegExp; isCommon?: boolean } = {}): Treatment => ({
  kind: 'withoutEffect',
  advice,
  ...more,
});

const TABLE: readonly (readonly [names: readonly string[], Treatment])[] = [
  [[...FLAG_VARIABLES, AUTOCREATE_DISABLE, SERVER_HEAP, 'ZOOCFG', 'ZOOCFGDIR'], { kind: 'followed' }],
  [['ZOO_LOG_DIR', 'ZOOPIDFILE', 'CLIENT_JVMFLAGS'], { kind: 'ofEnvironment' }],
  [['ZOO_LOG_LEVEL', 'ZOO_LOG_FORMAT', 'ZOO_MEMORY_LIMIT', 'NODE_OPTIONS'], { kind: 'ofEnvironment' }],
  [[...KEY_VARIABLES.keys(), ...LIST_VARIABLES, 'ZOO_MY_ID', 'ZOO_CONF_DIR'], { kind: 'ofEnvironment' }],
  [['ZOO_IN_CONTAINER', 'ZOO_IGNORED_SIGNS', 'ZOO_SPARE_DIR'], { kind: 'ofEnvironment' }],
  [['JMXPORT', 'JMXHOSTNAME', 'JMXAUTH', 'JMXSSL', 'JMXLOG4J', 'JMXLOCALONLY'], withoutEffect(NO_JMX)],
  [['JMXDISABLE'], withoutEffect(NO_JMX, { inOrder: /^(?!false$)/ })],
  [['ZOO_LOG4J_PROP'], withoutEffect(OF_RUN_LOG)],
  [['ZK_CLIENT_HEAP'], withoutEffect('NODE_OPTIONS=--max-old-space-size=N sizes the heap of zkcli')],
  [['ZOO_LOG_FILE'], withoutEffect(LOG_PLACE)],
  [['ZOO_NOEXEC'], withoutEffect('start-foreground is the server itself, without a shell above it')],
  [['ZOOKEEPER_PREFIX', 'ZOOBINDIR', 'ZOOBIN'], withoutEffect('ZOOCFGDIR and ZOO_LOG_DIR name the folders')],
  [['ZOOMAIN'], withoutEffect('a Java class can not be loaded', { inOrder: /^[\w.]+\.QuorumPeerMain$/ })],
  [
    ['ZOO_DATADIR', 'ZOO_DATALOGDIR'],
    withoutEffect('set dataDir and dataLogDir, or ZOO_DATA_DIR and ZOO_DATA_LOG_DIR'),
  ],
  [['JAVA_HOME', 'JAVA', 'CLASSPATH'], withoutEffect('the server runs on the Node that starts it', { isCommon: true })],
  [['ZOO_HOME', 'ZOO_USER', 'ZOO_VERSION'], withoutEffect('it describes an installation', { isCommon: true })],
];

export const SCRIPT_VARIABLES: ReadonlyMap<string, Treatment> = new Map(
  TABLE.flatMap(([names, treatment]) => names.map((name) => [name, treatment] as const)),
);

/** @returns the end of the warning, or undefined if the variable needs none */
export function remarkOnVariable(name: string, value: string, where: 'environment' | 'script'): string | undefined {
  const treatment = SCRIPT_VARIABLES.get(name) ?? (name.startsWith('KRB5') ? { kind: 'ofEnvironment' } : undefined);
  if (value === '' || treatment?.kind === 'followed') return undefined;
  if (treatment?.kind === 'ofEnvironment')
    return where === 'script' ? 'has no effect here: set it in the environment' : undefined;
  if (treatment === undefined) {
    if (name.startsWith('ZOO_') && !isServiceLink(name, value)) return whyUnknown(name);
    return where === 'script' ? 'has no effect on this server' : undefined;
  }
  const isQuiet = treatment.inOrder?.test(value) || (treatment.isCommon && where === 'environment');
  return isQuiet ? undefined : `has no effect: ${treatment.advice}`;
}

export const warningsOfEnvironment = (environment: Environment): string[] =>
  Object.entries(environment).flatMap(([name, value = '']) => {
    const remark = remarkOnVariable(name, value, 'environment');
    return remark === undefined ? [] : `${name} ${remark}`;
  });

/** Kubernetes sets these in every pod, for each service whose name begins with `zoo`. */
export const isServiceLink = (name: string, value: string): boolean =>
  /_SERVICE_(HOST|PORT)|_PORT_\d+_/.test(name) || /^(tcp|udp):\/\//.test(value);

/** A typo, or a variable of another image. */
function whyUnknown(name: string): string {
  const isSecurity = /AUTH|TLS|SSL|SASL|USERS|PASSWORD/.test(name);
  const meant =
    name === 'ZOO_SERVER_ID' ? 'ZOO_MY_ID' : [...SCRIPT_VARIABLES.keys()].find((each) => isTypo(each, name));
  const advice = meant === undefined ? 'settings go into zoo.cfg, or into ZOO_CFG_EXTRA' : `did you mean ${meant}?`;
  return `has no effect${isSecurity ? ' and protects nothing' : ''}: ${advice}`;
}

const isTypo = (one: string, other: string): boolean =>
  Math.abs(one.length - other.length) <= 2 && areSimilar(one, other);

const FLAGS: readonly (readonly [flag: RegExp, advice: string])[] = [
  [/^-D(com\.sun\.management|java\.rmi)\.|^-javaagent:.*(jmx|jolokia)/i, NO_JMX],
  [/^-D(log4j|logback)/, OF_RUN_LOG],
  [/^-Djavax\.net\.ssl\./, 'it protects nothing here; ssl.keyStore.* and ssl.trustStore.* name the stores'],
  [/^-Djava\.net\.prefer/, 'clientPortAddress and the server lines choose the addresses'],
  [/^-XX:[+-]?(HeapDump|\w*OnOutOfMemory)/, 'Node ends when its heap is full; see --heapsnapshot-near-heap-limit'],
  [/^-(X|verbose|javaagent:|agent|server$|ea\b|-)/, "it is a flag of Java; Node's flags go into NODE_OPTIONS"],
];

/** What to use in place of a flag that only Java understands, if there is something. */
export const adviceOnFlag = (flag: string): string | undefined => FLAGS.find(([pattern]) => pattern.test(flag))?.[1];
