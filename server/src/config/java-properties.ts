import type { SnapshotCompression } from '../storage/snapshot-format.ts';
import { OWN_LIMITS, type ServerConfig } from './config.ts';
import { type ConfigDraft, setAdmin, setThrottle } from './draft.ts';
import { DIGEST_ALGORITHMS } from './sasl-config.ts';
import {
  anyText,
  demandFlag,
  hostOf,
  lenientFlag,
  lenientNumber,
  type Reader,
  SettingError,
  strictNumber,
} from './values.ts';

/** The prefix that turns a key of zoo.cfg into the name of a Java property. */
export const PROPERTY_PREFIX = 'zookeeper.';

type KeyOf<Value> = {
  [Key in keyof ServerConfig]-?: ServerConfig[Key] extends Value ? Key : never;
}[keyof ServerConfig];

const flag = (key: KeyOf<boolean>): Reader<ConfigDraft> =>
  lenientFlag((draft, value) => {
    draft[key] = value;
  });

/** Reads a number, and raises it to `least` if it is smaller. */
const number = (key: KeyOf<number>, least: number): Reader<ConfigDraft> =>
  lenientNumber((draft, value) => {
    draft[key] = Math.max(value, least);
  });

/** Reads a size in KiB. 0 or less means no limit. */
const kibOrOff = (key: 'logFileBytesMax' | 'snapshotLogBytes'): Reader<ConfigDraft> =>
  lenientNumber((draft, value) => {
    draft[key] = value > 0 ? value * 1024 : undefined;
  }, Number.MAX_SAFE_INTEGER / 1024);

const OF_ZOOKEEPER: readonly [string, Reader<ConfigDraft>][] = [
  ['4lw.commands.whitelist', anyText((draft, value) => (draft.fourLetterWords = words(value)))],
  ['clientTcpKeepAlive', flag('clientTcpKeepAlive')],
  ['client.portUnification', lenientFlag((draft, value) => (draft.clientPortUnification = value))],
  ['client.certReload', lenientFlag((draft, value) => (draft.reloadsClientStores = value))],
  [
    'netty.server.outstandingHandshake.limit',
    lenientNumber((draft, value) => (draft.tlsHandshakesMax = Math.max(value, 0))),
  ],
  ['X509AuthenticationProvider.superUser', anyText((draft, value) => (draft.x509SuperUser = value))],
  ['datadir.autocreate', flag('createsFolders')],
  ['db.autocreate', flag('createsDatabase')],
  ['audit.enable', flag('auditEnabled')],
  ['admin.enableServer', adminEnabled],
  ['admin.forceHttps', demandFlag((draft, value) => (draft.adminForcesHttps = value))],
  ['admin.needClientAuth', demandFlag((draft, value) => (draft.adminNeedsClientAuth = value))],
  ['admin.portUnification', lenientFlag((draft, value) => setAdmin(draft, { portUnification: value }))],
  [
    'admin.serverAddress',
    anyText((draft, value) => setAdmin(draft, { host: hostOf(value), keepsDetailsLocal: false })),
  ],
  ['admin.serverPort', lenientNumber((draft, value) => setAdmin(draft, { port: value }))],
  ['admin.commandURL', anyText((draft, value) => setAdmin(draft, { commandUrl: value.replace(/\/+$/, '') }))],
  ['admin.idleTimeout', lenientNumber((draft, value) => setAdmin(draft, { idleTimeoutMs: Math.max(value, 0) }))],
  ['admin.snapshot.enabled', lenientFlag((draft, value) => setAdmin(draft, { snapshotEnabled: value }))],
  ['admin.restore.enabled', lenientFlag((draft, value) => setAdmin(draft, { restoreEnabled: value }))],
  [
    'admin.rateLimiterIntervalInMS',
    lenientNumber((draft, value) => setAdmin(draft, { rateLimitIntervalMs: Math.max(value, 0) })),
  ],
  ['preAllocSize', lenientNumber((draft, value) => (draft.preallocateBytes = Math.max(value, 0) * 1024))],
  ['txnLogSizeLimitInKb', kibOrOff('logFileBytesMax')],
  // Only `no` turns it off.
  ['forceSync', anyText((draft, value) => (draft.forceSync = value !== 'no'))],
  ['fsync.warningthresholdms', number('syncWarningMs', 0)],
  ['snapCount', number('snapCount', 2)],
  ['commitLogCount', number('commitLogCount', 1)],
  ['snapshotSizeFactor', snapshotSizeFactor],
  ['snapSizeLimitInKb', kibOrOff('snapshotLogBytes')],
  ['snapshot.compression.method', compression],
  ['snapshot.trust.empty', flag('trustEmptySnapshot')],
  ['digest.enabled', flag('digestEnabled')],
  ['serializeLastProcessedZxid.enabled', flag('serializeLastZxid')],
  ['nio.sessionlessCnxnTimeout', number('sessionlessTimeoutMs', 1)],
  ['maxCnxns', number('maxCnxns', 0)],
  ['globalOutstandingLimit', number('globalOutstandingLimit', 1)],
  ['request_throttle_max_requests', number('requestThrottleMaxRequests', 0)],
  ['request_throttle_drop_stale', flag('requestThrottleDropStale')],
  ['request_throttle', lenientFlag((draft, value) => (draft.requestThrottleEnabled = value))],
  ['request_stale_connection_check', flag('staleConnectionCheck')],
  ['request_stale_latency_check', flag('staleLatencyCheck')],
  ['connection_throttle_tokens', throttle('tokens', 0)],
  ['connection_throttle_fill_time', throttle('fillTimeMs', 1)],
  ['connection_throttle_fill_count', throttle('fillCount', 1)],
  ['connection_throttle_freeze_time', throttle('freezeTimeMs', -1)],
  ['connection_throttle_drop_increase', share('dropIncrease')],
  ['connection_throttle_drop_decrease', share('dropDecrease')],
  ['connection_throttle_decrease_ratio', share('decreaseRatio')],
  ['connection_throttle_weight_enabled', lenientFlag((draft, value) => (draft.weightsEnabled = value))],
  ['connection_throttle_global_session_weight', weight('created')],
  ['connection_throttle_renew_session_weight', weight('renewed')],
  ['connection_throttle_local_session_weight', weight('local')],
  ['throttled_op_wait_time', number('throttledOpWaitMs', 0)],
  // 0 or less means no threshold.
  ['largeRequestThreshold', lenientNumber((draft, value) => (draft.largeRequestThreshold = value > 0 ? value : -1))],
  ['largeRequestMaxBytes', largeRequestMaxBytes],
  ['extendedTypesEnabled', flag('extendedTypesEnabled')],
  ['enforceQuota', flag('enforceQuota')],
  // Only `yes` turns it on.
  ['skipACL', anyText((draft, value) => (draft.skipAcl = value === 'yes'))],
  ['DigestAuthenticationProvider.superDigest', superDigest],
  ['DigestAuthenticationProvider.enabled', lenientFlag((draft, value) => (draft.digestAuthEnabled = value))],
  ['DigestAuthenticationProvider.digestAlg', digestAlgorithm],
  ['ensembleAuthName', anyText((draft, value) => (draft.ensembleNames = [...words(value)]))],
  ['electionPortBindRetry', electionPortBindRetry],
  ['cnxTimeout', cnxTimeout],
  ['multiAddress.enabled', flag('multiAddressEnabled')],
  ['multiAddress.reachabilityCheckEnabled', lenientFlag((draft, value) => (draft.reachabilityCheckEnabled = value))],
  [
    'multiAddress.reachabilityCheckTimeoutMs',
    lenientNumber((draft, value) => (draft.reachabilityCheckTimeoutMs = Math.max(value, 1))),
  ],
  ['leaderServes', leaderServes],
  [
    'offersBytesMax',
    strictNumber((draft, value) => (draft.offersBytesMax = value), { min: 0, max: Number.MAX_SAFE_INTEGER }),
  ],
  ...OWN_LIMITS.map((key): [string, Reader<ConfigDraft>] => [
    key,
    strictNumber((draft, value) => (draft[key] = value), { min: 1, max: Number.MAX_SAFE_INTEGER }),
  ]),
];

const OF_CONTAINERS: readonly [string, Reader<ConfigDraft>][] = [
  ['znode.container.checkIntervalMs', number('containerCheckIntervalMs', 1)],
  ['znode.container.maxPerMinute', number('containersPerMinuteMax', 1)],
  ['znode.container.maxNeverUsedIntervalMs', number('containerNeverUsedMsMax', 0)],
];

/**
 * The supported Java properties (`-Dname=value`), by their full names. A key of zoo.cfg that is not in `ZOO_CFG_KEYS`
 * sets the property `zookeeper.KEY`. The file therefore can't set properties without that prefix.
 */
export const JAVA_PROPERTIES: ReadonlyMap<string, Reader<ConfigDraft>> = new Map<string, Reader<ConfigDraft>>([
  ['jute.maxbuffer', frameBytesMax],
  ['readonlymode.enabled', lenientFlag((draft, value) => (draft.readOnlyModeEnabled = value))],
  ['fsync.warningthresholdms', number('syncWarningMs', 0)],
  ...OF_CONTAINERS,
  // Unlike Apache ZooKeeper, this server also reads the container settings from zoo.cfg.
  ...[...OF_ZOOKEEPER, ...OF_CONTAINERS].map(([key, read]): [string, Reader<ConfigDraft>] => [
    PROPERTY_PREFIX + key,
    read,
  ]),
]);

function frameBytesMax(text: string, draft: ConfigDraft): string | undefined {
  return lenientNumber<ConfigDraft>((_, value) => {
    if (value > 0) draft.frameBytesMax = value;
  })(text, draft);
}

/** Only `false` turns the AdminServer off. This server ignores case, because `False` has the same intent. */
function adminEnabled(text: string, draft: ConfigDraft): string | undefined {
  const value = text.toLowerCase();
  draft.adminEnabled = value !== 'false';
  return value === 'true' || value === 'false' ? undefined : `"${text}" counts as true: only false turns it off`;
}

function leaderServes(text: string, draft: ConfigDraft): string | undefined {
  draft.leaderServes = text !== 'no';
  return /^(no|yes|true)$/.test(text) ? undefined : `"${text}" counts as yes: only no turns it off`;
}

function throttle(key: 'tokens' | 'fillTimeMs' | 'fillCount' | 'freezeTimeMs', least: number): Reader<ConfigDraft> {
  return lenientNumber((draft, value) => setThrottle(draft, { [key]: Math.max(value, least) }));
}

function weight(session: 'created' | 'renewed' | 'local'): Reader<ConfigDraft> {
  return lenientNumber((draft, value) => {
    draft.weights = { ...draft.weights, [session]: Math.max(value, 1) };
  });
}

/** From 0 to 1. */
function share(key: 'dropIncrease' | 'dropDecrease' | 'decreaseRatio'): Reader<ConfigDraft> {
  return (text, draft) => {
    const value = Number(text);
    if (text === '' || !(value >= 0 && value <= 1)) {
      throw new SettingError(`"${text}" is not a number from 0 to 1`);
    }
    setThrottle(draft, { [key]: value });
    return undefined;
  };
}

function snapshotSizeFactor(text: string, draft: ConfigDraft): string | undefined {
  const value = Number(text);
  if (text === '' || !Number.isFinite(value)) return `"${text}" is not a number: the default counts`;
  draft.snapshotSizeFactor = value;
  return undefined;
}

function compression(text: string, draft: ConfigDraft): string | undefined {
  const method = METHODS.get(text.toLowerCase());
  draft.snapshotCompression = method ?? 'none';
  return method === undefined ? `"${text}" is neither gz nor snappy: snapshots are not compressed` : undefined;
}

const METHODS: ReadonlyMap<string, SnapshotCompression> = new Map([
  ['', 'none'],
  ['gz', 'gz'],
  ['snappy', 'snappy'],
]);

function largeRequestMaxBytes(text: string, draft: ConfigDraft): string | undefined {
  return lenientNumber<ConfigDraft>((_, value) => {
    if (value > 0) draft.largeRequestBytesMax = value;
  })(text, draft);
}

function superDigest(text: string, draft: ConfigDraft): undefined {
  draft.superDigest = text === '' ? undefined : text;
}

/** Converts Java's names, such as `SHA`, `SHA-256` and `SHA-512/256`. */
function digestAlgorithm(text: string, draft: ConfigDraft): undefined {
  const name = text.toLowerCase().replace(/^sha$/, 'sha1').replace(/^sha-/, 'sha').replace('/', '-');
  if (!DIGEST_ALGORITHMS.includes(name)) throw new SettingError(`"${text}" is none of ${DIGEST_ALGORITHMS.join(', ')}`);
  draft.digestAuthAlgorithm = name;
}

function cnxTimeout(text: string, draft: ConfigDraft): string | undefined {
  return lenientNumber<ConfigDraft>((_, value) => {
    if (value > 0) draft.cnxTimeoutMs = value;
  })(text, draft);
}

/** 0 means no limit. A negative value is ignored. */
function electionPortBindRetry(text: string, draft: ConfigDraft): string | undefined {
  return lenientNumber<ConfigDraft>((_, value) => {
    if (value >= 0) draft.electionPortBindRetry = value;
  })(text, draft);
}

const words = (text: string): ReadonlySet<string> =>
  new Set(
    text
      .split(',')
      .map((word) => word.trim())
      .filter((word) => word !== ''),
  );
