import { areSimilar } from 'zookeeper-protocol-ts/internal';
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

/** An error lists the valid options only up to this count. */
const NAMES_TOLD_MAX = 10;

/** An unknown option that is undefined asks for nothing, and passes. @throws ConfigError for an unknown name, or a wrong type */
export function checkOptions(call: string, options: object, names: ReadonlySet<string>): void {
  const given: unknown = options;
  if (typeof given !== 'object') {
    const isPort = typeof given === 'number' && names.has('clientPort');
    const advice = isPort ? `: did you mean { clientPort: ${given} }?` : '';
    throw new ConfigError(`${call} takes an object with options, not a ${typeof given}${advice}`);
  }
  for (const name in options) {
    const value: unknown = Reflect.get(options, name);
    if (value === undefined) continue;
    if (!names.has(name))
      throw new ConfigError(`${call} has no option ${JSON.stringify(name)}: ${adviceFor(name, names)}`);
    // An option has the type of its default.
    const type = typeof Reflect.get(DEFAULTS, name);
    if ((type === 'boolean' || type === 'number') && typeof value !== type)
      throw new ConfigError(`${name}: ${call} takes a ${type}, not a value of type ${typeof value}`);
  }
}

function adviceFor(name: string, names: ReadonlySet<string>): string {
  const other = OTHER_WORDS.get(name);
  const meant = other !== undefined && names.has(other) ? other : [...names].find((known) => areSimilar(known, name));
  if (meant !== undefined) return `did you mean ${meant}?`;
  return names.size > NAMES_TOLD_MAX ? 'leave it out' : `there are ${[...names].join(', ')}`;
}
