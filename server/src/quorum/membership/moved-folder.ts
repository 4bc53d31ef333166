/** A data folder whose member lists name other machines than the settings: a copy, or one of an ensemble that has moved. */
import type { ServerId } from 'zookeeper-protocol-ts';
import type { Ensemble } from '../../ensemble.ts';
import type { Membership } from '../../membership.ts';
import { textOf } from '../../ports.ts';

export const IF_COPY = 'If its folder is a copy, make a new ensemble of it with "zkserver recover"';

/** Only the operator can tell a copy from a move. */
export function ifCopyOrMove({ committed, proposed = committed }: Pick<Membership, 'committed' | 'proposed'>): string {
  // With the start of the next epoch, a member that has missed the last change most likely names the same number.
  const version = (((proposed.version >> 32n) + 1n) << 32n).toString(16);
  const how = `add the line version=${version} to the settings of every member, or end the name of its dynamicConfigFile in .${version}`;
  return `${IF_COPY}. If the whole ensemble has moved, ${how}`;
}

/** Whether `list` puts this server on another host than the settings do, among members that they don't name. */
export function isOnOtherHosts(self: ServerId, list: Ensemble, configured: Ensemble): boolean {
  const hosts = [list, configured].map((each) => each.member(self)?.electionAddress.host);
  if (hosts.includes(undefined) || hosts[0] === hosts[1]) return false;
  const named = new Set([...configured.members].map(({ electionAddress }) => textOf(electionAddress)));
  const members = [...list.members];
  return members.length > 1 && !members.some(({ electionAddress }) => named.has(textOf(electionAddress)));
}
