import type { Member } from '../ensemble.ts';
import type { ConnectionThrottleLimits, SessionWeights } from '../session/connection-throttle.ts';
import type { AdminServerConfig, PrometheusConfig, ServerConfig } from './config.ts';

/** The settings that have been read so far. */
export type ConfigDraft = { -readonly [Key in keyof ServerConfig]?: ServerConfig[Key] } & {
  adminEnabled?: boolean;
  adminForcesHttps?: boolean;
  adminNeedsClientAuth?: boolean;
  prometheusHttpsPort?: number;
  reloadsClientStores?: boolean;
  reloadsQuorumStores?: boolean;
  adminServer?: Partial<AdminServerConfig>;
  usesPrometheus?: boolean;
  prometheusServer?: Partial<PrometheusConfig>;
  standaloneEnabled?: boolean;
  /** `jute.maxbuffer` of zoo.cfg. */
  frameBytesMaxIfAlone?: number;
  peerType?: Member['type'];
  /** The file with the list of servers, where it isn't in zoo.cfg. */
  dynamicConfigFile?: string;
  /** False turns the request throttle off, whatever its limits are (`request_throttle`). */
  requestThrottleEnabled?: boolean;
  throttle?: Partial<ConnectionThrottleLimits>;
  /** Weights of sessions in the connection throttle. They count when `weightsEnabled`. */
  weights?: Partial<SessionWeights>;
  weightsEnabled?: boolean;
};

export function setAdmin(draft: ConfigDraft, part: Partial<AdminServerConfig>): void {
  draft.adminServer = { ...draft.adminServer, ...part };
}

export function setPrometheus(draft: ConfigDraft, part: Partial<PrometheusConfig>): void {
  draft.prometheusServer = { ...draft.prometheusServer, ...part };
}

export function setThrottle(draft: ConfigDraft, part: Partial<ConnectionThrottleLimits>): void {
  draft.throttle = { ...draft.throttle, ...part };
}
