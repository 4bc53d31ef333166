import type { Epoch, ServerId } from 'zookeeper-protocol-ts';
import { areStrangers, type EnsembleId, outranks } from '../../identity.ts';
import type { Membership } from '../../membership.ts';

export interface IdChoice {
  /** The leader's id, which may not be durable yet. */
  readonly own: EnsembleId | undefined;
  /** The durable id of each member that has reported to this leader, and of the leader. */
  readonly stored: ReadonlyMap<ServerId, EnsembleId | undefined>;
  readonly epoch: Epoch;
  readonly membership: Pick<Membership, 'hasQuorum'>;
  readonly newName: () => string;
}

/**
 * The id that an established leader gives its ensemble, in the two steps of Paxos. It hears a quorum, and proposes the
 * latest id that any of them has, or else a new one. It confirms that when a quorum has stored it. So an ensemble
 * confirms one id, whenever its leaders fail. Members that know no ids never report, and don't count.
 *
 * @returns `own` if nothing changes
 */
export function chooseId({ own, stored, epoch, membership, newName }: IdChoice): EnsembleId | undefined {
  let id = own;
  for (const other of stored.values()) if (outranks(other, id) && !areStrangers(other, own)) id = other;
  if (id === undefined || (id.state === 'proposed' && id.epoch !== epoch)) {
    if (!membership.hasQuorum((voter) => stored.has(voter))) return own;
    return { value: id?.value ?? newName(), state: 'proposed', epoch, replaces: [] };
  }
  const chosen = id;
  const hasIt = (voter: ServerId): boolean =>
    stored.get(voter)?.value === chosen.value && stored.get(voter)?.epoch === chosen.epoch;
  return chosen.state !== 'confirmed' && membership.hasQuorum(hasIt) ? { ...chosen, state: 'confirmed' } : chosen;
}
