/**
 * Compares the members with those that serve. The console's view may be narrower than the leader's: a firewall, TLS or a line
 * without a client port can hide a healthy member. So the leader's count decides where the console has it.
 */
import { hostName } from 'zookeeper-client-ts/internal';
import type { Problem, ServerStatus } from '../api.ts';
import { capitalized } from '../wording.ts';
import type { ListedMember } from './listed-members.ts';

export interface Background {
  /** Empty if the console can't read the list. */
  readonly members: readonly ListedMember[];
  /** The addresses that have ever answered this console as a server. */
  readonly known: ReadonlySet<string>;
}

export interface Census {
  readonly problems: readonly Problem[];
  /** The servers whose silence says nothing about their health. */
  readonly hidden: readonly ServerStatus[];
  /** Why a member could be down unnoticed. */
  readonly blindSpot: string | undefined;
}

/** The voters, or the observers. */
interface Group {
  /** Undefined if neither the list nor a server tells. */
  readonly total: number | undefined;
  /** How many have told the console that they serve. */
  readonly seen: number;
  /** How many don't serve. Undefined if the console can't tell. */
  readonly missing: number | undefined;
}

const ROLES_SERVING = ['leader', 'follower', 'observer'];

/** It can't be reached, or its answer is not that of a client port. */
export const isSilent = ({ role, failure, refusedWords }: ServerStatus): boolean =>
  failure !== undefined || (role === 'unknown' && refusedWords.length === 0);

export function takeCensus(servers: readonly ServerStatus[], { members, known }: Background): Census {
  const serving = servers.filter(({ role }) => ROLES_SERVING.includes(role));
  const leader = serving.find(({ role }) => role === 'leader');
  const voters = countVoters(serving, members);
  const observers = countObservers(serving, members, voters);
  const isAt = (member: ListedMember, { address }: ServerStatus): boolean =>
    member.address !== undefined && hostName(member.address) === address;

  // Some servers that the console misses must be up, or those that it sees would not serve.
  const isViewNarrow = serving.length > 0 && (leader === undefined || 2 * voters.seen <= (voters.total ?? 0));
  const silent = servers.filter(isSilent);
  const hidden = silent.filter((server) => {
    const member = members.find((each) => isAt(each, server));
    if (member === undefined && members.length > 0 && serving.length >= members.length) return true;
    if (known.has(server.address)) return false;
    if (isViewNarrow && silent.length > (voters.missing ?? 0)) return true;
    if (member !== undefined) return (member.isObserver ? observers : voters).missing === 0;
    return voters.missing === 0 && observers.missing === 0 && serving.length < (members.length || (voters.total ?? 0));
  });

  const unseen = members.filter((member) => !serving.some((server) => isAt(member, server)));
  const problems = [voters, observers].flatMap(({ total = 0, missing = 0 }, index): Problem[] => {
    if (leader === undefined || missing === 0) return [];
    const isObserver = index === 1;
    const [all, what] = isObserver ? [total, 'observers'] : [total - 1, 'followers'];
    const suspects = unseen.filter((member) => member.isObserver === isObserver);
    const text = `${leader.address} has only ${all - missing} of ${all} ${what} in sync.${naming(suspects, missing)}`;
    return [{ level: 'warning', text }];
  });

  const told = servers.filter((server) => server.role !== 'unknown' && !hidden.includes(server));
  const size = members.length || (voters.total ?? Number.POSITIVE_INFINITY);
  const isBlind =
    (serving.length > 0 || (members.length > 1 && told.length === 0)) &&
    (voters.missing === undefined || observers.missing === undefined) &&
    told.length < size;
  return { problems, hidden, blindSpot: isBlind ? blindSpotOf(leader, hidden) : undefined };
}

function countVoters(serving: readonly ServerStatus[], members: readonly ListedMember[]): Group {
  const leader = serving.find(({ role }) => role === 'leader');
  const listed = members.filter(({ isObserver }) => !isObserver).length;
  // Apache ZooKeeper 3.5 counts its followers, but reports no number of voters.
  const total = (leader ?? serving[0])?.figures.voters ?? (listed || undefined);
  const seen = serving.filter(({ role }) => role !== 'observer').length;
  const followers = leader?.figures.syncedFollowers;
  if (total === undefined) return { total, seen, missing: undefined };
  if (followers !== undefined) return { total, seen, missing: Math.max(0, total - 1 - followers) };
  return { total, seen, missing: seen >= total ? 0 : undefined };
}

function countObservers(serving: readonly ServerStatus[], members: readonly ListedMember[], voters: Group): Group {
  const total = members.filter(({ isObserver }) => isObserver).length;
  const masters = serving.filter(({ role }) => role !== 'observer');
  const seen = serving.length - masters.length;
  const counted = masters.reduce((sum, { figures }) => sum + (figures.syncedObservers ?? 0), 0);
  const missing = Math.max(0, total - Math.max(seen, counted));
  // With `observerMasterPort`, each follower counts its own observers. So the sum needs `mntr` of every voter that serves.
  const asked = masters.filter(({ figures }) => figures.voters !== undefined).length;
  const isComplete = voters.missing !== undefined && asked + voters.missing >= (voters.total ?? 0);
  return { total, seen, missing: missing === 0 || isComplete ? missing : undefined };
}

/** The leader gives only a number, so the members that the console hasn't seen may be more than those that are missing. */
function naming(suspects: readonly ListedMember[], missing: number): string {
  if (suspects.length < missing) return '';
  const names = suspects.map(({ id, host }) => `server ${id} (${host})`).join(', ');
  const what = missing === 1 ? 'is down or does not follow' : 'are down or do not follow';
  if (suspects.length === missing) return ` ${capitalized(names)} ${what}.`;
  return ` ${missing === 1 ? 'One' : missing} of these ${what}: ${names}.`;
}

function blindSpotOf(leader: ServerStatus | undefined, hidden: readonly ServerStatus[]): string {
  const whom = hidden.length === 0 ? '' : ` It cannot ask ${hidden.map(({ address }) => address).join(', ')}.`;
  const remedy = leader?.refusedWords.includes('mntr')
    ? 'Add mntr to 4lw.commands.whitelist in zoo.cfg.'
    : 'Run zkconsole with the addresses of all servers, and allow srvr and mntr in their 4lw.commands.whitelist.';
  return `The console cannot tell whether all members are up.${whom} ${remedy}`;
}
