import { FRAME_BYTES_MAX_DEFAULT, toServerId } from 'zookeeper-protocol-ts';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import type { Ensemble } from '../ensemble.ts';
import type { Address, Millis } from '../ports.ts';
import { CONNECTION_THROTTLE_DEFAULTS, type ConnectionThrottleLimits } from '../session/connection-throttle.ts';
import type { SnapshotCompression } from '../storage/snapshot-format.ts';
import { PREALLOCATE_BYTES_DEFAULT } from '../storage/txn-log.ts';
import { bufferSizesFor } from './buffer-sizes.ts';
import { type AuthenticationConfig, problemsOfAuthentication } from './sasl-config.ts';
import {
  problemOfTlsConfig,
  problemOfTlsOptions,
  type ServerTlsOptions,
  type TlsConfig,
  type TlsStore,
  withTlsDefaults,
} from './tls-options.ts';

/**
 * The settings of a server, with their defaults and limits. Names and defaults follow Apache ZooKeeper. `zoo-cfg.ts`
 * reads them from a file.
 */

/** A complete, validated configuration. `completeConfig` and `parseZooCfg` create it. */
export interface ServerConfig extends AuthenticationConfig, TlsConfig {
  /** The top byte of session ids. 1 for a standalone server, as in Apache ZooKeeper. */
  readonly serverId: number;
  /** The members of the ensemble; undefined for a standalone server. */
  readonly ensemble: Ensemble | undefined;
  /** Ticks until a new leader must be established (`initLimit`). Default: 10. */
  readonly initLimit: number;
  /** Ticks of silence after which a leader or learner drops its peer (`syncLimit`). Default: 5. */
  readonly syncLimit: number;
  /** Whether the quorum and election ports listen on all addresses, not only the listed ones. Default: false. */
  readonly quorumListenOnAllIPs: boolean;
  /** Attempts to bind the election port, one per second (`electionPortBindRetry`); 0 for no limit. Default: 3. */
  readonly electionPortBindRetry: number;
  /** How long connecting to another server may take (`cnxTimeout`). Default: 5000. */
  readonly cnxTimeoutMs: Millis;
  /** Whether the election greeting lists all addresses of this server. Peers need 3.6 or later. Default: false. */
  readonly multiAddressEnabled: boolean;
  /**
   * Whether a silent election connection is replaced, if one of its ends has several addresses
   * (`multiAddress.reachabilityCheckEnabled`). Default: true.
   */
  readonly reachabilityCheckEnabled?: boolean | undefined;
  /** How long a vote on such a connection may stay unanswered (`multiAddress.reachabilityCheckTimeoutMs`). Default: 1000. */
  readonly reachabilityCheckTimeoutMs?: Millis | undefined;
  /** The port on which followers serve observers, and which observers dial. Default: 0, for none. */
  readonly observerMasterPort?: number | undefined;
  /** Whether this server accepts clients while it leads an ensemble. Default: true. */
  readonly leaderServes?: boolean | undefined;
  /** The folder of snapshots; the files are in `version-2` below it. */
  readonly dataDir: string;
  /** The folder of the transaction log. Default: `dataDir`. */
  readonly dataLogDir: string;
  /** 0 takes a free port; -1: there is none, and no client can connect. */
  readonly clientPort: number;
  /** A host name or an address. Default: all addresses, but see `ZooKeeperServerOptions`. */
  readonly clientPortAddress: string;
  /**
   * Connections that the system keeps until they are accepted (`clientPortListenBacklog`); -1 leaves it to the system.
   */
  readonly listenBacklog: number;
  /** Whether client connections use TCP keepalive (`clientTcpKeepAlive`). Default: false. */
  readonly clientTcpKeepAlive: boolean;
  /** The unit of time: sessions expire in steps of it. Default: 3000. */
  readonly tickTimeMs: Millis;
  /** The shortest session timeout that a client can have. Default: 2 ticks. */
  readonly minSessionTimeoutMs: Millis;
  /** The longest session timeout that a client can have. Default: 20 ticks. */
  readonly maxSessionTimeoutMs: Millis;
  /** Connections from one address at a time; 0 for any number. Default: 60. */
  readonly maxClientCnxns: number;
  /** Connections from all addresses together; 0 for any number. Default: 0. */
  readonly maxCnxns: number;
  /** How long a connection may stay without a session (`nio.sessionlessCnxnTimeout`). Default: 10 000. */
  readonly sessionlessTimeoutMs: Millis;
  /** The largest request accepted (`jute.maxbuffer`), in bytes. Default: 1 048 575. */
  readonly frameBytesMax: number;
  /** Above this many outstanding requests, the server stops reading connections that await a reply. Default: 1000. */
  readonly globalOutstandingLimit: number;
  /**
   * At this many outstanding requests, new ones wait in the request throttle (`request_throttle_max_requests`); 0 is
   * off, and so is `request_throttle=false`. Default: 0.
   */
  readonly requestThrottleMaxRequests: number;
  /** Whether the throttle drops a stale request and its connection (`request_throttle_drop_stale`). Default: true. */
  readonly requestThrottleDropStale: boolean;
  /** A throttled request is stale if its connection has closed (`request_stale_connection_check`). Default: true. */
  readonly staleConnectionCheck: boolean;
  /**
   * A throttled request is stale if it is older than its session's timeout (`request_stale_latency_check`). Default:
   * false.
   */
  readonly staleLatencyCheck: boolean;
  /** Rate limit for connect requests (`connection_throttle_*`). Default: no limit. */
  readonly connectionThrottle: ConnectionThrottleLimits;
  /**
   * A request that waited longer in front of the pipeline is refused with THROTTLEDOP (`throttled_op_wait_time`); 0 is
   * off. Default: 0.
   */
  readonly throttledOpWaitMs: Millis;
  /** A request above this size in bytes counts as large; -1 turns the check off. Default: -1. */
  readonly largeRequestThreshold: number;
  /**
   * Byte limit for all outstanding large requests (`largeRequestMaxBytes`). The server closes a connection that exceeds
   * it. Default: 100 MiB.
   */
  readonly largeRequestBytesMax: number;
  /** Limit for open sessions. The server refuses further ones. Not a ZooKeeper setting. Default: 1 000 000. */
  readonly sessionsMax: number;
  /**
   * The memory that the server should stay below, in bytes. It shrinks caches, and the defaults of the five limits
   * below. Near it, writes that grow the tree are refused. Not a ZooKeeper setting. Default: no limit.
   */
  readonly memoryBytesMax?: number | undefined;
  /**
   * Memory limit for the watches of all connections, in bytes. Not a ZooKeeper setting. Default: 1 GiB, about 3 million
   * watches.
   */
  readonly watchBytesMax: number;
  /**
   * Memory limit for the watches of one connection, in bytes. Not a ZooKeeper setting. Default: 384 MiB, just over a
   * million watches.
   */
  readonly connectionWatchBytesMax: number;
  /**
   * Byte limit for the incomplete requests of all connections. The server closes a connection that exceeds it. Not a
   * ZooKeeper setting. Default: 256 MiB.
   */
  readonly inboundBytesMax: number;
  /**
   * Byte limit for what a leader keeps to offer each job to one worker. With 0, this server neither makes offers nor passes
   * them on. Not a ZooKeeper setting. Default: 64 MiB.
   */
  readonly offersBytesMax?: number | undefined;
  /**
   * Byte limit for the unread output of all connections. Above it, the server disconnects the slowest client. Not a
   * ZooKeeper setting. Default: 256 MiB.
   */
  readonly outboundBytesMax: number;
  /**
   * Byte limit for unanswered requests, and for writes that wait for the disk or a quorum. Above it, the server
   * throttles clients as for `globalOutstandingLimit`. Not a ZooKeeper setting. Default: 64 MiB.
   */
  readonly logQueuedBytesMax: number;
  /** The four-letter words that are answered (`4lw.commands.whitelist`); `*` stands for all. Default: srvr. */
  readonly fourLetterWords: ReadonlySet<string>;
  /** A log file grows in steps of this many bytes (`preAllocSize`, in KiB); 0 turns it off. Default: 64 MiB. */
  readonly preallocateBytes: number;
  /** The log rolls when its file exceeds this size (`txnLogSizeLimitInKb`). Default: undefined, no limit. */
  readonly logFileBytesMax: number | undefined;
  /** Whether the log is synced (`forceSync`). If not, a power loss can lose acknowledged writes. Default: true. */
  readonly forceSync: boolean;
  /** The server warns about a log sync that takes longer (`fsync.warningthresholdms`). Default: 1000. */
  readonly syncWarningMs: Millis;
  /** The maximum number of transactions between snapshots (`snapCount`). Default: 100 000. */
  readonly snapCount: number;
  /** The maximum bytes of log between snapshots (`snapSizeLimitInKb`); undefined for no limit. Default: 4 GiB. */
  readonly snapshotLogBytes: number | undefined;
  /** The number of recent transactions kept in memory for learners (`commitLogCount`). Default: 500. */
  readonly commitLogCount: number;
  /**
   * Applies to a learner that lacks more transactions than memory holds (`snapshotSizeFactor`). The leader sends it the
   * log if the missing part is at most this fraction of the newest snapshot's size. 0 means any size, and a negative
   * value means never. Default: 0.33.
   */
  readonly snapshotSizeFactor: number;
  /** How snapshots are compressed (`snapshot.compression.method`: `gz` or `snappy`). Default: not at all. */
  readonly snapshotCompression: SnapshotCompression;
  /** How many snapshots a purge keeps (`autopurge.snapRetainCount`), if the volume has room. At least 3. Default: 3. */
  readonly snapshotRetainCount: number;
  /**
   * How often old snapshots and logs are purged (`autopurge.purgeInterval`, in hours); 0: never. On a volume that
   * fills, snapshots and purges come sooner. Default: undefined, which purges every hour, but keeps the files that the
   * first start has found until a write needs their room.
   */
  readonly purgeIntervalMs: Millis | undefined;
  /** Assume that logs without a snapshot are the whole history (`snapshot.trust.empty`). Default: false. */
  readonly trustEmptySnapshot: boolean;
  /** Write the digest of the tree into snapshots, and compare it at the start (`digest.enabled`). Default: true. */
  readonly digestEnabled: boolean;
  /** Write the last zxid into snapshots, as 3.9 does (`serializeLastProcessedZxid.enabled`). Default: true. */
  readonly serializeLastZxid: boolean;
  /** How often containers and TTL znodes are checked (`znode.container.checkIntervalMs`). Default: 60 000. */
  readonly containerCheckIntervalMs: Millis;
  /**
   * The maximum number of such znodes deleted per minute (`znode.container.maxPerMinute`). Default: Infinity. The server
   * then also checks early when many new ones have come, unless the interval is longer than its default.
   */
  readonly containersPerMinuteMax: number;
  /**
   * A container that never had a child, and has no data, is deleted this long after its last change
   * (`znode.container.maxNeverUsedIntervalMs`); 0 for never. Default: 300 000.
   */
  readonly containerNeverUsedMsMax: Millis;
  /** Whether znodes may have a time to live. Default: false. */
  readonly extendedTypesEnabled: boolean;
  /** Whether the server rejects writes that exceed a hard quota. Default: false. */
  readonly enforceQuota: boolean;
  /** Whether the members of an ensemble can change while it runs. Default: false. */
  readonly reconfigEnabled: boolean;
  /** Whether a list of one server means a standalone server. A reconfig must then leave two voters. Default: true. */
  readonly standaloneEnabled: boolean;
  /** The zoo.cfg that a reconfiguration rewrites. Default: none, and new member lists go into the data folder. */
  readonly configFile: string | undefined;
  /** Whether the server skips all ACL checks (`skipACL=yes`). Default: false. */
  readonly skipAcl: boolean;
  /**
   * Whether passwords of new sessions come from a random secret. Apache's servers reject those. Not a ZooKeeper
   * setting. Default: true.
   */
  readonly sessionSecretEnabled: boolean;
  /** Whether a member without a quorum serves reads (`readonlymode.enabled`). Default: false. */
  readonly readOnlyModeEnabled: boolean;
  /** Whether a member keeps new sessions to itself, without a transaction. Default: false. */
  readonly localSessionsEnabled: boolean;
  /** Whether an ephemeral znode makes a local session global. Otherwise it is refused. Default: false. */
  readonly localSessionsUpgradingEnabled: boolean;
  /**
   * The digest identity that passes all ACL checks: `super:` and the base64 of a SHA-1
   * (`DigestAuthenticationProvider.superDigest`). Default: none.
   */
  readonly superDigest: string | undefined;
  /** Whether missing folders are made (`datadir.autocreate`). Default: true. */
  readonly createsFolders: boolean;
  /** Whether the server may serve or vote with an empty folder that nobody initialized (`db.autocreate`). Default: true. */
  readonly createsDatabase: boolean;
  /** Whether the run log records each write and its author (`audit.enable`). Default: false. */
  readonly auditEnabled: boolean;
  /**
   * For tests that replace a server with an empty one: a session that has seen a later zxid counts as expired. Default:
   * false, which only disconnects the client, because another server may be more up to date.
   */
  readonly endsSessionsAhead: boolean;
  /** The AdminServer (`admin.*`). Default: none, but a zoo.cfg enables it on port 8080, as in Apache ZooKeeper. */
  readonly admin: AdminServerConfig | undefined;
  /** The Prometheus endpoint (`metricsProvider.*`). Default: none. */
  readonly prometheus: PrometheusConfig | undefined;
  /** The text of zoo.cfg, for admin commands; empty if there is no file. */
  readonly initialConfiguration: string;
  /** The Java properties from zoo.cfg and from JVM flags, by their full names. */
  readonly systemProperties: ReadonlyMap<string, string>;
}

/** Where the AdminServer listens, and how long it keeps a silent connection. */
export interface AdminServerConfig {
  readonly host: string;
  /** 0 takes a free port. */
  readonly port: number;
  /** The path that its commands are under (`admin.commandURL`). In a zoo.cfg, the default is `/commands`. */
  readonly commandUrl: string;
  /** How long a connection may stay silent (`admin.idleTimeout`). In a zoo.cfg, the default is 30 000. */
  readonly idleTimeoutMs: Millis;
  /** Whether a standalone server starts without its AdminServer if the port is taken. Default: false. */
  readonly isOptional?: boolean;
  /**
   * Whether other machines, proxies and foreign web pages get only probes and counts. On a loopback `host`, such pages never
   * get more. Default: false; in a zoo.cfg, true without `admin.serverAddress`.
   */
  readonly keepsDetailsLocal?: boolean;
  /** Makes the port HTTPS (`admin.forceHttps`). Default: plain HTTP. */
  readonly tls?: ServerTlsOptions | undefined;
  /** Decides which certificates are x509 identities (`ssl.trustStore.*`). Default: that of the option `tls`. */
  readonly clientTrustStore?: TlsStore | undefined;
  /** Whether the HTTPS port accepts plain HTTP too (`admin.portUnification`). Default: false. */
  readonly portUnification?: boolean;
  /** Whether the command `snapshot` works (`admin.snapshot.enabled`). Default: false. */
  readonly snapshotEnabled?: boolean;
  /** Whether the command `restore` works (`admin.restore.enabled`). Default: false. */
  readonly restoreEnabled?: boolean;
  /** The least time between two snapshots, or two restores (`admin.rateLimiterIntervalInMS`). Default: 300 ms and 300 s. */
  readonly rateLimitIntervalMs?: Millis;
}

/** Apache ZooKeeper's defaults. */
export const ADMIN_SERVER_DEFAULTS: AdminServerConfig = {
  host: '0.0.0.0',
  keepsDetailsLocal: true,
  port: 8080,
  commandUrl: '/commands',
  idleTimeoutMs: 30_000,
};

/** The address of the metrics endpoint, and whether it includes process metrics (`exportJvmInfo`). */
export interface PrometheusConfig {
  readonly host: string;
  /** 0 takes a free port. */
  readonly port: number;
  /** Whether the metrics include those of the process (`metricsProvider.exportJvmInfo`). In a zoo.cfg, the default is true. */
  readonly withProcess: boolean;
  /** Makes `securePort` HTTPS, or without it `port`. Default: plain HTTP. */
  readonly tls?: ServerTlsOptions | undefined;
  /** A second port, for HTTPS (`metricsProvider.httpsPort`). */
  readonly securePort?: number | undefined;
}

/** Apache ZooKeeper's defaults, in 3.8. */
export const PROMETHEUS_DEFAULTS: PrometheusConfig = { host: '0.0.0.0', port: 7000, withProcess: true };

/** Limits that Apache ZooKeeper doesn't have, under their names in zoo.cfg. */
export const OWN_LIMITS = [
  'sessionsMax',
  'memoryBytesMax',
  'watchBytesMax',
  'connectionWatchBytesMax',
  'inboundBytesMax',
  'outboundBytesMax',
  'logQueuedBytesMax',
] as const satisfies readonly (keyof ServerConfig)[];

/** `dataDir` and `clientPort` are required. All other settings have defaults. */
export type ServerConfigOptions = Pick<ServerConfig, 'dataDir' | 'clientPort'> & Partial<ServerConfig>;

/** The client port of a server that has none. */
export const NO_CLIENT_PORT = -1;

/** All addresses of the machine, IPv6 and IPv4. */
export const ALL_ADDRESSES = '::';

/** The default of `containerCheckIntervalMs`. */
export const CONTAINER_CHECK_INTERVAL_MS = 60_000;

/** Both wildcards mean all addresses of both families, as in Java. */
export const isAnyAddress = (host: string): boolean => host === ALL_ADDRESSES || host === '0.0.0.0';

/** Where a command on the server's machine asks its AdminServer. Undefined unless that has plain HTTP on a fixed port. */
export function localAdminAddress({ admin }: ServerConfig): Address | undefined {
  if (admin === undefined || admin.port === 0 || (admin.tls !== undefined && !admin.portUnification)) return undefined;
  return { host: isAnyAddress(admin.host) ? 'localhost' : admin.host, port: admin.port };
}

/** A setting is malformed, out of range, missing, or unsafe to ignore. The message names file, line and key. */
export class ConfigError extends Error {
  override readonly name = 'ConfigError';
  readonly code = 'CONFIG';
}

shareClasses({ ConfigError });

/**
 * Fills in the defaults and checks the limits.
 * @throws ConfigError
 */
export function completeConfig(options: ServerConfigOptions): ServerConfig {
  const tickTimeMs = options.tickTimeMs ?? 3000;
  const { memoryBytesMax, frameBytesMax = FRAME_BYTES_MAX_DEFAULT } = options;
  const sizes = bufferSizesFor({ memoryBytesMax, frameBytesMax });
  const config: ServerConfig = {
    serverId: options.serverId ?? 1,
    ensemble: options.ensemble,
    initLimit: options.initLimit ?? 10,
    syncLimit: options.syncLimit ?? 5,
    quorumListenOnAllIPs: options.quorumListenOnAllIPs ?? false,
    electionPortBindRetry: options.electionPortBindRetry ?? 3,
    cnxTimeoutMs: options.cnxTimeoutMs ?? 5000,
    multiAddressEnabled: options.multiAddressEnabled ?? false,
    reachabilityCheckEnabled: options.reachabilityCheckEnabled ?? true,
    reachabilityCheckTimeoutMs: options.reachabilityCheckTimeoutMs,
    observerMasterPort: options.observerMasterPort,
    leaderServes: options.leaderServes ?? true,
    dataDir: options.dataDir,
    dataLogDir: options.dataLogDir ?? options.dataDir,
    clientPort: options.clientPort,
    clientPortAddress: options.clientPortAddress ?? ALL_ADDRESSES,
    ...withTlsDefaults(options),
    listenBacklog: options.listenBacklog ?? -1,
    clientTcpKeepAlive: options.clientTcpKeepAlive ?? false,
    tickTimeMs,
    minSessionTimeoutMs: options.minSessionTimeoutMs ?? tickTimeMs * 2,
    maxSessionTimeoutMs: options.maxSessionTimeoutMs ?? tickTimeMs * 20,
    maxClientCnxns: options.maxClientCnxns ?? 60,
    maxCnxns: options.maxCnxns ?? 0,
    sessionlessTimeoutMs: options.sessionlessTimeoutMs ?? 10_000,
    frameBytesMax,
    globalOutstandingLimit: options.globalOutstandingLimit ?? 1000,
    requestThrottleMaxRequests: options.requestThrottleMaxRequests ?? 0,
    requestThrottleDropStale: options.requestThrottleDropStale ?? true,
    staleConnectionCheck: options.staleConnectionCheck ?? true,
    staleLatencyCheck: options.staleLatencyCheck ?? false,
    connectionThrottle: options.connectionThrottle ?? CONNECTION_THROTTLE_DEFAULTS,
    throttledOpWaitMs: options.throttledOpWaitMs ?? 0,
    largeRequestThreshold: options.largeRequestThreshold ?? -1,
    largeRequestBytesMax: options.largeRequestBytesMax ?? 100 * MIB,
    sessionsMax: options.sessionsMax ?? 1_000_000,
    memoryBytesMax,
    watchBytesMax: options.watchBytesMax ?? sizes.watchBytesMax,
    connectionWatchBytesMax: options.connectionWatchBytesMax ?? sizes.connectionWatchBytesMax,
    offersBytesMax: options.offersBytesMax,
    inboundBytesMax: options.inboundBytesMax ?? sizes.inboundBytesMax,
    outboundBytesMax: options.outboundBytesMax ?? sizes.outboundBytesMax,
    logQueuedBytesMax: options.logQueuedBytesMax ?? sizes.logQueuedBytesMax,
    fourLetterWords: new Set(options.fourLetterWords ?? ['srvr']),
    preallocateBytes: options.preallocateBytes ?? PREALLOCATE_BYTES_DEFAULT,
    logFileBytesMax: options.logFileBytesMax,
    forceSync: options.forceSync ?? true,
    syncWarningMs: options.syncWarningMs ?? 1000,
    snapCount: options.snapCount ?? 100_000,
    commitLogCount: options.commitLogCount ?? 500,
    snapshotSizeFactor: options.snapshotSizeFactor ?? 0.33,
    snapshotLogBytes: 'snapshotLogBytes' in options ? options.snapshotLogBytes : 4096 * MIB,
    snapshotCompression: options.snapshotCompression ?? 'none',
    snapshotRetainCount: options.snapshotRetainCount ?? 3,
    purgeIntervalMs: options.purgeIntervalMs,
    trustEmptySnapshot: options.trustEmptySnapshot ?? false,
    digestEnabled: options.digestEnabled ?? true,
    serializeLastZxid: options.serializeLastZxid ?? true,
    containerCheckIntervalMs: options.containerCheckIntervalMs ?? CONTAINER_CHECK_INTERVAL_MS,
    containersPerMinuteMax: options.containersPerMinuteMax ?? Number.POSITIVE_INFINITY,
    containerNeverUsedMsMax: options.containerNeverUsedMsMax ?? 300_000,
    extendedTypesEnabled: options.extendedTypesEnabled ?? false,
    enforceQuota: options.enforceQuota ?? false,
    reconfigEnabled: options.reconfigEnabled ?? false,
    standaloneEnabled: options.standaloneEnabled ?? true,
    configFile: options.configFile,
    sessionSecretEnabled: options.sessionSecretEnabled ?? true,
    readOnlyModeEnabled: options.readOnlyModeEnabled ?? false,
    localSessionsEnabled: options.localSessionsEnabled ?? false,
    localSessionsUpgradingEnabled: options.localSessionsUpgradingEnabled ?? false,
    skipAcl: options.skipAcl ?? false,
    superDigest: options.superDigest,
    sasl: options.sasl,
    quorumSasl: options.quorumSasl,
    requiredAuthSchemes: options.requiredAuthSchemes ?? [],
    authSchemes: new Set([
      ...(options.authSchemes ?? []),
      ...(options.sasl === undefined ? [] : ['sasl']),
      ...(options.tls === undefined ? [] : ['x509']),
    ]),
    anySaslUserId: options.anySaslUserId,
    digestAuthEnabled: options.digestAuthEnabled ?? true,
    digestAuthAlgorithm: options.digestAuthAlgorithm ?? 'sha1',
    ensembleNames: options.ensembleNames,
    createsFolders: options.createsFolders ?? true,
    createsDatabase: options.createsDatabase ?? true,
    auditEnabled: options.auditEnabled ?? false,
    endsSessionsAhead: options.endsSessionsAhead ?? false,
    admin: options.admin,
    prometheus: options.prometheus,
    initialConfiguration: options.initialConfiguration ?? '',
    systemProperties: options.systemProperties ?? new Map(),
  };
  requireWithin('clientPort', config.clientPort, NO_CLIENT_PORT, 65_535);
  requireWithin('observerMasterPort', config.observerMasterPort ?? 0, 0, 65_535);
  requireWithin('reachabilityCheckTimeoutMs', config.reachabilityCheckTimeoutMs ?? 1, 1, INT_MAX);
  requireSoundTls(config);
  requireWithin('listenBacklog', config.listenBacklog, -1, INT_MAX);
  if (config.admin !== undefined) requireWithin('admin.serverPort', config.admin.port, 0, 65_535);
  requireWithin('admin.rateLimitIntervalMs', config.admin?.rateLimitIntervalMs ?? 0, 0, INT_MAX);
  if (config.prometheus !== undefined) requireWithin('metricsProvider.httpPort', config.prometheus.port, 0, 65_535);
  requireWithin('serverId', config.serverId, Number.MIN_SAFE_INTEGER, Number.MAX_SAFE_INTEGER);
  for (const key of ['tickTimeMs', 'sessionlessTimeoutMs', 'containerCheckIntervalMs', 'frameBytesMax'] as const) {
    requireWithin(key, config[key], 1, INT_MAX);
  }
  for (const key of ['initLimit', 'syncLimit'] as const) requireWithin(key, config[key], 1, INT_MAX);
  for (const key of ['electionPortBindRetry', 'cnxTimeoutMs'] as const) requireWithin(key, config[key], 0, INT_MAX);
  if (
    !config.reconfigEnabled &&
    config.ensemble !== undefined &&
    config.ensemble.member(toServerId(config.serverId)) === undefined
  ) {
    throw new ConfigError(`serverId: ${config.serverId} is no member of the ensemble`);
  }
  for (const key of ['minSessionTimeoutMs', 'maxSessionTimeoutMs', 'maxClientCnxns', 'maxCnxns'] as const) {
    requireWithin(key, config[key], 0, INT_MAX);
  }
  requireWithin('globalOutstandingLimit', config.globalOutstandingLimit, 1, INT_MAX);
  if (config.containersPerMinuteMax !== Number.POSITIVE_INFINITY)
    requireWithin('containersPerMinuteMax', config.containersPerMinuteMax, 1, INT_MAX);
  requireWithin('containerNeverUsedMsMax', config.containerNeverUsedMsMax, 0, INT_MAX);
  for (const key of ['requestThrottleMaxRequests', 'throttledOpWaitMs'] as const) {
    requireWithin(key, config[key], 0, INT_MAX);
  }
  for (const problem of problemsOfAuthentication(config)) throw new ConfigError(problem);
  requireConnectionThrottle(config.connectionThrottle);
  requireWithin('largeRequestThreshold', config.largeRequestThreshold, -1, INT_MAX);
  requireWithin('largeRequestBytesMax', config.largeRequestBytesMax, 1, Number.MAX_SAFE_INTEGER);
  for (const key of OWN_LIMITS) requireWithin(key, config[key] ?? 1, 1, Number.MAX_SAFE_INTEGER);
  requireWithin('offersBytesMax', config.offersBytesMax ?? 0, 0, Number.MAX_SAFE_INTEGER);
  requireWithin('snapCount', config.snapCount, 2, INT_MAX);
  requireWithin('commitLogCount', config.commitLogCount, 1, INT_MAX);
  requireWithin('snapshotRetainCount', config.snapshotRetainCount, 1, INT_MAX);
  requireWithin('purgeIntervalMs', config.purgeIntervalMs ?? 0, 0, Number.MAX_SAFE_INTEGER);
  requireWithin('syncWarningMs', config.syncWarningMs, 0, Number.MAX_SAFE_INTEGER);
  requireWithin('logFileBytesMax', config.logFileBytesMax ?? 1, 1, Number.MAX_SAFE_INTEGER);
  requireWithin('snapshotLogBytes', config.snapshotLogBytes ?? 2, 2, Number.MAX_SAFE_INTEGER);
  requireWithin('preallocateBytes', config.preallocateBytes, 0, Number.MAX_SAFE_INTEGER);
  if (config.minSessionTimeoutMs > config.maxSessionTimeoutMs) {
    throw new ConfigError(
      `minSessionTimeout ${config.minSessionTimeoutMs} ms is above maxSessionTimeout ${config.maxSessionTimeoutMs} ms`,
    );
  }
  return config;
}

function requireSoundTls(config: ServerConfig): void {
  const { admin, prometheus } = config;
  requireWithin('secureClientPort', config.secureClientPort ?? 0, 0, 65_535);
  requireWithin('tlsHandshakesMax', config.tlsHandshakesMax ?? 0, 0, INT_MAX);
  requireWithin('metricsProvider.httpsPort', prometheus?.securePort ?? 0, 0, 65_535);
  if (prometheus?.securePort !== undefined && prometheus.tls === undefined) {
    throw new ConfigError('prometheus.securePort: needs prometheus.tls');
  }
  const problem =
    problemOfTlsConfig(config) ??
    problemOfTlsOptions('admin.tls', admin?.tls) ??
    problemOfTlsOptions('prometheus.tls', prometheus?.tls);
  if (problem !== undefined) throw new ConfigError(problem);
}

function requireConnectionThrottle(limits: ConnectionThrottleLimits): void {
  requireWithin('connectionThrottle.tokens', limits.tokens, 0, INT_MAX);
  for (const key of ['fillCount', 'fillTimeMs'] as const) {
    requireWithin(`connectionThrottle.${key}`, limits[key], 1, INT_MAX);
  }
  requireWithin('connectionThrottle.freezeTimeMs', limits.freezeTimeMs, -1, INT_MAX);
  for (const key of ['dropIncrease', 'dropDecrease', 'decreaseRatio'] as const) {
    if (limits[key] >= 0 && limits[key] <= 1) continue;
    throw new ConfigError(`connectionThrottle.${key}: ${limits[key]} is not between 0 and 1`);
  }
  for (const [session, weight] of Object.entries(limits.weights ?? {})) {
    requireWithin(`connectionThrottle.weights.${session}`, weight, 1, INT_MAX);
  }
}

function requireWithin(key: string, value: number, min: number, max: number): void {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw new ConfigError(`${key}: ${value} is not a whole number between ${min} and ${max}`);
}

const INT_MAX = 0x7fff_ffff;

const MIB = 1024 * 1024;
