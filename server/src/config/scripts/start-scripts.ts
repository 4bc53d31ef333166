/**
 * The Java properties that Apache ZooKeeper's `zkServer.sh` would pass: from the environment, and from the scripts that
 * `zkEnv.sh` includes. A security setting that Java might follow is followed, or it stops the start. Anything else that is not followed
 * causes a warning. No message quotes a value, which may be a password.
 */
import { propertiesOfJvmFlags, wordsOfJvmFlags } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../config.ts';
import type { Environment } from '../image-variables.ts';
import { settingsOfProperties } from '../settings.ts';
import { knownKeyLike, SECURITY_WORDS, whyUnknown } from '../unknown-settings.ts';
import {
  AUTOCREATE_DISABLE,
  adviceOnFlag,
  FLAG_VARIABLES,
  remarkOnVariable,
  SCRIPT_VARIABLES,
  SERVER_HEAP,
  warningsOfEnvironment,
} from './script-variables.ts';
import { type ReadScript, ShellVariables } from './shell-variables.ts';
import { ANY_TEXT, isUnknown, SOME_VALUE } from './shell-words.ts';

export interface StartScriptsOptions {
  /** The folders of configuration. A later one overrides an earlier one. */
  readonly folders: readonly string[];
  readonly environment: Environment;
  readonly read: ReadScript;
}

export interface HeapFlag {
  /** Such as `-Xmx512m`. */
  readonly flag: string;
  /** The variable, or `file:line`. */
  readonly place: string;
}

export interface JavaFlags {
  /** The flags that size Java's memory, in the order in which Java would see them. */
  readonly heapFlags: readonly HeapFlag[];
  readonly properties: ReadonlyMap<string, string>;
  /** `file:line` of each property that a script has set. */
  readonly places: ReadonlyMap<string, string>;
  readonly warnings: readonly string[];
  /** The zoo.cfg that the scripts choose, if they do: its folder, its name or path, and the line. */
  readonly choice: { readonly folder: string; readonly name: string; readonly place: string } | undefined;
}

const SIZES_MEMORY = /^-(Xm[xs]|XX:((Max|Min|Initial)(RAM\w*|HeapSize)|MaxDirectMemorySize)=)/;
/** Debian's scripts include this file, and its service passes `JAVA_OPTS`. */
const OF_DEBIAN = { file: 'environment', mark: /ZOOMAIN|ZOOCFG|JVMFLAGS/, variable: 'JAVA_OPTS' };

const JAAS_PROPERTY = 'java\\.security\\.auth\\.login';
/** Restrictions that only a Java machine can enforce. */
const OF_JAVA =
  'java\\.security\\.(manager|policy|properties)|jdk\\.(certpath\\.|tls\\.(disabled|server\\.|client\\.|named))|' +
  'com\\.sun\\.(net\\.ssl\\.checkRevocation|security\\.enableCRLDP)|ocsp\\.enable';
const JAVA_RESTRICTION = new RegExp(`^(${OF_JAVA})`);
const SECURITY_SETTING = new RegExp(
  `(?:(?<![\\w/.])|(?<=D))(zookeeper\\.(?!log\\.)[\\w.-]*?(${SECURITY_WORDS})[\\w.-]*|(${JAAS_PROPERTY}|${OF_JAVA})[\\w.]*)`,
  'i',
);

/** The name of the first security setting that the text mentions. */
const securitySettingIn = (text: string): string | undefined => SECURITY_SETTING.exec(text)?.[0];

/** @throws ConfigError */
export function readJavaFlags({ folders, environment, read }: StartScriptsOptions): JavaFlags {
  const shell = new ShellVariables(environment, read);
  const names = [...FLAG_VARIABLES];
  const include = (folder: string | undefined, name: string): void => {
    if (folder === undefined || isUnknown(folder))
      throw new ConfigError(`${placeOf(shell, 'ZOOCFGDIR')}: only a shell could work out ZOOCFGDIR: write its path`);
    const file = `${folder}/${name}`;
    const script = read(file);
    // Zero bytes must not hide the mark: a script in UTF-16 is an error.
    if (script === undefined || (name === OF_DEBIAN.file && !OF_DEBIAN.mark.test(script.replaceAll('\0', '')))) return;
    if (name === OF_DEBIAN.file) names.splice(names.indexOf('SERVER_JVMFLAGS'), 0, OF_DEBIAN.variable);
    shell.include(file, script);
  };
  let choice: JavaFlags['choice'];
  for (const folder of folders) {
    shell.set('ZOOCFGDIR', folder);
    include(folder, OF_DEBIAN.file);
    include(folder, 'zookeeper-env.sh');
    const early = choiceIn(shell);
    // These may have named another folder.
    for (const each of new Set([folder, shell.get('ZOOCFGDIR')])) include(each, 'java.env');
    // zkEnv.sh has joined folder and name by now, so java.env can only replace the whole path.
    const late = choiceIn(shell);
    const isReplaced = late !== undefined && late.name !== (early?.name ?? (environment.ZOOCFG || 'zoo.cfg'));
    choice = isReplaced ? { ...late, folder: late.name.includes('/') ? '.' : late.folder } : early;
  }
  const flags = new Flags(shell);
  // What the environment sets stays in force, even if a script replaces the variable.
  flags.takeFrom(FLAG_VARIABLES, (name) => environment[name]);
  flags.takeFrom(names, (name) => shell.get(name));
  const { properties, places } = flags;
  const heapFlags = flags.heapFlagsOf(names);
  const followed = [
    ...names,
    ...[...SCRIPT_VARIABLES].flatMap(([name, { kind }]) => (kind === 'followed' ? name : [])),
  ];
  const warnings = [
    ...warningsOfEnvironment(environment),
    ...flags.warnings,
    ...warningsOfRest(shell, followed, properties),
  ];
  return { properties, places, heapFlags, warnings: [...new Set(warnings)], choice };
}

function choiceIn(shell: ShellVariables): JavaFlags['choice'] {
  const place = placeOf(shell, 'ZOOCFG') ?? placeOf(shell, 'ZOOCFGDIR');
  if (place === undefined) return undefined;
  return { place, folder: shell.get('ZOOCFGDIR') ?? '.', name: shell.get('ZOOCFG') || 'zoo.cfg' };
}

const placeOf = ({ assignments }: ShellVariables, variable: string): string | undefined =>
  assignments.findLast(({ name }) => name === variable)?.place;

const wordsOf = (flags = ''): string[] => wordsOfJvmFlags(flags);

const unquoted = (word: string): string => word.replace(/^(["'])(.*)\1$/, '$2');

/** Flags whose value can't be a security setting. */
const TUNES_JAVA = /^-(X[a-zX]|verbose|javaagent:|agent|server\b)/;
const NAMES_FILE_OF_FLAGS = /^["']?(@|-XX:(Flags|VMOptionsFile)=)/;
const ONLY_A_SHELL = 'depends on a command, a condition or a variable that only a shell could work out';

class Flags {
  readonly properties = new Map<string, string>();
  readonly places = new Map<string, string>();
  readonly warnings: string[] = [];
  readonly #shell: ShellVariables;
  /** Undefined until the words of the environment have been taken. */
  #ofEnvironment: ReadonlySet<string> | undefined;

  constructor(shell: ShellVariables) {
    this.#shell = shell;
  }

  /** The first call takes the environment, and the second what the scripts have made of it. */
  takeFrom(variables: readonly string[], textOf: (variable: string) => string | undefined): void {
    const autocreate = textOf(AUTOCREATE_DISABLE) ?? '';
    if (isUnknown(autocreate)) this.warnings.push(`${placeOf(this.#shell, AUTOCREATE_DISABLE)}: ${ONLY_A_SHELL}`);
    else if (autocreate !== '' && !this.properties.has('zookeeper.datadir.autocreate'))
      this.properties.set('zookeeper.datadir.autocreate', 'false');
    for (const variable of variables) for (const word of wordsOf(textOf(variable))) this.#take(word, variable);
    this.#ofEnvironment = new Set(variables.flatMap((variable) => wordsOf(textOf(variable))));
  }

  /** Unlike a property, a size is gone if a script replaces its variable. */
  heapFlagsOf(variables: readonly string[]): HeapFlag[] {
    const shell = this.#shell;
    const megabytes = shell.get(SERVER_HEAP)?.trim() ?? '';
    const ofHeap = { flag: `-Xmx${megabytes}m`, place: placeOf(shell, SERVER_HEAP) ?? SERVER_HEAP };
    if (isUnknown(megabytes)) this.warnings.push(`${ofHeap.place}: ${SERVER_HEAP} has no effect: it ${ONLY_A_SHELL}`);
    const all = variables.flatMap((variable) => [
      // zkEnv.sh puts it in front of these flags.
      ...(variable === 'SERVER_JVMFLAGS' && megabytes !== '' ? [ofHeap] : []),
      ...wordsOf(shell.get(variable)).map((word) => ({
        flag: unquoted(word),
        place: this.#lineOf(word, variable) ?? variable,
      })),
    ]);
    return all.filter(({ flag }) => SIZES_MEMORY.test(flag) && !isUnknown(flag));
  }

  #take(word: string, variable: string): void {
    const isInScript = this.#ofEnvironment?.has(word) === false;
    const line = isInScript ? this.#lineOf(word, variable) : undefined;
    const place = line ?? variable;
    if (NAMES_FILE_OF_FLAGS.test(word))
      throw new ConfigError(`${place}: a file of flags may hold security settings: write its flags into ${variable}`);
    const [[name, value] = []] = propertiesOfJvmFlags(word);
    if (isInScript && !this.#follows(word, name, place)) return;
    const remark = remarkOnFlag(word, name, { isCommon: !isInScript && variable.endsWith('_OPTIONS') });
    if (remark !== undefined) this.warnings.push(`${place}: ${labelOf(word, name)} ${remark}`);
    if (name === undefined || value === undefined) return;
    if (JAVA_RESTRICTION.test(name)) this.warnings.push(`${place}: -D${name}: has no effect: only Java can enforce it`);
    this.properties.set(name, value);
    if (line === undefined) this.places.delete(name);
    else this.places.set(name, line);
  }

  #lineOf(word: string, variable: string): string | undefined {
    const { assignments } = this.#shell;
    const first = assignments.find(({ value }) => wordsOf(value).includes(word));
    return first?.place ?? placeOf(this.#shell, variable);
  }

  /** Checks a word that a script has added. @param name the property that it sets, if any */
  #follows(word: string, name: string | undefined, place: string): boolean {
    const security = securitySettingIn(word);
    const label = labelOf(word, name);
    const at = `${place}: ${isUnknown(label) ? 'a flag' : label}`;
    if (isUnknown(word)) {
      const isNamed = name === undefined ? TUNES_JAVA.test(word) : !name.includes(SOME_VALUE);
      if (security !== undefined || !isNamed || word.includes(ANY_TEXT))
        throw new ConfigError(`${at} ${ONLY_A_SHELL}, and may be a security setting: write it out`);
      this.warnings.push(`${at} has no effect: it ${ONLY_A_SHELL}`);
      return false;
    }
    if (name !== undefined && JAVA_RESTRICTION.test(name))
      throw new ConfigError(`${at}: only Java can enforce it: remove it; ssl.* sets protocols and cipher suites`);
    // Another flag may have run into the value, for want of a space.
    const inValue = securitySettingIn(/=.*?(-D.*)/s.exec(word)?.[1] ?? '');
    const lost = name === undefined ? security : (inValue ?? (security === name ? undefined : securitySettingIn(name)));
    if (lost !== undefined) throw notFollowed(place, lost);
    return true;
  }
}

/** Names a flag without its value. */
const labelOf = (word: string, name: string | undefined): string =>
  name === undefined ? (/^-[\w:+-]+/.exec(word)?.[0] ?? 'a word among the flags') : `-D${name}`;

/** `sasl-settings.ts` reads these. */
const READ_ELSEWHERE = /^java\.security\.(auth\.login\.config|krb5\.realm)$/;

/**
 * The end of the warning for a flag that no setting takes.
 * @param isCommon whether the flag is for all Java programs of the machine
 */
function remarkOnFlag(
  word: string,
  name: string | undefined,
  { isCommon }: { readonly isCommon: boolean },
): string | undefined {
  if (SIZES_MEMORY.test(unquoted(word))) return undefined;
  if (name !== undefined) {
    if (READ_ELSEWHERE.test(name) || JAVA_RESTRICTION.test(name)) return undefined;
    if (settingsOfProperties(new Map([[name, '']])).length > 0) return undefined;
    const nothing = isSecurityKey(name) ? 'has no effect and protects nothing' : 'has no effect';
    if (knownKeyLike(name) === name) return `${nothing}, as in Apache ZooKeeper: set ${name} in zoo.cfg`;
    if (isSecurityKey(name)) return whyUnknown(name);
  }
  if (isCommon) return undefined;
  const advice = adviceOnFlag(unquoted(word));
  if (advice !== undefined) return `has no effect: ${advice}`;
  return `has no effect on this server${name === undefined ? '' : ', unless the JAAS file refers to it'}`;
}

const notFollowed = (place: string, setting: string): ConfigError =>
  new ConfigError(
    `${place}: ${setting} is a security setting, and would not be followed as it is written: ` +
      `write SERVER_JVMFLAGS="$SERVER_JVMFLAGS -D${setting}=…", or remove it`,
  );

/** The console's variables decide who may use it. */
const OF_CONSOLE = /^ZKCONSOLE_/;
/** A key of zoo.cfg, written without its prefix, or as if it were a variable. */
const isSecurityKey = (name: string): boolean =>
  /^([a-z]+[A-Z]|(ssl|enforce|quorum|admin|4lw|\w+Provider)\.)/.test(name) &&
  securitySettingIn(`zookeeper.${name}`) !== undefined;

/** Checks all that has not gone into the variables that are followed. @throws ConfigError */
function* warningsOfRest(
  shell: ShellVariables,
  followed: readonly string[],
  properties: JavaFlags['properties'],
): Generator<string> {
  for (const { source, place } of shell.skipped) {
    const key = /^[\w.]+(?=\s*=)/.exec(source)?.[0] ?? '';
    const security = isSecurityKey(key) ? `zookeeper.${key}` : securitySettingIn(source);
    if (security !== undefined) throw notFollowed(place, security);
    if (/jaas|zoo\.cfg|ZOOCFG\b|JVMFLAGS\s*\+?=/i.test(source) && !/^(echo|printf)\b[^>]*$/.test(source)) {
      const remedy = 'run it before the start, or write NAME="value" without spaces around =';
      throw new ConfigError(`${place}: this command may change security settings, and is not run: ${remedy}`);
    }
    yield `${place}: this command is not run`;
  }
  for (const assignment of shell.assignments) {
    const { name, value, place, isUsed } = assignment;
    const last = shell.assignments.findLast((each) => each.name === name);
    if (OF_CONSOLE.test(name))
      throw new ConfigError(`${place}: ${name} is read from the environment only: set it there`);
    if (isUsed || (followed.includes(name) && last === assignment) || value === '') continue;
    const mentioned = isSecurityKey(name) ? [`zookeeper.${name}`] : wordsOf(value).map(securitySettingIn);
    const lost = mentioned.find((setting) => setting !== undefined && !properties.has(setting));
    if (lost !== undefined && name !== 'CLIENT_JVMFLAGS')
      throw notFollowed(`${place}: ${name}${last === assignment ? '' : ` is replaced at ${last?.place}`}`, lost);
    const remark = last === assignment ? remarkOnVariable(name, value, 'script') : 'is replaced further down';
    if (remark !== undefined) yield `${place}: ${name} ${remark}`;
  }
  for (const [name, place] of shell.missing) {
    if (!followed.includes(name) && !name.endsWith('JVMFLAGS'))
      yield `${place}: $${name} is not set, and counts as empty`;
  }
}
