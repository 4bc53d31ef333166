import type { Millis } from '../ports.ts';
import { type ConfigDraft, setPrometheus } from './draft.ts';
import {
  anyText,
  hostOf,
  lenientFlag,
  lenientNumber,
  type Reader,
  SettingError,
  strictFlag,
  strictNumber,
  strictText,
} from './values.ts';

/**
 * The keys that only zoo.cfg has (`QuorumPeerConfig.parseProperties`). All other keys of the file are Java properties.
 */
export const ZOO_CFG_KEYS: ReadonlyMap<string, Reader<ConfigDraft>> = new Map<string, Reader<ConfigDraft>>([
  ['tickTime', strictNumber((draft, value) => (draft.tickTimeMs = value), { min: 1 })],
  ['dataDir', strictText((draft, value) => (draft.dataDir = value))],
  ['dataLogDir', strictText((draft, value) => (draft.dataLogDir = value))],
  ['clientPort', strictNumber((draft, value) => (draft.clientPort = value), { min: 0, max: 65_535 })],
  ['secureClientPort', strictNumber((draft, value) => (draft.secureClientPort = value), { min: 0, max: 65_535 })],
  ['secureClientPortAddress', anyText((draft, value) => (draft.secureClientPortAddress = hostOf(value)))],
  ['sslQuorum', strictFlag((draft, value) => (draft.sslQuorum = value))],
  ['portUnification', lenientFlag((draft, value) => (draft.portUnification = value))],
  ['sslQuorumReloadCertFiles', lenientFlag((draft, value) => (draft.reloadsQuorumStores = value))],
  ['metricsProvider.httpsPort', strictNumber((draft, value) => (draft.prometheusHttpsPort = value), { max: 65_535 })],
  ['clientPortAddress', anyText((draft, value) => (draft.clientPortAddress = hostOf(value)))],
  // 0 or less means no connection limit, or the system's default backlog.
  ['maxClientCnxns', strictNumber((draft, value) => (draft.maxClientCnxns = Math.max(value, 0)))],
  ['clientPortListenBacklog', strictNumber((draft, value) => (draft.listenBacklog = value > 0 ? value : -1))],
  ['minSessionTimeout', strictNumber((draft, value) => setUnlessDefault(draft, 'minSessionTimeoutMs', value))],
  ['maxSessionTimeout', strictNumber((draft, value) => setUnlessDefault(draft, 'maxSessionTimeoutMs', value))],
  ['initLimit', strictNumber((draft, value) => (draft.initLimit = value))],
  ['syncLimit', strictNumber((draft, value) => (draft.syncLimit = value))],
  ['quorumListenOnAllIPs', strictFlag((draft, value) => (draft.quorumListenOnAllIPs = value))],
  ['multiAddress.enabled', strictFlag((draft, value) => (draft.multiAddressEnabled = value))],
  ['multiAddress.reachabilityCheckEnabled', lenientFlag((draft, value) => (draft.reachabilityCheckEnabled = value))],
  [
    'multiAddress.reachabilityCheckTimeoutMs',
    lenientNumber((draft, value) => (draft.reachabilityCheckTimeoutMs = Math.max(value, 1))),
  ],
  [
    'observerMasterPort',
    strictNumber((draft, value) => (draft.observerMasterPort = Math.max(value, 0)), { max: 65_535 }),
  ],
  ['standaloneEnabled', strictFlag((draft, value) => (draft.standaloneEnabled = value))],
  ['reconfigEnabled', strictFlag((draft, value) => (draft.reconfigEnabled = value))],
  // Not a ZooKeeper setting.
  ['sessionSecretEnabled', strictFlag((draft, value) => (draft.sessionSecretEnabled = value))],
  ['localSessionsEnabled', strictFlag((draft, value) => (draft.localSessionsEnabled = value))],
  ['localSessionsUpgradingEnabled', strictFlag((draft, value) => (draft.localSessionsUpgradingEnabled = value))],
  ['dynamicConfigFile', strictText((draft, value) => (draft.dynamicConfigFile = value))],
  ['peerType', peerType],
  // Fewer than 3 are raised to 3.
  ['autopurge.snapRetainCount', strictNumber((draft, value) => (draft.snapshotRetainCount = Math.max(value, 3)))],
  ['autopurge.purgeInterval', purgeInterval],
  ['metricsProvider.className', anyText((draft, value) => (draft.usesPrometheus = /Prometheus/.test(value)))],
  ['metricsProvider.httpHost', anyText((draft, value) => setPrometheus(draft, { host: hostOf(value) }))],
  [
    'metricsProvider.httpPort',
    strictNumber((draft, value) => setPrometheus(draft, { port: value }), { min: 0, max: 65_535 }),
  ],
  [
    'metricsProvider.exportJvmInfo',
    anyText((draft, value) => setPrometheus(draft, { withProcess: value.toLowerCase() === 'true' })),
  ],
]);

function peerType(text: string, draft: ConfigDraft): undefined {
  const value = text.toLowerCase();
  if (value !== 'participant' && value !== 'observer') {
    throw new SettingError(`"${text}" is neither participant nor observer`);
  }
  draft.peerType = value;
}

/** -1 stands for the default. */
function setUnlessDefault(draft: ConfigDraft, key: 'minSessionTimeoutMs' | 'maxSessionTimeoutMs', value: number): void {
  if (value === -1) delete draft[key];
  else draft[key] = Math.max(value, 0);
}

/** Reads hours, or a number with a unit. 0 or less turns purging off. */
function purgeInterval(text: string, draft: ConfigDraft): undefined {
  const [, number, unit = 'h'] = /^([+-]?\d+)(ms|s|m|h|d)?$/.exec(text) ?? [];
  const unitMs = UNITS_MS.get(unit);
  if (number === undefined || unitMs === undefined) {
    throw new SettingError(`"${text}" is neither hours nor a number with ms, s, m, h or d`);
  }
  draft.purgeIntervalMs = Math.max(Number(number), 0) * unitMs;
}

const UNITS_MS: ReadonlyMap<string, Millis> = new Map([
  ['ms', 1],
  ['s', 1000],
  ['m', 60_000],
  ['h', 3_600_000],
  ['d', 86_400_000],
]);
