/**
 * The settings of a server without a zoo.cfg: the variables of the official ZooKeeper image, and the flags of
 * `zkserver`. They become the same settings as the lines of a file. No message quotes a list, which may hold passwords.
 */
import { ConfigError } from './config.ts';
import { lastOfEach, type Setting, settingAt, settingsOfFile } from './settings.ts';

export type Environment = Readonly<Record<string, string | undefined>>;

/** The variables that stand for one key of zoo.cfg each. */
export const KEY_VARIABLES: ReadonlyMap<string, string> = new Map([
  ['ZOO_DATA_DIR', 'dataDir'],
  ['ZOO_DATA_LOG_DIR', 'dataLogDir'],
  ['ZOO_TICK_TIME', 'tickTime'],
  ['ZOO_INIT_LIMIT', 'initLimit'],
  ['ZOO_SYNC_LIMIT', 'syncLimit'],
  ['ZOO_AUTOPURGE_SNAPRETAINCOUNT', 'autopurge.snapRetainCount'],
  ['ZOO_AUTOPURGE_PURGEINTERVAL', 'autopurge.purgeInterval'],
  ['ZOO_MAX_CLIENT_CNXNS', 'maxClientCnxns'],
  ['ZOO_STANDALONE_ENABLED', 'standaloneEnabled'],
  ['ZOO_ADMINSERVER_ENABLED', 'admin.enableServer'],
  ['ZOO_4LW_COMMANDS_WHITELIST', '4lw.commands.whitelist'],
]);

/** The variables that hold lines of zoo.cfg. A later one wins. */
export const LIST_VARIABLES = ['ZOO_SERVERS', 'ZOO_CFG_EXTRA'] as const;

/** The flags of `zkserver` that stand for a key. They win over the variables. */
export const KEY_FLAGS = { port: 'clientPort', host: 'clientPortAddress', 'data-dir': 'dataDir' } as const;
export type KeyFlags = { readonly [Flag in keyof typeof KEY_FLAGS]?: string | undefined };

export const DEFAULT_DATA_DIR = 'zookeeper-data';
const DEFAULT_CLIENT_PORT = 2181;

/** The place of the settings that nobody has made. */
export const BY_DEFAULT = 'by default';

/** The variables that are set and that a zoo.cfg would replace. An empty one counts as not set. */
export const settingVariablesIn = (environment: Environment): string[] =>
  [...KEY_VARIABLES.keys(), ...LIST_VARIABLES].filter((name) => environment[name]?.trim());

/** @throws ConfigError naming the variable */
export function settingsOfEnvironment(environment: Environment, flags: KeyFlags): Setting[] {
  const given = lastOfEach([
    ...[...KEY_VARIABLES].flatMap(([name, key]) =>
      environment[name]?.trim() ? settingAt(name, key, environment[name]) : [],
    ),
    ...LIST_VARIABLES.flatMap((name) => settingsOfList(name, environment[name] ?? '')),
    ...Object.entries(KEY_FLAGS).flatMap(([flag, key]) => {
      const value: string | undefined = Reflect.get(flags, flag);
      return value === undefined ? [] : settingAt(`--${flag}`, key, value);
    }),
  ]);
  // Without a variable, this is a first try, and no container or member that other machines expect to reach.
  const isFirstTry = settingVariablesIn(environment).length === 0;
  const ofFirstTry = isFirstTry ? [settingAt(BY_DEFAULT, 'clientPortAddress', '127.0.0.1')] : [];
  return lastOfEach([...defaultsFor(given), ...ofFirstTry, ...given]);
}

function* defaultsFor(given: readonly Setting[]): Generator<Setting> {
  yield settingAt(BY_DEFAULT, 'dataDir', DEFAULT_DATA_DIR);
  if (given.some(({ key }) => key.startsWith('server.') || key === 'dynamicConfigFile')) return;
  yield settingAt(BY_DEFAULT, 'clientPort', String(DEFAULT_CLIENT_PORT));
  // As in the image, this makes an ensemble of one.
  if (given.some(({ key, value }) => key === 'standaloneEnabled' && /^false$/i.test(value)))
    yield settingAt(BY_DEFAULT, 'server.1', 'localhost:2888:3888');
}

/** White space separates the settings. Each is read as a line of zoo.cfg, so `\ ` is a space within a value. */
function settingsOfList(variable: string, text: string): Setting[] {
  // An env file, or a list of variables in a Compose file, keeps the quotes around a value.
  const list = /^\s*(["'])(.*)\1\s*$/s.exec(text)?.[2] ?? text;
  const words = list
    .replace(/^\s*#.*/gm, '')
    .replace(/\\\r?\n/g, '')
    .replace(/(?<=(?:^|\s)[\w.-]+)[ \t]+=[ \t]*/g, '=')
    .match(/(?:\\.|\S)+/g);
  return (words ?? []).flatMap((word, index) => {
    if (/^[\w.-]+=/.test(word)) return settingsOfFile(word, variable).map((each) => ({ ...each, place: variable }));
    const example = variable === 'ZOO_SERVERS' ? 'server.1=zk1:2888:3888;2181' : 'key=value';
    throw new ConfigError(
      `${variable}: word ${index + 1} is no setting: write ${example}, and a backslash before a space in a value`,
    );
  });
}

/** The zoo.cfg that would hold these settings, for admin commands. */
export const textOfSettings = (settings: readonly Setting[]): string =>
  settings.map(({ key, value }) => `${key}=${value.replaceAll('\\', '\\\\').replace(/\r?\n|\r/g, '\\n')}\n`).join('');
