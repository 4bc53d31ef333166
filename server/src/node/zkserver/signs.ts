/**
 * Signs of data or members that this server doesn't follow, such as another image's volumes and variables. A sign stops
 * the start if the server would otherwise serve without that data or those members. It only causes a warning if the
 * start may be right: the server has a history of its own, or the sign may belong to another server on this machine.
 */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { ZERO_ZXID } from 'zookeeper-protocol-ts';
import { codeOf, isError, toError, toPropertyValue } from 'zookeeper-protocol-ts/internal';
import { ConfigError, type ServerConfig } from '../../config/config.ts';
import { isServiceLink } from '../../config/scripts/script-variables.ts';
import { legibleTextOf } from '../../quorum/membership/dynamic-config-files.ts';
import { logsInOrder } from '../../storage/log-replay.ts';
import { snapshotsIn } from '../../storage/snapshot-format.ts';
import { SYNCED_MARK_NAME } from '../../storage/synced-mark.ts';
import { versionFolder } from '../data-folders.ts';
import { namedConfigFolder } from './java-flags.ts';
import { idSourcesOf } from './myid-file.ts';

/** Where the official image, Confluent's, Bitnami's and Debian's package keep their data. */
const DATA_FOLDERS = [
  '/data',
  '/datalog',
  '/var/lib/zookeeper/data',
  '/var/lib/zookeeper/log',
  '/bitnami/zookeeper/data',
  '/bitnami/zookeeper/dataLog',
  '/bitnami/zookeeper/datalog',
  '/var/lib/zookeeper',
];
/** The same from `dataDir`: the log's folder beside it, or a volume that is mounted one level too high. */
const NEAR_FOLDERS = ['../datalog', '../log', 'data', 'datalog', 'log'];
/** The settings of the official image, Confluent's and Bitnami's. */
const CONFIG_FILES = ['/conf/zoo.cfg', '/etc/kafka/zookeeper.properties', '/opt/bitnami/zookeeper/conf/zoo.cfg'];

interface Sign {
  /** The path or the variable, as ZOO_IGNORED_SIGNS names it. */
  readonly name: string;
  readonly finding: string;
  readonly remedy: string;
  readonly stops: boolean;
}

/** What the signs are weighed against. */
interface Start extends Pick<ServerConfig, 'dataDir' | 'dataLogDir' | 'configFile'> {
  readonly root: string;
  /** In a container, every folder is this server's business. */
  readonly isInContainer: boolean;
  /** Whether it has no other member, and can't have stored one. */
  readonly isAlone: boolean;
  readonly isStandalone: boolean;
  /** Whether no server has logged a write in `dataLogDir`. */
  readonly lacksLog: boolean;
  readonly snapshotCount: number;
  /** Whether it would serve an empty tree. */
  readonly isEmpty: boolean;
}

/**
 * @param root the folder that stands for `/`
 * @returns the warnings
 * @throws ConfigError naming all signs that stop the start
 */
export function answerSigns(config: ServerConfig, root = '/'): string[] {
  const start = startOf(config, root);
  const ignored = process.env.ZOO_IGNORED_SIGNS?.match(/[^\s,"']+/g)?.map((name) => name.replace(/\/$/, '')) ?? [];
  const signs = [ofFolders, ofConfigFiles, ofMemberLists, ofOwnFolder, ofVariables]
    .flatMap((find) => [...find(start)])
    .filter(({ name }) => !ignored.includes(name));
  const stopping = signs.filter(({ stops }) => stops);
  if (stopping.length > 0) throw new ConfigError(stopping.map(textOf).join('\n'));
  return signs.map(textOf);
}

const textOf = ({ name, finding, remedy }: Sign): string =>
  `${name} ${finding}: ${remedy}. If all is as it should be, add ${name} to ZOO_IGNORED_SIGNS`;

function startOf({ dataDir, dataLogDir, configFile, ensemble, reconfigEnabled }: ServerConfig, root: string): Start {
  const ofLog = namesIn(versionFolder(dataLogDir));
  const snapshots = snapshotsIn(namesIn(versionFolder(dataDir)));
  const lacksLog = logsInOrder(ofLog).length === 0 && !ofLog.includes(SYNCED_MARK_NAME);
  return {
    ...{ dataDir, dataLogDir, configFile, root, lacksLog },
    isInContainer: /^true$/i.test(process.env.ZOO_IN_CONTAINER?.trim() ?? ''),
    isAlone: ensemble === undefined || ([...ensemble.members].length === 1 && !reconfigEnabled),
    isStandalone: ensemble === undefined,
    snapshotCount: snapshots.length,
    isEmpty: lacksLog && snapshots.every(({ zxid }) => zxid === ZERO_ZXID),
  };
}

/** Outside a container, these paths probably belong to another server. Only a first try without a zoo.cfg hears of them. */
const usualPaths = (paths: readonly string[], { root, isInContainer, isEmpty, configFile }: Start): string[] =>
  isInContainer || (isEmpty && configFile === undefined) ? paths.map((path) => resolve(join(root, path))) : [];

function* ofFolders(start: Start): Generator<Sign> {
  const { dataDir, dataLogDir, configFile, isInContainer, lacksLog, isEmpty } = start;
  const near = isInContainer || lacksLog ? NEAR_FOLDERS.map((path) => resolve(dataDir, path)) : [];
  const [dataKey, logKey] = configFile === undefined ? ['ZOO_DATA_DIR', 'ZOO_DATA_LOG_DIR'] : ['dataDir', 'dataLogDir'];
  for (const name of new Set([...near, ...usualPaths(DATA_FOLDERS, start)])) {
    if ([dataDir, dataLogDir].some((own) => isSameFile(versionFolder(own), versionFolder(name)))) continue;
    const found = read(versionFolder(name), (folder) => readdirSync(folder));
    if (isError(found) && isInContainer) yield unreadable(name, found);
    const names = Array.isArray(found) ? found : [];
    const [hasSnapshots, hasLog] = [snapshotsIn(names).length > 0, logsInOrder(names).length > 0];
    if (!hasSnapshots && !hasLog) continue;
    const keys = [hasSnapshots ? dataKey : [], hasLog ? logKey : []].flat();
    const value = configFile === undefined ? name : toPropertyValue(name);
    const completesSnapshots = !hasSnapshots && start.snapshotCount > 0 && near.includes(name);
    // Our image would use /data by itself, so the operator has chosen another folder.
    const isMeant = (isInContainer && name !== resolve(start.root, 'data')) || completesSnapshots;
    yield {
      name,
      finding: `holds ${hasSnapshots ? 'snapshots' : 'a transaction log'}, which this server would leave out`,
      remedy: `set ${keys.map((key) => `${key}=${value}`).join(' and ')}${configFile ? ` in ${configFile}` : ''}`,
      stops: isMeant && (hasSnapshots ? isEmpty : lacksLog),
    };
  }
}

function* ofConfigFiles(start: Start): Generator<Sign> {
  const { configFile, isInContainer, isAlone, lacksLog } = start;
  for (const name of usualPaths(CONFIG_FILES, start)) {
    const count = configFile !== undefined && isSameFile(name, configFile) ? undefined : read(name, memberCountIn);
    if (isError(count) && isInContainer) yield unreadable(name, count);
    if (typeof count !== 'number') continue;
    yield {
      name,
      finding: count > 1 ? `lists ${count} members, and is not read` : 'is not read',
      remedy: `set ZOO_CONF_DIR=${dirname(name)}${basename(name) === 'zoo.cfg' ? '' : ` and ZOOCFG=${basename(name)}`}`,
      stops: isInContainer && configFile === undefined && (lacksLog || (isAlone && count > 1)),
    };
  }
}

/** The files in which `reconfig` keeps the members. Only the newest counts. */
function* ofMemberLists(start: Start): Generator<Sign> {
  const { configFile, isInContainer, isAlone } = start;
  if (!isAlone) return;
  const named = configFile ?? join(namedConfigFolder() ?? '.', 'zoo.cfg');
  for (const zooCfg of new Set([resolve(named), ...usualPaths(CONFIG_FILES, start)])) {
    const [newest] = namesIn(dirname(zooCfg))
      .filter((name) => name.replace(/\.dynamic(\.[0-9a-f]+)?$/, '/') === `${basename(zooCfg)}/`)
      .sort((one, other) => other.length - one.length || (one < other ? 1 : -1));
    if (newest === undefined) continue;
    const name = join(dirname(zooCfg), newest);
    const count = read(name, memberCountIn);
    if (isError(count)) yield unreadable(name, count);
    if (typeof count !== 'number' || count < 2) continue;
    yield {
      name,
      finding: `lists ${count} members, and this server would be alone`,
      remedy: `use a zoo.cfg with dynamicConfigFile=${toPropertyValue(name)}`,
      stops: isInContainer && configFile === undefined,
    };
  }
}

/** A backup and a copy of a member's folder look the same as these mistakes, so most of them only warn. */
function* ofOwnFolder(start: Start): Generator<Sign> {
  const { dataDir, dataLogDir, isInContainer, isStandalone, lacksLog, snapshotCount, isEmpty } = start;
  const [folder, loose] = [resolve(versionFolder(dataDir)), namesIn(dataDir)];
  if (isEmpty && snapshotsIn(loose).length + logsInOrder(loose).length > 0) {
    const finding = 'holds snapshots or logs outside version-2, which this server would leave out';
    yield { name: resolve(dataDir), finding, remedy: `move them into ${folder}`, stops: isInContainer };
  }
  const myidFile = resolve(dataDir, 'myid');
  const myid = isStandalone ? read(myidFile, () => idSourcesOf(dataDir).myid?.trim()) : undefined;
  // The official image writes a myid also for a standalone server. Ours doesn't.
  if (lacksLog && snapshotCount > (myid === undefined ? 1 : 0)) {
    const finding = `holds snapshots, but ${dataLogDir} has no transaction log, so later writes may be missing`;
    yield { name: folder, finding, remedy: "mount the log's volume, and name it as dataLogDir", stops: false };
  }
  if (isStandalone && (isOfSeveral(myid) || existsSync(join(folder, 'currentEpoch')))) {
    const finding = `${myid === undefined ? 'is missing in' : 'marks'} a member's folder, and this server is alone`;
    yield { name: myidFile, finding, remedy: listMembers(start), stops: false };
  }
}

/** A member in Confluent's list has two ports. A client's list of the same name has one. */
const CONFLUENT_MEMBER = /(?<![\w.:-])(\[[^\]]+\]|[\w.-]+):\d+:\d+(?=$|[\s;,"']|:(participant|observer))/g;
/** Confluent's image needs one of the ports. Kubernetes sets such names too, but to URLs. */
const CONFLUENT_NUMBERS = ['CLIENT_PORT', 'SECURE_CLIENT_PORT', 'SERVER_ID', 'TICK_TIME'];

function* ofVariables(start: Start): Generator<Sign> {
  const { isAlone, isStandalone, configFile } = start;
  const { env } = process;
  const [remedy, stops] = [listMembers(start), isAlone && configFile === undefined];
  const count = env.ZOOKEEPER_SERVERS?.match(CONFLUENT_MEMBER)?.length ?? 0;
  if (count > 1) yield { name: 'ZOOKEEPER_SERVERS', finding: `lists ${count} members, and is not read`, remedy, stops };
  if (isAlone && env.ZOO_SERVERS_FILE?.trim())
    yield { name: 'ZOO_SERVERS_FILE', finding: 'is not read, and this server would be alone', remedy, stops };
  if (isStandalone && isOfSeveral(env.ZOO_MY_ID))
    yield { name: 'ZOO_MY_ID', finding: 'has no effect, because this server is alone', remedy, stops: false };
  if (!CONFLUENT_NUMBERS.some((name) => /^\W*\d+\W*$/.test(env[`ZOOKEEPER_${name}`] ?? ''))) return;
  const names = Object.entries(env).flatMap(([name, value = '']) =>
    /^ZOOKEEPER_|^KAFKA_OPTS$/.test(name) && !isServiceLink(name, value) ? name : [],
  );
  yield {
    name: 'ZOOKEEPER_*',
    finding: `are variables of Confluent's image, which have no effect and protect nothing (${names.sort().join(', ')})`,
    remedy: 'settings go into zoo.cfg, or into ZOO_CFG_EXTRA',
    stops: false,
  };
}

/** The images give the id 1 to a server that is alone too. */
const isOfSeveral = (id: unknown): boolean => typeof id === 'string' && (id.trim() || '1') !== '1';

const listMembers = ({ configFile }: Start): string =>
  configFile === undefined
    ? 'list the members as ZOO_SERVERS="server.1=zk1:2888:3888;2181 server.2=…", and set ZOO_MY_ID'
    : `list the members in ${configFile}`;

const memberCountIn = (file: string): number =>
  legibleTextOf(readFileSync(file)).match(/^\s*server\.\d+\b/gm)?.length ?? 0;

const unreadable = (name: string, { message }: Error): Sign => ({
  name,
  finding: `may hold data or members, and can't be read (${message})`,
  remedy: 'make it readable',
  stops: false,
});

/** @returns undefined if nothing is there */
function read<T>(path: string, use: (path: string) => T): T | Error | undefined {
  try {
    return use(path);
  } catch (error) {
    return codeOf(error) === 'ENOENT' || codeOf(error) === 'ENOTDIR' ? undefined : toError(error);
  }
}

/** For the server's own folders. If it needs one that it can't read, opening that reports the cause. */
function namesIn(folder: string): string[] {
  const names = read(folder, () => readdirSync(folder));
  return Array.isArray(names) ? names : [];
}

/** One volume may be mounted at two paths. */
function isSameFile(one: string, other: string): boolean {
  const [first, second] = [one, other].map((path) =>
    read(path, () => {
      const { dev, ino } = statSync(path, { bigint: true });
      return `${dev}:${ino}`;
    }),
  );
  return resolve(one) === resolve(other) || (typeof first === 'string' && first === second);
}
