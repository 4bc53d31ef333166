import { toServerId } from 'zookeeper-protocol-ts';
import type { ServerConfig } from '../config/config.ts';
import type { RateLimitedLog } from '../connection/rate-limited-log.ts';
import type { Clock, RunLog } from '../ports.ts';
import { nextEnsemble } from '../quorum/membership/next-ensemble.ts';
import type { QuorumDriver } from '../quorum/quorum-driver.ts';
import type { Outlook } from '../request/outlook.ts';

export interface ReconfigureOptions {
  readonly config: ServerConfig;
  readonly agreement: Pick<QuorumDriver, 'peer' | 'nextZxid'>;
  readonly clock: Clock;
  readonly runLog: RunLog;
  readonly refusals: RateLimitedLog;
}

/** The advice quotes the request, which may be long. */
const ADVICE_CHARACTERS_MAX = 1000;

/** Decides on reconfig requests for a leader. A client gets only an error code, so the log has the reason. */
export function reconfigureOf(options: ReconfigureOptions): Outlook['reconfigure'] {
  const { config, agreement, clock, runLog, refusals } = options;
  const { membership, reign } = agreement.peer;
  if (reign === undefined || !membership.isDynamic) return undefined;
  const { standaloneEnabled, multiAddressEnabled } = config;
  const leader = { self: toServerId(config.serverId), membership, standaloneEnabled, multiAddressEnabled };
  return (request, { isAllowed }) => {
    const state = { ...leader, learners: [...reign.learners], zxid: agreement.nextZxid };
    const verdict = nextEnsemble(request, state, isAllowed);
    if ('refused' in verdict) {
      const line = `reconfig is refused: ${verdict.advice.slice(0, ADVICE_CHARACTERS_MAX)}`;
      // Any client can send such a request, and must not fill the log.
      if (isAllowed) runLog.warn(line);
      else refusals.refused('reconfig', line, clock.now());
      return verdict;
    }
    if (verdict.warning !== undefined) runLog.warn(verdict.warning);
    return verdict.text;
  };
}
