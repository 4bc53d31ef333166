import { linesWithLoneBackslash, PropertySyntaxError, readProperties } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from './config.ts';
import type { ConfigDraft } from './draft.ts';
import { JAVA_PROPERTIES, PROPERTY_PREFIX } from './java-properties.ts';
import { ZOO_CFG_KEYS } from './keys.ts';
import { maskedValue } from './secrets.ts';
import { type ReadFrom, verdictOn } from './unsupported.ts';
import { SettingError } from './values.ts';

/** One setting and its location. */
export interface Setting {
  readonly key: string;
  readonly value: string;
  /** `zoo.cfg:12`, or `-Dzookeeper.snapCount`. */
  readonly place: string;
  /** Where Apache ZooKeeper reads it. */
  readonly from: ReadFrom;
  readonly isInFile: boolean;
  /** Set if the value was written like a path of Windows, and has lost a backslash. */
  readonly hasLoneBackslash?: true;
}

/** A warning about a setting. */
export interface Remark {
  readonly setting: Pick<Setting, 'key' | 'place'>;
  /** Undefined if only a standalone server warns. */
  readonly what: string | undefined;
  /** Replaces `what` on a standalone server. */
  readonly ifAlone?: string;
}

/**
 * The settings of a zoo.cfg, in its order. If a key is repeated, the last value wins.
 * @throws ConfigError
 */
export function settingsOfFile(text: string, file: string): Setting[] {
  const lone = linesWithLoneBackslash(text);
  const settings = read(text, file).map(({ key, value, line }): Setting => {
    const setting = settingAt(`${file}:${line}`, key, value);
    return lone.has(line) ? { ...setting, hasLoneBackslash: true } : setting;
  });
  return lastOfEach(settings);
}

/** A line of zoo.cfg, or a variable or flag that stands for one. */
export function settingAt(place: string, key: string, value: string): Setting {
  const from = ZOO_CFG_KEYS.has(key) || verdictOn(key, value, 'zoo.cfg') !== undefined ? 'zoo.cfg' : 'property';
  // Also trim non-ASCII spaces, which come with text pasted from web pages.
  return { key, value: value.trim(), place, from, isInFile: true };
}

export function lastOfEach(settings: readonly Setting[]): Setting[] {
  const last = new Map<string, Setting>();
  for (const setting of settings) {
    last.delete(setting.key);
    last.set(setting.key, setting);
  }
  return [...last.values()];
}

function read(text: string, file: string): ReturnType<typeof readProperties> {
  try {
    return readProperties(text);
  } catch (error) {
    if (!(error instanceof PropertySyntaxError)) throw error;
    throw new ConfigError(`${file}:${error.line}: ${error.message}`, { cause: error });
  }
}

/**
 * Picks the server's settings from Java properties (`-Dname=value`), and ignores unrelated properties.
 * @param places the lines of the properties that come from a file
 */
export function settingsOfProperties(
  properties: ReadonlyMap<string, string>,
  places?: ReadonlyMap<string, string>,
): Setting[] {
  return [...properties].flatMap(([name, text]): Setting[] => {
    const setting = { value: text.trim(), place: places?.get(name) ?? `-D${name}`, isInFile: false };
    if (name.startsWith(PROPERTY_PREFIX)) {
      return [{ ...setting, key: name.slice(PROPERTY_PREFIX.length), from: 'property' }];
    }
    return isPlainProperty(name, setting.value) ? [{ ...setting, key: name, from: 'plain property' }] : [];
  });
}

/** Whether Apache ZooKeeper reads this property without the prefix, so that zoo.cfg can't set it. */
export const isPlainProperty = (name: string, value: string): boolean =>
  JAVA_PROPERTIES.has(name) || verdictOn(name, value, 'plain property') !== undefined;

/** The Java properties that Apache ZooKeeper would have, by their whole names. */
export const propertiesOf = (settings: readonly Setting[]): ReadonlyMap<string, string> =>
  new Map(settings.filter(({ from }) => from !== 'zoo.cfg').map((setting) => [nameOf(setting), setting.value]));

const nameOf = ({ key, from }: Setting): string => (from === 'property' ? PROPERTY_PREFIX + key : key);

/**
 * Applies a setting to the draft.
 * @param whyUnread the warning for a setting that nothing reads at its place
 * @returns warnings about the setting
 * @throws ConfigError
 */
export function apply(setting: Setting, draft: ConfigDraft, whyUnread: (setting: Setting) => string): Remark[] {
  const { key, value, from } = setting;
  const verdict = verdictOn(key, value, from);
  if (verdict?.kind === 'refused') throw badSetting(setting, verdict.why);
  const reader = from === 'zoo.cfg' ? ZOO_CFG_KEYS.get(key) : JAVA_PROPERTIES.get(nameOf(setting));
  if (reader === undefined) {
    if (verdict?.kind === 'inOrder') return [];
    if (setting.isInFile && key === 'jute.maxbuffer') return [followIfAlone(setting, draft)];
    if (verdict === undefined) return [{ setting, what: whyUnread(setting) }];
    return [{ setting, what: verdict.why, ...(verdict.isOfEnsemble ? { ifAlone: ALONE } : {}) }];
  }
  try {
    const what = reader(value, draft);
    if (ENSEMBLE_FLAGS.has(key) && /^true$/i.test(value)) return [{ setting, what, ifAlone: ALONE }];
    return what === undefined ? [] : [{ setting, what }];
  } catch (error) {
    if (!(error instanceof SettingError)) throw error;
    throw badSetting(setting, error.message);
  }
}

export const FOLDER_KEY = /^data(Log)?Dir$/;
/** Follows the advice to change a folder's name. Without it, the next start would find no data. */
export const MOVE_THE_DATA = 'If it holds data, first stop the server and move the data';

/** Java keeps quotes and a trailing comment in the value, and data may be stored in such a folder. So this only warns. */
export const remarksOnSyntax = (settings: readonly Setting[], earlier: readonly Remark[]): Remark[] =>
  settings
    .filter(({ key, value, isInFile }) => isInFile && /\s#|^(["']).*\1$/.test(maskedValue(key, value)))
    .filter(({ key }) => !earlier.some(({ setting }) => setting.key === key))
    .map((setting) => ({
      setting,
      what:
        'quotes and a comment after # are part of the value, as in Apache ZooKeeper: remove them' +
        (FOLDER_KEY.test(setting.key) ? `. The folder has them in its name. ${MOVE_THE_DATA}` : ''),
    }));

const ENSEMBLE_FLAGS = new Set(['readonlymode.enabled', 'localSessionsEnabled', 'localSessionsUpgradingEnabled']);
const ALONE = 'has no effect: it is about an ensemble, and this server is alone';

/**
 * Apache ZooKeeper reads `jute.maxbuffer` only as a Java property. A standalone server of ours
 * also accepts it in zoo.cfg.
 */
function followIfAlone(setting: Setting, draft: ConfigDraft): Remark {
  const { key, value } = setting;
  const what = atCommandLine(key, value);
  const read: ConfigDraft = {};
  const ifAlone = JAVA_PROPERTIES.get(key)?.(value, read);
  if (read.frameBytesMax !== undefined) draft.frameBytesMaxIfAlone = read.frameBytesMax;
  return {
    setting,
    what,
    ifAlone: ifAlone ?? `is used here, but Apache ZooKeeper ignores it in zoo.cfg: set it in JVMFLAGS`,
  };
}

export const badSetting = ({ place, key }: Pick<Setting, 'place' | 'key'>, problem: string): ConfigError =>
  new ConfigError(`${place}: ${key}: ${problem}`);

export const atCommandLine = (name: string, value: string): string =>
  `has no effect in zoo.cfg, as in Apache ZooKeeper: set it in JVMFLAGS, as -D${name}=${maskedValue(name, value)}`;
