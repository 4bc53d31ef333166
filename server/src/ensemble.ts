import { type ServerId, toHex } from 'zookeeper-protocol-ts';

/** A member of an ensemble. */
export interface Member extends MemberAddresses {
  readonly id: ServerId;
  /** Whether it votes. */
  readonly type: 'participant' | 'observer';
  /** More addresses of the same server, on other networks (`multiAddress.enabled`). */
  readonly otherAddresses?: readonly MemberAddresses[];
  /** The client address, if the `server.N` line has one. */
  readonly clientAddress?: MemberAddress | undefined;
  /** The TLS address of a line `…;plain;secure`, as versions after ZooKeeper 3.9 write it. */
  readonly secureClientAddress?: MemberAddress | undefined;
}

export interface MemberAddresses {
  /** Where it listens for learners when it leads. */
  readonly quorumAddress: MemberAddress;
  /** Where it takes part in elections. */
  readonly electionAddress: MemberAddress;
}

export interface MemberAddress {
  readonly host: string;
  readonly port: number;
}

export interface EnsembleOptions {
  readonly members: readonly Member[];
  /**
   * Groups of voters, by number (`group.N`): a quorum is a majority of groups, each with the majority of its weight.
   */
  readonly groups?: ReadonlyMap<number, readonly ServerId[]>;
  /** Weights that are not 1 (`weight.N`); without groups they have no effect, as in Apache ZooKeeper. */
  readonly weights?: ReadonlyMap<ServerId, number>;
  /** The version of the configuration; 0 if it is static. */
  readonly version?: bigint;
}

/**
 * The members and the quorum rule (`QuorumMaj`, `QuorumHierarchical`). A standalone server is an ensemble of one voter.
 */
export class Ensemble {
  readonly #members: ReadonlyMap<ServerId, Member>;
  readonly #groups: ReadonlyMap<number, readonly ServerId[]>;
  readonly #weights: ReadonlyMap<ServerId, number>;
  #text: string | undefined;
  readonly version: bigint;
  /** The voting members, sorted by id. */
  readonly voters: readonly ServerId[];

  constructor({ members, groups = new Map(), weights = new Map(), version = 0n }: EnsembleOptions) {
    this.#members = new Map([...members].sort((a, b) => a.id - b.id).map((member) => [member.id, member]));
    this.#groups = groups;
    this.#weights = weights;
    this.version = version;
    this.voters = [...this.#members.values()].filter(({ type }) => type === 'participant').map(({ id }) => id);
  }

  /** Creates the ensemble of a standalone server: one voter without peer addresses. */
  static of(self: ServerId): Ensemble {
    const nowhere = { host: '', port: 0 };
    return new Ensemble({
      members: [{ id: self, type: 'participant', quorumAddress: nowhere, electionAddress: nowhere }],
    });
  }

  /** Whether this is the ensemble of a standalone server. */
  get isAlone(): boolean {
    const [only] = this.#members.values();
    return this.#members.size === 1 && only?.quorumAddress.port === 0;
  }

  withVersion(version: bigint): Ensemble {
    return new Ensemble({ members: [...this.members], groups: this.#groups, weights: this.#weights, version });
  }

  get hasGroups(): boolean {
    return this.#groups.size > 0;
  }

  /** A member with a wildcard address, while others run on other machines. Only that member can use such a list. */
  get undialable(): ServerId | undefined {
    const members = [...this.members];
    if (members.every(({ quorumAddress }) => isLocalHost(quorumAddress.host))) return undefined;
    return members.find(({ quorumAddress }) => WILDCARD.test(quorumAddress.host))?.id;
  }

  get members(): Iterable<Member> {
    return this.#members.values();
  }

  hasOthersThan(server: number): boolean {
    return [...this.members].some(({ id }) => id !== server);
  }

  member(id: ServerId): Member | undefined {
    return this.#members.get(id);
  }

  isVoter(id: ServerId): boolean {
    return this.#members.get(id)?.type === 'participant';
  }

  /** 0 for a server that must not lead. */
  weightOf(id: ServerId): number {
    if (this.#groups.size === 0) return 1;
    return this.isVoter(id) ? (this.#weights.get(id) ?? 1) : 0;
  }

  /** Whether those voters for which `holds` is true are a quorum. Servers that don't vote never count. */
  hasQuorum(holds: (voter: ServerId) => boolean): boolean {
    if (this.#groups.size > 0) return this.#hasQuorumOfGroups(holds);
    let count = 0;
    for (const voter of this.voters) if (holds(voter)) count++;
    return count * 2 > this.voters.length;
  }

  /** The configuration text that servers exchange and store in `/zookeeper/config`. */
  get text(): string {
    this.#text ??= this.#format();
    return this.#text;
  }

  #format(): string {
    const lines = [...this.#members.values()].map((member) => `server.${member.id}=${memberText(member)}`);
    for (const [group, ids] of this.#groups) lines.push(`group.${group}=${ids.join(':')}`);
    if (this.#groups.size > 0) for (const id of this.voters) lines.push(`weight.${id}=${this.weightOf(id)}`);
    lines.push(`version=${toHex(this.version).slice(2)}`);
    return lines.join('\n');
  }

  #hasQuorumOfGroups(holds: (voter: ServerId) => boolean): boolean {
    let groups = 0;
    let satisfied = 0;
    for (const ids of this.#groups.values()) {
      let total = 0;
      let held = 0;
      for (const id of ids) {
        total += this.weightOf(id);
        if (holds(id)) held += this.weightOf(id);
      }
      if (total === 0) continue;
      groups++;
      if (held * 2 > total) satisfied++;
    }
    return satisfied * 2 > groups;
  }
}

/** All addresses of a member, in the order of its line. */
export const addressesOf = (member: Member): readonly MemberAddresses[] => [member, ...(member.otherAddresses ?? [])];

const WILDCARD = /^(0\.0\.0\.0|[0:]+)$/;

/** Whether a host means "this machine": a wildcard or the loopback. */
export const isLocalHost = (host: string): boolean =>
  WILDCARD.test(host) || /^(localhost|127\.[\d.]+|[0:]+:1)$/i.test(host);

const inBrackets = (host: string): string => (host.includes(':') ? `[${host}]` : host);

/** The value of a `server.N` line. */
export function memberText(member: Member): string {
  const { type, clientAddress, secureClientAddress } = member;
  const addresses = addressesOf(member)
    .map(({ quorumAddress: { host, port }, electionAddress }) => `${inBrackets(host)}:${port}:${electionAddress.port}`)
    .sort();
  const clients = [clientAddress, secureClientAddress].map((each) =>
    each ? `;${inBrackets(each.host)}:${each.port}` : ';',
  );
  const client = clients.join('').replace(/;+$/, '');
  return `${addresses.join('|')}:${type}${client}`;
}
