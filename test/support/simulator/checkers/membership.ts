/**
 * The checks of an ensemble whose members change:
 *
 * - LIST-1 no reconfiguration is lost: a leader counts with the last list of its history, each list that a server has
 *   served with or a client was given is in the history, and all servers end with the last one;
 * - LIST-2 there are never two ensembles: a leader commits nothing that it proposed after a rival was established.
 */
import { counterOf, OpCode, type Txn, toHex, toZxid, type Zxid } from 'zookeeper-protocol-ts';
import type { Ensemble } from '../../../../server/src/ensemble.ts';
import type { Role } from '../../../../server/src/peer/contract.ts';
import { parseEnsemble } from '../../../../server/src/quorum/membership/ensemble-text.ts';
import type { Proposal } from '../../../../server/src/zab/proposal.ts';
import type { ObservedServer, Onlooker } from '../ensemble.ts';

export class MembershipChecker implements Onlooker {
  readonly #txns: readonly Txn[];
  #read = 0;
  readonly #lists: Ensemble[];
  /** Who relies on each version. */
  readonly #promised = new Map<bigint, string>();
  /** The established leader with the highest epoch. */
  #newest: { readonly server: ObservedServer; readonly epoch: number } | undefined;
  /** Proposals of leaders that were replaced already, with the name of the rival. */
  readonly #doomed = new Map<string, string>();

  /** @param txns the growing history of the `HistoryChecker` */
  constructor(first: Ensemble, txns: readonly Txn[]) {
    this.#lists = [first];
    this.#txns = txns;
  }

  /** The first list and all committed ones. */
  get lists(): readonly Ensemble[] {
    for (const { body } of this.#txns.slice(this.#read)) {
      if (body.type === OpCode.reconfig) this.#lists.push(listOf(Buffer.from(body.data ?? []).toString()));
    }
    this.#read = this.#txns.length;
    return this.#lists;
  }

  get current(): Ensemble {
    return this.lists.at(-1) as Ensemble; // there is a first one
  }

  /** Whether these servers suffice to commit `zxid`, the end of the history. A reconfiguration needs both lists. */
  readonly isQuorum = (names: readonly string[], zxid: Zxid): boolean =>
    this.lists
      .slice(this.current.version === zxid ? -2 : -1)
      .every((list) => list.hasQuorum((id) => names.includes(`s${id}`)));

  onAcknowledged(version: bigint): void {
    this.#promised.set(version, 'a client');
  }

  readonly onRole = (server: ObservedServer, role: Role | undefined): void => {
    if (role === undefined) return;
    const version = changeOf(server);
    if (version !== 0n) this.#promised.set(version, server.name);
    if (role !== 'leader') return;
    const { epoch } = server;
    if (epoch >= (this.#newest?.epoch ?? 0)) this.#newest = { server, epoch };
    const due = this.lists.findLast((list) => list.version >> 32n < epoch)?.version ?? 0n;
    if (version < due) throw new Error(`LIST-1: ${server.name} leads with ${toHex(version)}, not with ${toHex(due)}`);
  };

  readonly onAppended = (server: ObservedServer, { zxid }: Proposal): void => {
    const rival = this.#newest?.server ?? server;
    if (server.role === 'leader' && rival !== server) this.#doomed.set(`${server.name} ${zxid}`, rival.name);
  };

  readonly onDelivered = ({ name, role }: ObservedServer, { zxid }: Proposal): void => {
    const rival = role === 'leader' ? this.#doomed.get(`${name} ${zxid}`) : undefined;
    if (rival !== undefined) throw new Error(`LIST-2: two ensembles: ${name} commits ${toHex(zxid)} beside ${rival}`);
  };

  checkEnd(servers: readonly ObservedServer[]): void {
    for (const [version, whom] of this.#promised) {
      if (!this.lists.some((list) => list.version === version))
        throw new Error(`LIST-1: ${toHex(version)} is lost, and ${whom} had it`);
    }
    const shown = new Set(servers.map(({ database }) => database.configs.at(-1)?.text));
    if (shown.size > 1) throw new Error(`LIST-1: /zookeeper/config differs between servers: ${[...shown].join(' / ')}`);
    for (const server of servers) {
      if (changeOf(server) !== this.current.version)
        throw new Error(`LIST-1: ${server.name} ends with ${toHex(changeOf(server))}`);
    }
  }
}

/**
 * Whether a member logs that it stays out because of a server that has missed its reconfig. That server looks like one that
 * was rolled back, until it notices that its leader is gone. LIVENESS requires that the member then serves.
 * @param changeAtRollCall the change that a server had a second ago. The member waits that long for other answers before it logs
 */
export function waitsForLaggard(
  servers: readonly ObservedServer[],
  { name, line }: { readonly name: string; readonly line: string },
  changeAtRollCall: (name: string) => bigint,
): boolean {
  const id =
    /^this server stays out: .* of server (\d+)(?:, and has a quorum)?\. If a reconfig has just taken place, wait/.exec(
      line,
    )?.[1];
  if (id === undefined) return false;
  const [member, rival] = [name, `s${id}`].map((wanted) => servers.find((server) => server.name === wanted));
  if (member === undefined || rival === undefined) return false;
  return [changeOf(rival), changeAtRollCall(rival.name)].some((change) => change < changeOf(member));
}

/**
 * Whether an elected server logs that it gives up its tree, because a quorum contradicts it that has missed its last
 * epoch, which nobody began. It can't tell that from a rollback, and takes the side that loses nothing.
 */
export function hasUnbegunEpoch(
  servers: readonly ObservedServer[],
  { name, line }: { readonly name: string; readonly line: string },
  wasBegun: (epoch: number) => boolean,
): boolean {
  const ids = /^this server has another history than a quorum, .*: servers ([\d, ]+) contradict it$/.exec(line)?.[1];
  if (ids === undefined) return false;
  const epochAt = (wanted: string) => servers.find((server) => server.name === wanted)?.epoch ?? Number.NaN;
  const epoch = epochAt(name);
  return !wasBegun(epoch) && ids.split(', ').every((id) => epochAt(`s${id}`) < epoch);
}

/**
 * Whether a member logs that it needs a restart, because a change has moved it and replaced all others. It can't know that its
 * folder is no copy while its tree has shown no list. LIVENESS requires that it serves after the restart.
 */
export function needsRestart(servers: readonly ObservedServer[], name: string, line: string): boolean {
  if (!/^this server stays out: .* Restart it only if a reconfig has moved it$/.test(line)) return false;
  const member = servers.find((server) => server.name === name);
  return member !== undefined && changeOf(member) > 0n && member.view().database.configs[0]?.text === '';
}

/** The zxid of the last change that a server has activated; 0 for none. */
export function changeOf(server: ObservedServer): bigint {
  const version = server.view().ensemble?.ensemble.version ?? 0n;
  return counterOf(toZxid(version)) === 0 ? 0n : version;
}

export function listOf(text: string): Ensemble {
  const list = parseEnsemble(text);
  if (list === undefined) throw new Error(`LIST-1: no valid list: ${text}`);
  return list;
}
