import { ErrorCode, toServerId } from 'zookeeper-protocol-ts';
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

const NOT_ALLOWED =
  'reconfig is refused: it needs WRITE on /zookeeper/config. Log in as the super user, who can also grant it with setAcl';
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
    if (!isAllowed) {
      refusals.refused('reconfig', NOT_ALLOWED, clock.now());
      return { refused: ErrorCode.NO_AUTH };
    }
    const verdict = nextEnsemble(request, { ...leader, learners: [...reign.learners], zxid: agreement.nextZxid });
    if ('refused' in verdict) {
      runLog.warn(`reconfig is refused: ${verdict.advice.slice(0, ADVICE_CHARACTERS_MAX)}`);
      return verdict;
    }
    if (verdict.warning !== undefined) runLog.warn(verdict.warning);
    return verdict.text;
  };
}
