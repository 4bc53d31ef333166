import { areSimilar, isMisreadFlag } from 'zookeeper-protocol-ts/internal';
import { ConfigError, completeConfig } from '../config/config.ts';

/** Maps option names from zoo.cfg, Curator and other servers to ours. */
const OTHER_WORDS: ReadonlyMap<string, string> = new Map([
  ['port', 'clientPort'],
  ['host', 'clientPortAddress'],
  ['dir', 'dataDir'],
  ['folder', 'dataDir'],
  ['tempDirectory', 'dataDir'],
  ['logDir', 'dataLogDir'],
  ['logger', 'runLog'],
  ['log', 'runLog'],
  ['sessionTimeoutMs', 'maxSessionTimeoutMs'],
  ['maxClientConnections', 'maxClientCnxns'],
  ['4lw.commands.whitelist', 'fourLetterWords'],
  ['autopurge.purgeInterval', 'purgeIntervalMs'],
  ['autopurge.snapRetainCount', 'snapshotRetainCount'],
  ['jute.maxbuffer', 'frameBytesMax'],
]);

const DEFAULTS = completeConfig({ dataDir: '', clientPort: 0 });

/** The option names that a server accepts. */
export const SERVER_OPTIONS: ReadonlySet<string> = new Set([...Object.keys(DEFAULTS), 'runLog']);

/** A warning lists the valid options only up to this count. */
const NAMES_TOLD_MAX = 10;

const told = new Set<string>();

/**
 * Emits one process warning for each option that has an unknown name, or a value of the wrong type.
 * @throws ConfigError for a value that would be misread, such as `skipAcl: 'false'`
 * @param start the function that received the options; the warning's stack starts at its caller
 */
export function warnOfUnknownOptions(
  call: string,
  options: object,
  { names, start }: { names: ReadonlySet<string>; start: (...args: never[]) => unknown },
): void {
  const given: unknown = options;
  if (typeof given !== 'object') {
    const isPort = typeof given === 'number' && names.has('clientPort');
    const advice = isPort ? `: did you mean { clientPort: ${given} }?` : '';
    return warn(`${call} takes an object with options, and ignores a ${typeof given}${advice}`, start);
  }
  for (const name in options) {
    if (names.has(name)) {
      checkValue(call, name, Reflect.get(options, name), start);
      continue;
    }
    const other = OTHER_WORDS.get(name);
    const meant = other !== undefined && names.has(other) ? other : [...names].find((known) => areSimilar(known, name));
    const all = names.size > NAMES_TOLD_MAX ? '' : `: there are ${[...names].join(', ')}`;
    const advice = meant === undefined ? all : `: did you mean ${meant}?`;
    warn(`${call} has no option ${JSON.stringify(name)}, which is ignored${advice}`, start);
  }
}

/** An option has the type of its default. */
function checkValue(call: string, name: string, value: unknown, start: (...args: never[]) => unknown): void {
  const type = typeof Reflect.get(DEFAULTS, name);
  if ((type !== 'boolean' && type !== 'number') || value === undefined || typeof value === type) return;
  if (type === 'boolean' && isMisreadFlag(value)) {
    throw new ConfigError(`${name}: the text ${JSON.stringify(value)} would count as true: pass a boolean`);
  }
  warn(`the option ${name} of ${call} takes a ${type}, not a value of type ${typeof value}`, start);
}

function warn(message: string, above: (...args: never[]) => unknown): void {
  if (told.has(message)) return;
  told.add(message);
  const warning = new Error(message);
  warning.name = 'ZooKeeperWarning';
  Error.captureStackTrace(warning, above);
  process.emitWarning(warning);
}
