import { addressesOf, type Ensemble, type Member, type MemberAddress } from '../ensemble.ts';
import type { QuorumMessage } from '../zab/messages.ts';
import { inOneLine, parseEnsemble, proposedTexts } from './membership/ensemble-text.ts';

/**
 * Detects a reconfiguration on a server without `reconfigEnabled`. If this server kept its old member list,
 * it would count false quorums.
 * @returns the reason to stop, if the leader's list differs from `own`
 */
export function whyNotWith(message: QuorumMessage, own: Ensemble): string | undefined {
  const text = configurationsIn(message).find((each) => !isSame(own, each));
  if (text === undefined) return undefined;
  const list = inOneLine(text);
  return `the members of the ensemble were changed by a reconfiguration, which this server can't follow: set reconfigEnabled=true, or write the new list into its zoo.cfg (${list})`;
}

/** @returns a warning if the leader's static list has other voters than `own` */
export function votersWarning(message: QuorumMessage, own: Ensemble): string | undefined {
  const theirs = message.kind === 'newLeader' ? parseEnsemble(message.configuration) : undefined;
  if (theirs?.version !== 0n || votersOf(theirs) === votersOf(own)) return undefined;
  const advice = 'finish the rolling restart before you change another voter';
  return `this server's list has the voters ${votersOf(own)}, and the leader's has ${votersOf(theirs)}: ${advice}`;
}

const votersOf = ({ voters }: Ensemble): string => voters.toSorted((a, b) => a - b).join(', ');

function configurationsIn(message: QuorumMessage): string[] {
  switch (message.kind) {
    case 'newLeader':
      // A static list has version 0, and each server keeps its own.
      return /^version=0*[1-9a-f]/im.test(message.configuration) ? [message.configuration] : [];
    case 'proposal':
    case 'inform':
      return proposedTexts(message.batch);
    default:
      return [];
  }
}

function isSame(own: Ensemble, text: string): boolean {
  const theirs = parseEnsemble(text);
  if (theirs === undefined || [...theirs.members].length !== [...own.members].length) return false;
  if (groupsOf(theirs) !== groupsOf(own)) return false;
  return [...own.members].every((member) => isSameMember(member, theirs.member(member.id)));
}

const groupsOf = ({ text }: Ensemble): string =>
  text
    .split('\n')
    .filter((line) => /^(group|weight)/.test(line))
    .sort()
    .join();

function isSameMember(own: Member, theirs: Member | undefined): boolean {
  if (theirs === undefined || own.type !== theirs.type) return false;
  const others = addressesOf(theirs);
  return addressesOf(own).every(({ quorumAddress, electionAddress }) =>
    others.some(
      (other) =>
        isSameAddress(quorumAddress, other.quorumAddress) && isSameAddress(electionAddress, other.electionAddress),
    ),
  );
}

/** Servers may spell a host differently: as a name, as an address, or as the wildcard for themselves. */
function isSameAddress(a: MemberAddress, b: MemberAddress): boolean {
  if (a.port !== b.port) return false;
  const hosts = [a.host, b.host].map((host) => host.toLowerCase());
  if (hosts[0] === hosts[1] || hosts.some((host) => ALL_ADDRESSES.test(host))) return true;
  return hosts.filter((host) => IP_ADDRESS.test(host)).length === 1;
}

const ALL_ADDRESSES = /^(0\.0\.0\.0|[0:]+)$/;
const IP_ADDRESS = /^[\d.]+$|:/;
