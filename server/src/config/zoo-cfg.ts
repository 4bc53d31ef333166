import type { ServerId } from 'zookeeper-protocol-ts';
import type { Ensemble, Member } from '../ensemble.ts';
import { isReconfigured } from '../membership.ts';
import { CONNECTION_THROTTLE_DEFAULTS, SESSION_WEIGHT_DEFAULTS } from '../session/connection-throttle.ts';
import {
  ADMIN_SERVER_DEFAULTS,
  type AdminServerConfig,
  ALL_ADDRESSES,
  ConfigError,
  completeConfig,
  isAnyAddress,
  NO_CLIENT_PORT,
  PROMETHEUS_DEFAULTS,
  type ServerConfig,
} from './config.ts';
import type { ConfigDraft } from './draft.ts';
import { EnsembleLineError, EnsembleLines } from './ensemble-lines.ts';
import { backslashWarnings, withWarnings } from './lone-backslashes.ts';
import { type IdSources, type OwnId, ownIdIn } from './own-id.ts';
import { isSaslSetting, readSaslSettings, type SaslSources } from './sasl-settings.ts';
import {
  apply,
  badSetting,
  propertiesOf,
  type Remark,
  remarksOnSyntax,
  type Setting,
  settingsOfFile,
  settingsOfProperties,
} from './settings.ts';
import { sslFamilyOf } from './ssl-settings.ts';
import { settleTls } from './tls-ports.ts';
import { whyUnread, withOpenness } from './unknown-settings.ts';

/**
 * Reads a configuration from zoo.cfg and Java properties (`QuorumPeerConfig`). It accepts the same values in the same
 * places as Apache ZooKeeper. A line without effect causes a warning.
 */

export interface ZooCfgOptions extends SaslSources {
  /** The file's name in messages. */
  readonly file: string;
  /** Java properties by name (`-Dname=value`), as in `propertiesOfJvmFlags`. zoo.cfg overrides them. */
  readonly properties?: ReadonlyMap<string, string>;
  /** Reads the file `myid` in the data folder. Called only for an ensemble. */
  readonly readMyid?: (dataDir: string) => string;
  /** Reads the file that `dynamicConfigFile` names. Without this function such a file is refused. */
  readonly readDynamicConfig?: (file: string) => string;
}

export interface ParsedZooCfg {
  readonly config: ServerConfig;
  /** One line, with its location, for each setting that has no effect or isn't used as written. */
  readonly warnings: readonly string[];
  /** The location of each key, such as `zoo.cfg:12`. Start-up errors like a port in use refer to it. */
  readonly places: ReadonlyMap<string, string>;
}

/** What only `zkserver` or the machine knows. */
export interface CommandSources {
  /** Makes a path absolute, for messages. */
  readonly resolve?: (path: string) => string;
  /** The lines of the properties that come from a script. */
  readonly propertyPlaces?: ReadonlyMap<string, string>;
  /** Replace the lines of the text, for a server without a zoo.cfg. */
  readonly settings?: readonly Setting[];
  /** Replaces `readMyid`. */
  readonly idSources?: (dataDir: string) => IdSources;
}

/**
 * Reads a zoo.cfg and the Java properties beside it.
 * @throws ConfigError for malformed or missing settings, and for settings that would be dangerous to ignore
 */
export function parseZooCfg(text: string, options: ZooCfgOptions, sources: CommandSources = {}): ParsedZooCfg {
  const { settings = settingsOfFile(text, options.file), resolve = (path) => path } = sources;
  const ofBackslashes = backslashWarnings(settings, resolve);
  try {
    const parsed = parseSettings(text, options, { ...sources, settings });
    return { ...parsed, warnings: [...ofBackslashes, ...parsed.warnings] };
  } catch (error) {
    throw error instanceof ConfigError ? withWarnings(error, ofBackslashes) : error;
  }
}

function parseSettings(
  text: string,
  options: ZooCfgOptions,
  sources: CommandSources & { readonly settings: readonly Setting[] },
): ParsedZooCfg {
  const { file, properties = new Map(), readMyid } = options;
  const {
    propertyPlaces,
    settings: ofFile,
    idSources = (dataDir) => ({ myidFile: `${dataDir}/myid`, myid: readMyid?.(dataDir) ?? '' }),
  } = sources;
  const settings = [...settingsOfProperties(properties, propertyPlaces), ...ofFile];
  const places = new Map(settings.map(({ key, place }) => [key, place]));
  const at = (key: string): Place => ({ key, place: places.get(key) ?? file });

  const { lines, others } = splitOffEnsemble(settings, options);
  const draft: ConfigDraft = {};
  const remarks = others.flatMap((setting) =>
    isSaslSetting(setting) || sslFamilyOf(setting) ? [] : apply(setting, draft, whyUnread),
  );
  if (others.some(isEnsembleProvider)) draft.ensembleNames ??= [];
  if (draft.dataDir === undefined) throw new ConfigError(`${file}: dataDir is not set`);
  const { dataDir, dataLogDir = dataDir } = draft;

  const { reconfigEnabled = false } = draft;
  // After an ensemble has shrunk to one voter, each of its servers would otherwise start as a standalone server.
  const standaloneEnabled = (draft.standaloneEnabled ?? true) && !(reconfigEnabled && isReconfigured(lines));
  const ensemble = inPlace(file, () => lines.complete({ standaloneEnabled }));
  const isAlone = ensemble === undefined;
  if (isAlone && !standaloneEnabled) throw badSetting(at('standaloneEnabled'), 'there are no server lines');
  const own = isAlone ? undefined : idIn(ensemble, idSources(dataDir), { file, reconfigEnabled });
  const serverId = own?.id;
  const self = serverId === undefined ? lines.only : ensemble?.member(serverId);
  if (!isAlone) requireOfMember(draft, serverId, at);
  const authentication = readSaslSettings(others, options, { isAlone, remarks });
  const type = self?.type ?? 'participant';
  if ((draft.peerType ?? type) !== type) {
    remarks.push({ setting: at('peerType'), what: `has no effect: the list of servers says ${type}` });
  }
  settleTls(draft, { settings: others, isAlone, self, at, remarks });
  const clientAddress = clientAddressOf(draft, self);
  if (clientAddress.clientPort === NO_CLIENT_PORT && draft.secureClientPort === undefined) {
    // Apache ZooKeeper would start without serving any client.
    if (isAlone) throw new ConfigError(`${file}: clientPort is not set`);
    // A removed server takes the port from its line in an earlier list.
    if (self !== undefined) remarks.push({ setting: at('clientPort'), what: 'is not set: no client can connect' });
  }
  try {
    const config = completeConfig({
      ...settled(draft, { isAlone }),
      ...authentication,
      authSchemes: new Set([draft, authentication].flatMap(({ authSchemes = [] }) => [...authSchemes])),
      ...clientAddress,
      ...(serverId === undefined ? {} : { ensemble, serverId }),
      dataDir,
      dataLogDir,
      admin: adminOf(draft, { isAlone, at, remarks }),
      initialConfiguration: text,
      systemProperties: propertiesOf(settings),
    });
    const warnings = [...remarks, ...remarksOnSyntax(others, remarks)].flatMap(
      ({ setting: { key, place }, what, ifAlone = what }) => {
        const warning = isAlone ? ifAlone : what;
        return warning === undefined ? [] : `${place}: ${key}: ${warning}`;
      },
    );
    return { config, warnings: [own?.warning ?? [], withOpenness(warnings, config)].flat(), places };
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error;
    throw new ConfigError(`${file}: ${error.message}`, { cause: error });
  }
}

const isEnsembleProvider = ({ key, value }: Setting): boolean =>
  key.startsWith('authProvider.') && value.endsWith('.EnsembleAuthenticationProvider');

/** A key and its location. The location of a missing key is the file name. */
type Place = Pick<Setting, 'key' | 'place'>;

// --- the list of servers --------------------------------------------------------------------------------------------

/** Separates the ensemble lines, from zoo.cfg or its `dynamicConfigFile`, from all other settings. */
function splitOffEnsemble(
  settings: readonly Setting[],
  options: ZooCfgOptions,
): { readonly lines: EnsembleLines; readonly others: readonly Setting[] } {
  const lines = new EnsembleLines();
  const others = settings.filter((setting) => !setting.isInFile || !takeLine(lines, setting));
  const dynamic = others.find(({ key, from }) => key === 'dynamicConfigFile' && from === 'zoo.cfg');
  if (dynamic === undefined) return { lines, others };
  const misplaced = settings.find((setting) => !others.includes(setting));
  if (misplaced !== undefined) {
    throw badSetting(misplaced, `belongs in ${dynamic.value}, the file that dynamicConfigFile names`);
  }
  return { lines: linesOfDynamicConfig(dynamic, options), others };
}

function takeLine(lines: EnsembleLines, { key, value, place }: Setting): boolean {
  return inPlace(place, () => lines.take(key, value));
}

/** A list of servers in a file of its own, whose name may end in its version: `zoo.cfg.dynamic.100000000`. */
function linesOfDynamicConfig(setting: Setting, { readDynamicConfig }: ZooCfgOptions): EnsembleLines {
  const { value: file } = setting;
  if (readDynamicConfig === undefined) throw badSetting(setting, 'reading it needs the option readDynamicConfig');
  const lines = new EnsembleLines();
  for (const line of settingsOfFile(readDynamicConfig(file), file)) {
    if (line.key === 'version') throw badSetting(line, 'belongs in the name of the file, at its end');
    if (!takeLine(lines, line)) throw badSetting(line, 'does not belong in a list of servers');
  }
  lines.take('version', /\.([^.]*)$/.exec(file)?.[1] ?? '');
  return lines;
}

/** This server's id. If the members can change, the list need not name it. */
function idIn(
  ensemble: Ensemble,
  sources: IdSources,
  { file, reconfigEnabled }: { readonly file: string; readonly reconfigEnabled: boolean },
): OwnId {
  const own = ownIdIn(ensemble, sources);
  if (reconfigEnabled || ensemble.member(own.id) !== undefined) return own;
  throw new ConfigError(`${own.place}: ${file} has no server.${own.id}`);
}

/** Turns an `EnsembleLineError` into a `ConfigError` that names the location. */
function inPlace<T>(place: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    if (!(error instanceof EnsembleLineError)) throw error;
    throw new ConfigError(`${place}: ${error.message}`, { cause: error });
  }
}

// --- settings that depend on others ---

interface Surroundings {
  readonly at: (key: string) => Place;
  /** Collects the warnings. */
  readonly remarks: Remark[];
}

function requireOfMember(draft: ConfigDraft, id: ServerId | undefined, at: Surroundings['at']): void {
  for (const key of ['initLimit', 'syncLimit'] as const) {
    if ((draft[key] ?? 1) < 1) throw badSetting(at(key), `${draft[key]} is not above 0`);
  }
  if (draft.extendedTypesEnabled === true && id !== undefined && id > EXTENDED_ID_MAX) {
    throw badSetting(at('extendedTypesEnabled'), `server ${id} can't have them, only servers up to ${EXTENDED_ID_MAX}`);
  }
}

/** Session ids begin with the server's number, and 255 marks TTL znodes (`EphemeralType.MAX_EXTENDED_SERVER_ID`). */
const EXTENDED_ID_MAX = 254;

/** Resolves the client address. `clientPort` and a specific `clientPortAddress` override the `server.N` line. */
function clientAddressOf(
  { clientPort, clientPortAddress = ALL_ADDRESSES, secureClientPort }: ConfigDraft,
  self: Member | undefined,
): { readonly clientPort: number; readonly clientPortAddress: string } {
  const ofLine = self?.clientAddress;
  // A server with only a TLS port announces that port in its line.
  const plainPort = ofLine?.port === secureClientPort ? undefined : ofLine?.port;
  return {
    clientPort: clientPort ?? plainPort ?? NO_CLIENT_PORT,
    clientPortAddress: isAnyAddress(clientPortAddress) ? (ofLine?.host ?? clientPortAddress) : clientPortAddress,
  };
}

/** If the admin settings are invalid, an ensemble member starts without its AdminServer, as in Apache ZooKeeper. */
function adminOf(
  { adminEnabled, adminServer }: ConfigDraft,
  { isAlone, at, remarks }: Surroundings & { readonly isAlone: boolean },
): AdminServerConfig | undefined {
  if (adminEnabled === false) return undefined;
  const admin = { ...ADMIN_SERVER_DEFAULTS, ...adminServer };
  const problem =
    admin.port < 0 || admin.port > 65_535
      ? { setting: at('admin.serverPort'), what: `${admin.port} is not a port` }
      : /^(\/|$)/.test(admin.commandUrl)
        ? undefined
        : { setting: at('admin.commandURL'), what: `"${admin.commandUrl}" does not begin with a slash` };
  if (problem === undefined) return admin;
  if (isAlone) throw badSetting(problem.setting, problem.what);
  remarks.push({ ...problem, what: `${problem.what}: the AdminServer is not started` });
  return undefined;
}

/** Converts the draft to `ServerConfig` fields, and drops the fields that only parsing needs. */
function settled(draft: ConfigDraft, { isAlone }: { readonly isAlone: boolean }): Partial<ServerConfig> {
  const { adminEnabled, adminServer, dynamicConfigFile, peerType, ...others } = draft;
  const { usesPrometheus, prometheusServer, ...ofServer } = others;
  const { frameBytesMaxIfAlone, requestThrottleEnabled, throttle, weights, weightsEnabled, ...config } = ofServer;
  const { initLimit, syncLimit, ...ofServerAlone } = config;
  return {
    ...(isAlone ? ofServerAlone : config),
    ...(isAlone && frameBytesMaxIfAlone !== undefined ? { frameBytesMax: frameBytesMaxIfAlone } : {}),
    ...(requestThrottleEnabled === false ? { requestThrottleMaxRequests: 0 } : {}),
    connectionThrottle: {
      ...CONNECTION_THROTTLE_DEFAULTS,
      ...throttle,
      weights: weightsEnabled === true ? { ...SESSION_WEIGHT_DEFAULTS, ...weights } : undefined,
    },
    prometheus: usesPrometheus === true ? { ...PROMETHEUS_DEFAULTS, ...prometheusServer } : undefined,
  };
}
