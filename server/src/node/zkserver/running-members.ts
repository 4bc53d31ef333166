/** The roll call of `zkserver recover`. It uses the members' own TLS and SASL. */
import { toServerId } from 'zookeeper-protocol-ts';
import { ServerMetrics } from '../../admin/metrics.ts';
import type { ServerConfig } from '../../config/config.ts';
import { RateLimitedLog } from '../../connection/rate-limited-log.ts';
import type { Notification } from '../../election/notification.ts';
import { addressesOf, type Ensemble, type Member } from '../../ensemble.ts';
import { type Introduction, newName } from '../../identity.ts';
import { type RunLog, textOf } from '../../ports.ts';
import { parseEnsemble } from '../../quorum/membership/ensemble-text.ts';
import { QuorumAuthentication } from '../../quorum/quorum-authentication.ts';
import { RollCall } from '../../quorum/roll-call.ts';
import { withQuorumTls } from '../../tls/quorum-tls.ts';
import { systemHash as hash } from '../system-hash.ts';
import { SystemRandom } from '../system-random.ts';
import { TcpNetwork } from '../tcp.ts';
import { TlsContexts } from '../tls/tls-contexts.ts';

const ANSWER_MS_MAX = 5000;

interface Answer {
  readonly member: Member;
  readonly answer: Notification;
}

/**
 * Finds a member of a working ensemble that a recovery would compete with. The original of a copied folder is none: it
 * shares no address with the new list.
 * @param next the members after the recovery
 * @throws ConfigError if the certificates can't be loaded
 */
export async function workingMember(config: ServerConfig, next: Ensemble, runLog: RunLog): Promise<Member | undefined> {
  const lists = [config.ensemble ?? next, next];
  const others = lists.flatMap(({ members }) => [...members]).filter(({ id }) => id !== config.serverId);
  const asked = [...new Map(others.map((member) => [addressOf(member), member])).values()];
  const taken = new Set([...next.members].map(addressOf));
  const answers = (await ask(asked, config, runLog)).filter(({ member, answer }) =>
    [member, ...(parseEnsemble(answer.configuration)?.members ?? [])].some((each) => taken.has(addressOf(each))),
  );
  // A quorum with data of one ensemble is between two leaders, and will serve in a moment.
  const hasQuorum = (one: Notification): boolean => {
    const kin = answers.filter(({ answer }) => answer.peerEpoch > 0 && idOf(answer) === idOf(one));
    return lists.some((list) => list.hasQuorum((voter) => kin.some(({ member }) => member.id === voter)));
  };
  return answers.find(({ answer }) => serves(answer) || hasQuorum(answer))?.member;
}

const addressOf = ({ electionAddress }: Member): string => textOf(electionAddress);

const idOf = ({ introduction }: Notification): string | undefined => introduction?.ensemble?.value;

const serves = ({ introduction, state }: Notification): boolean =>
  introduction === undefined ? state !== 'LOOKING' : introduction.standing === 'serving';

async function ask(members: readonly Member[], config: ServerConfig, runLog: RunLog): Promise<Answer[]> {
  const [random, ensemble, now] = [new SystemRandom(), { members }, () => performance.now()];
  const tls = await TlsContexts.load({ ...config, tls: undefined, admin: undefined, prometheus: undefined }, runLog);
  const reporting = { refusals: new RateLimitedLog(runLog), metrics: new ServerMetrics(), now };
  const network = withQuorumTls(new TcpNetwork({ tls, dialMsMax: ANSWER_MS_MAX }), config, ensemble, reporting);
  const authentication =
    config.quorumSasl &&
    new QuorumAuthentication({
      ...{ config: config.quorumSasl, ensemble, hash, random, runLog, now },
      ...{ exchangeMsMax: ANSWER_MS_MAX, onDeadline: () => undefined },
    });
  const caller: Introduction = {
    ...{ server: toServerId(config.serverId), run: newName(random) },
    ...{ standing: 'new', ensemble: undefined, isShared: false, needsSnapshot: false },
  };
  const rollCall = new RollCall({ network, authentication, introduce: () => caller });
  const answerOf = (member: Member): Promise<Answer[]> =>
    new Promise((resolve) => {
      const timer = setTimeout(resolve, ANSWER_MS_MAX, []);
      rollCall.ask(
        addressesOf(member).map(({ electionAddress }) => electionAddress),
        (answer) => {
          clearTimeout(timer);
          resolve(answer === undefined ? [] : [{ member, answer }]);
        },
      );
    });
  try {
    return (await Promise.all(members.map(answerOf))).flat();
  } finally {
    rollCall.close();
    authentication?.close();
    tls.close();
  }
}
