/**
 * A8: each committed transaction is durable on a quorum of voters when it is committed, and stays so. The checker reads
 * the simulated media: only logs and snapshots whose bytes and names would survive a power loss count.
 */
import { type Txn, toHex, type Zxid } from 'zookeeper-protocol-ts';
import type { DurableFile, SimulatedDisk } from '../../../../simulator/src/machine/disk.ts';
import { DATA_FOLDER, type ObservedServer, type Onlooker } from '../ensemble.ts';
import type { World } from '../world.ts';

/** The committed transactions. */
type AgreedHistory = Readonly<{ last: Zxid; txns: readonly Txn[] }>;

export interface DurabilityOptions {
  readonly world: Pick<World, 'disk'>;
  /** The number of voters, named `s1`, `s2` … */
  readonly voters: number;
  /** Whether these servers suffice for a transaction. Default: a majority of the voters. */
  readonly isQuorum?: ((names: readonly string[], zxid: Zxid) => boolean) | undefined;
  /** It must receive each event before this checker does. */
  readonly history: AgreedHistory;
  /** Whether the server's disk may have lost synced data. Such a server counts as having everything. */
  readonly isExcused: (name: string) => boolean;
}

export class DurabilityChecker implements Onlooker {
  readonly #history: AgreedHistory;
  readonly #media: readonly Medium[];
  readonly #isQuorum: NonNullable<DurabilityOptions['isQuorum']>;
  readonly #isExcused: (name: string) => boolean;
  #checked: Zxid;

  constructor({ world, voters, history, isExcused, isQuorum }: DurabilityOptions) {
    this.#history = history;
    this.#checked = history.last;
    this.#isExcused = isExcused;
    const names = Array.from({ length: voters }, (_, i) => `s${i + 1}`);
    this.#media = names.map((name) => new Medium(name, world.disk(name, DATA_FOLDER)));
    this.#isQuorum = isQuorum ?? (({ length }) => length * 2 > voters);
  }

  readonly onDelivered = (server: ObservedServer): void => {
    const { last } = this.#history;
    // Earlier transactions were checked when the servers got their roles.
    if (last > this.#checked) this.#require((medium) => medium.has(last), `when ${server.name} delivers it`);
  };

  /** A role change may have replaced or truncated the server's files. */
  readonly onRole = (server: ObservedServer): void => this.check(`when ${server.name} has got or lost its role`);

  /** @param when for the message */
  check(when: string): void {
    this.#require((medium) => medium.hasAll(this.#history), when);
  }

  #require(isHolder: (medium: Medium) => boolean, when: string): void {
    const { last } = this.#history;
    if (last === 0n) return;
    this.#checked = last;
    const holders: string[] = [];
    for (const medium of this.#media) {
      if (this.#isExcused(medium.name) || isHolder(medium)) holders.push(medium.name);
      // Others may have it too.
      if (this.#isQuorum(holders, last)) return;
    }
    throw new Error(`A8: ${toHex(last)} is durable only on [${holders}] ${when}`);
  }
}

/** How far a log has been scanned. */
interface LookedThrough {
  readonly file: DurableFile;
  readonly cuts: number;
  readonly zxids: Set<Zxid>;
  /** Where the next transaction starts. */
  offset: number;
}

/** The durable content of one server's disk. Each byte of a growing log is scanned once. */
class Medium {
  readonly name: string;
  readonly #disk: SimulatedDisk;
  readonly #logs = new Map<string, LookedThrough>();
  /** The log of the latest match. */
  #newestLog = '';

  constructor(name: string, disk: SimulatedDisk) {
    this.name = name;
    this.#disk = disk;
  }

  /** Whether it has one transaction. */
  has(zxid: Zxid): boolean {
    const newest = this.#disk.durableFile(this.#newestLog);
    if (newest !== undefined && this.#lookThrough(this.#newestLog, newest).has(zxid)) return true;
    for (const { kind, name, file, first } of this.#files()) {
      if (kind === 'snapshot' && first >= zxid && isWhole(name, file)) return true;
      if (kind === 'snapshot' || first > zxid || !this.#lookThrough(name, file).has(zxid)) continue;
      this.#newestLog = name;
      return true;
    }
    return false;
  }

  /** Whether it would recover all of the history: a snapshot, and the transactions after it. */
  hasAll({ txns }: AgreedHistory): boolean {
    const logged = new Set<Zxid>();
    let covered = 0n;
    for (const { kind, name, file, first } of this.#files()) {
      if (kind === 'log') for (const zxid of this.#lookThrough(name, file)) logged.add(zxid);
      else if (first > covered && isWhole(name, file)) covered = first;
    }
    return txns.every(({ header: { zxid } }) => zxid <= covered || logged.has(zxid));
  }

  *#files(): Generator<{
    readonly kind: string;
    readonly name: string;
    readonly file: DurableFile;
    readonly first: bigint;
  }> {
    for (const name of this.#disk.durableNames()) {
      const [, kind, hex] = /^(log|snapshot)\.([0-9a-f]+)(?:\.snappy)?$/.exec(name) ?? [];
      const file = this.#disk.durableFile(name);
      if (kind !== undefined && file !== undefined) yield { kind, name, file, first: BigInt(`0x${hex}`) };
    }
  }

  #lookThrough(name: string, file: DurableFile): ReadonlySet<Zxid> {
    let known = this.#logs.get(name);
    if (known?.file !== file || known.cuts !== file.cuts) {
      known = { file, cuts: file.cuts, zxids: new Set(), offset: HEADER_BYTES };
      this.#logs.set(name, known);
    }
    const bytes = Buffer.from(file.read(known.offset, file.size));
    let at = 0;
    while (at + ENTRY_HEAD_BYTES + ZXID_OFFSET + 8 < bytes.length) {
      const end = at + ENTRY_HEAD_BYTES + bytes.readInt32BE(at + 8);
      // A zero length marks pre-allocated space. A torn entry is not a transaction either.
      if (end <= at + ENTRY_HEAD_BYTES || bytes[end] !== ENTRY_END) break;
      known.zxids.add(bytes.readBigInt64BE(at + ENTRY_HEAD_BYTES + ZXID_OFFSET) as Zxid);
      at = end + 1;
    }
    known.offset += at;
    return known.zxids;
  }
}

/** Its last section was written to its end. A compressed snapshot is taken on trust: other runs check the writer. */
const isWhole = (name: string, file: DurableFile): boolean =>
  name.endsWith('.snappy') ||
  Buffer.compare(file.read(file.size - SNAPSHOT_END.length, SNAPSHOT_END.length), SNAPSHOT_END) === 0;

// storage.md: a header, then for each transaction checksum long, record buffer, "B"; a snapshot ends with the string
// "/".
const HEADER_BYTES = 16;
const ENTRY_HEAD_BYTES = 12;
const ZXID_OFFSET = 12;
const ENTRY_END = 0x42;
const SNAPSHOT_END = Uint8Array.of(0, 0, 0, 1, 0x2f);
