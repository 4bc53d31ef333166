/**
 * The leader's checks of a reconfig request, in the order of Apache ZooKeeper's `PrepRequestProcessor`: another change,
 * the version, the lines, the new quorum, the permission. The checks that only this server makes come last.
 */
import { ErrorCode, type ReconfigRequest, type ServerId, type Zxid } from 'zookeeper-protocol-ts';
import { EnsembleLineError, EnsembleLines, serverIdOf } from '../../config/ensemble-lines.ts';
import {
  addressesOf,
  type Ensemble,
  isLocalHost,
  type Member,
  type MemberAddress,
  memberText,
} from '../../ensemble.ts';
import type { Membership } from '../../membership.ts';
import type { LearnerProgress } from '../../zab/learner-progress.ts';
import { parseEnsemble, splitLine } from './ensemble-text.ts';

export interface LeaderState {
  readonly self: ServerId;
  readonly membership: Pick<Membership, 'committed' | 'proposed'>;
  readonly learners: readonly Pick<LearnerProgress, 'id' | 'isVoter' | 'phase'>[];
  readonly standaloneEnabled: boolean;
  readonly multiAddressEnabled: boolean;
  /** The zxid of the change, which becomes the version of the list. */
  readonly zxid: Zxid;
}

export type Verdict =
  | { readonly text: string; readonly warning: string | undefined }
  /** `advice` tells the operator what to do. */
  | { readonly refused: ErrorCode; readonly advice: string };

const ANY_VERSION = -1n;
/** A notification carries up to two lists, and its receiver accepts 512 KiB. */
const TEXT_BYTES_MAX = 64 * 1024;

const NOT_ALLOWED = 'it needs WRITE on /zookeeper/config. Log in as the super user, who can also grant it with setAcl';

/** @param isAllowed whether the sender may write `/zookeeper/config` */
export function nextEnsemble(request: ReconfigRequest, leader: LeaderState, isAllowed: boolean): Verdict {
  try {
    return judge(request, leader, isAllowed);
  } catch (error) {
    if (!(error instanceof EnsembleLineError)) throw error;
    return { refused: ErrorCode.BAD_ARGUMENTS, advice: error.message };
  }
}

/** @throws EnsembleLineError */
function judge(request: ReconfigRequest, leader: LeaderState, isAllowed: boolean): Verdict {
  const { committed, proposed } = leader.membership;
  if (proposed !== undefined) {
    const advice = `the change to version ${proposed.version.toString(16)} is under way: wait for it, and try again`;
    return { refused: ErrorCode.RECONFIG_IN_PROGRESS, advice };
  }
  if (request.configId !== ANY_VERSION && request.configId !== committed.version) {
    const versions = `version ${request.configId.toString(16)}, but the list has ${committed.version.toString(16)}`;
    return { refused: ErrorCode.BAD_VERSION, advice: `it is based on ${versions}: read the list again` };
  }
  const lines = request.newMembers === null ? changedLines(request, committed) : entriesOf(request.newMembers);
  const next = ensembleOf(lines).withVersion(leader.zxid);
  requireUsable(next, leader);
  if (request.newMembers === null) requireDistinctAddresses(next, (host) => !isLocalHost(host));
  const absent = next.voters.flatMap((id) => whyAbsent(id, leader) ?? []).join('; ');
  if (!next.hasQuorum((id) => whyAbsent(id, leader) === undefined)) {
    const advice = `a quorum of the ${next.voters.length} new voters must follow the leader first: ${absent}`;
    return { refused: ErrorCode.NEW_CONFIG_NO_QUORUM, advice };
  }
  if (!isAllowed) return { refused: ErrorCode.NO_AUTH, advice: NOT_ALLOWED };
  requireDistinctKeys(lines);
  requireSafe(next);
  return { text: next.text, warning: absent === '' ? undefined : `some new voters don't follow yet: ${absent}` };
}

const entriesOf = (list: string | null): string[] =>
  (list ?? '')
    .split(/[,\r\n]/)
    .map((entry) => entry.trim())
    .filter((entry) => entry !== '' && !entry.startsWith('#'));

/** Removes the leaving servers, then adds the joining ones. A joining server replaces a member with its id. */
function changedLines({ joiningServers, leavingServers }: ReconfigRequest, committed: Ensemble): string[] {
  if (committed.hasGroups) throw new EnsembleLineError('the list has groups: send the complete new list');
  const joining = entriesOf(joiningServers).map((entry) => {
    const [key, value] = splitLine(entry);
    const id = serverIdOf(key.replace(/^server\./, ''));
    if (!/;.*\d/.test(value)) throw new EnsembleLineError(`server ${id} has no client port: add ";port" to its line`);
    return { id, line: `server.${id}=${value}` };
  });
  const dropped = new Set([...entriesOf(leavingServers).map(serverIdOf), ...joining.map(({ id }) => id)]);
  const kept = [...committed.members].filter(({ id }) => !dropped.has(id));
  return [...kept.map((member) => `server.${member.id}=${memberText(member)}`), ...joining.map(({ line }) => line)];
}

function ensembleOf(entries: readonly string[]): Ensemble {
  if (entries.join().length > TEXT_BYTES_MAX) throw new EnsembleLineError('the list is longer than 64 KiB');
  const lines = new EnsembleLines();
  for (const [key, value] of entries.map(splitLine)) {
    if (key === 'version') continue;
    if (!lines.take(key, value)) throw new EnsembleLineError(`"${key}" is none of server.N, group.N and weight.N`);
  }
  const ensemble = lines.complete({ standaloneEnabled: false });
  if (ensemble === undefined) throw new EnsembleLineError('the list would be empty: keep at least one voter');
  return ensemble;
}

function requireUsable(next: Ensemble, { standaloneEnabled, multiAddressEnabled }: LeaderState): void {
  const several = [...next.members].find((member) => addressesOf(member).length > 1);
  if (several !== undefined && !multiAddressEnabled) {
    throw new EnsembleLineError(`server ${several.id} has several addresses: set multiAddress.enabled=true first`);
  }
  if (next.voters.length < 2 && standaloneEnabled) {
    throw new EnsembleLineError('only one voter would remain: that needs standaloneEnabled=false on all servers');
  }
  if (!next.hasQuorum(() => true)) throw new EnsembleLineError('all weights are 0: give a voter a weight');
}

/** Apache ZooKeeper takes the last of two lines for one server. */
function requireDistinctKeys(entries: readonly string[]): void {
  const keys = new Set<string>();
  for (const [key] of entries.map(splitLine)) {
    const plainKey = key.replace(/[+-]?\d+$/, (id) => String(Number(id)));
    if (keys.has(plainKey)) throw new EnsembleLineError(`${plainKey} is listed twice: give each its own number`);
    if (key !== 'version') keys.add(plainKey);
  }
}

/** Refuses lists that Apache ZooKeeper accepts, and then can't work with. */
function requireSafe(next: Ensemble): void {
  for (const member of next.members) {
    // Other characters would mean something else in the file that stores the list.
    const odd = allAddressesOf(member).find(({ host }) => !/^[\w.:%-]+$/.test(host));
    if (odd !== undefined) throw new EnsembleLineError(`server ${member.id}: "${odd.host}" is no host name or address`);
  }
  requireDistinctAddresses(next, () => true);
  if (next.undialable !== undefined) {
    const advice = 'use its name, and quorumListenOnAllIPs=true';
    throw new EnsembleLineError(`the others can't dial the wildcard address of server ${next.undialable}: ${advice}`);
  }
  if (parseEnsemble(next.text)?.text !== next.text) throw new EnsembleLineError('the list is malformed');
}

const clientAddressesOf = ({ clientAddress, secureClientAddress }: Member): MemberAddress[] =>
  [clientAddress, secureClientAddress].filter((address) => address !== undefined);

const allAddressesOf = (member: Member): MemberAddress[] => [
  ...addressesOf(member).flatMap((each) => [each.quorumAddress, each.electionAddress]),
  ...clientAddressesOf(member),
];

function requireDistinctAddresses({ members }: Ensemble, counts: (host: string) => boolean): void {
  const users = new Map<string, ServerId>();
  for (const member of members) {
    const { id } = member;
    for (const { host, port } of allAddressesOf(member).filter((each) => counts(each.host))) {
      // A wildcard or loopback client address belongs to the member's machine.
      const isOfClients = clientAddressesOf(member).some((each) => each.port === port);
      const machine = isLocalHost(host) && isOfClients ? member.quorumAddress.host : host;
      const address = `${machine.toLowerCase().replace(/^localhost$/, '127.0.0.1')}:${port}`;
      const user = users.get(address);
      if (user !== undefined) {
        throw new EnsembleLineError(`server ${id} uses ${address}, as server ${user} does: choose another port`);
      }
      users.set(address, id);
    }
  }
}

/** Why a server could not acknowledge the change; undefined if it could. */
function whyAbsent(id: ServerId, { self, learners }: LeaderState): string | undefined {
  const links = learners.filter((learner) => learner.id === id);
  if (id === self || links.some(({ isVoter, phase }) => isVoter && phase === 'serving')) return undefined;
  if (links.length === 0) return `server ${id} is not connected (start it)`;
  if (links.some(({ isVoter }) => isVoter)) return `server ${id} is still synchronizing (wait)`;
  return `server ${id} observes (it follows once it is removed or promoted)`;
}
