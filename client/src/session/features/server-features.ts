/**
 * The one table of what an ensemble can do. All sessions of a client share it, and each request is checked against it.
 * A server closes the connection at an operation that it lacks, so what it is known to lack is not sent.
 *
 * - Whether the ensemble is ClickHouse Keeper is read once (`session/feature-gate.ts`). Keeper lists its features.
 * - ZooKeeper has no such list, and its members differ during an upgrade. So their answers fill in the table.
 */
import { ErrorCode, OpCode } from 'zookeeper-protocol-ts';
import { getOrCreate } from '../../collections/get-or-create.ts';
import { OPTIONAL_OPERATIONS } from './optional-operations.ts';

/** The option of a session that gives it the table of its client. */
export const FEATURES: unique symbol = Symbol('features');

/** The server version to assume (Curator's `ZookeeperCompatibility`). */
export type ZookeeperCompatibility = 'LATEST' | 'ZOOKEEPER_3_5';

/** The kind of an ensemble. */
export type Product = { readonly name: 'ZooKeeper' } | { readonly name: 'Keeper'; readonly flags: Uint8Array };

/** `doubted`: the server has hung up again and again, as ZooKeeper 3.5 does. A bad network looks the same. */
export type Support = 'offered' | 'lacking' | 'doubted' | 'unknown';

/** What one member of a ZooKeeper ensemble has shown. */
interface Member {
  readonly support: Map<OpCode, Support>;
  /** The connections that were lost during a request of ZooKeeper 3.6, since the last reply to one. */
  losses: number;
}

/** The connection may close before the refusal arrives. This many consecutive losses count as a refusal. */
const LOSSES_MAX = 4;

/** The operations of ZooKeeper 3.6 for which recipes have a fallback. */
const isOf36 = (opCode: OpCode): boolean =>
  opCode === OpCode.addWatch || opCode === OpCode.setWatches2 || opCode === OpCode.multiRead;

export class ServerFeatures {
  /** No server is asked for persistent watches. */
  refused: boolean;
  /** @internal Undefined until it has been read, and again when the ensemble may be another one. */
  product: Product | undefined;
  /** By `host:port`. */
  readonly #members = new Map<string | undefined, Member>();

  constructor(compatibility: ZookeeperCompatibility = 'LATEST') {
    this.refused = compatibility === 'ZOOKEEPER_3_5';
  }

  /** @internal */
  supportOf(opCode: OpCode, server: string | undefined): Support {
    const { product } = this;
    if (product?.name === 'Keeper') {
      const row = OPTIONAL_OPERATIONS.get(opCode);
      const flag = row?.[1];
      // The first flag is the highest bit of the first byte.
      const isSet = flag !== undefined && ((product.flags[flag >> 3] ?? 0) & (0x80 >> (flag & 7))) !== 0;
      return row === undefined || isSet ? 'offered' : 'lacking';
    }
    if (this.refused && isOf36(opCode)) return 'lacking';
    const member = this.#members.get(server);
    const support = member?.support.get(opCode) ?? 'unknown';
    return support !== 'lacking' && isOf36(opCode) && (member?.losses ?? 0) >= LOSSES_MAX ? 'doubted' : support;
  }

  /** @internal Whether a request may be sent. A program's own multiRead always reaches ZooKeeper, which may be newer now. */
  allows(opCode: OpCode, server: string | undefined): boolean {
    if (opCode === OpCode.multiRead && this.product?.name !== 'Keeper') return true;
    const support = this.supportOf(opCode, server);
    return support === 'offered' || support === 'unknown';
  }

  /** @internal Records the code of a reply. */
  onReply(opCode: OpCode, server: string, code: number): void {
    if (!isOf36(opCode) && opCode !== OpCode.createContainer) return;
    const member = this.#member(server);
    const support = code === ErrorCode.UNIMPLEMENTED ? 'lacking' : 'offered';
    if (opCode === OpCode.createContainer) return void member.support.set(opCode, support);
    member.losses = 0;
    member.support.set(OpCode.multiRead, support);
    // `WatchManagerOptimized` refuses persistent watches as unreadable, so a multiRead proves nothing for them.
    if (opCode !== OpCode.multiRead || support === 'lacking')
      member.support.set(OpCode.addWatch, code === ErrorCode.MARSHALLING_ERROR ? 'lacking' : support);
  }

  /** @internal Records that a connection has ended before the replies to these requests. */
  onUnanswered(opCodes: readonly OpCode[], server: string): void {
    if (this.product?.name !== 'Keeper') {
      if (opCodes.some(isOf36)) this.#member(server).losses++;
    } else if (opCodes.some((opCode) => OPTIONAL_OPERATIONS.has(opCode))) {
      // This member may have other flags than the one that was asked.
      this.product = undefined;
    }
  }

  #member(server: string): Member {
    return getOrCreate(this.#members, server, () => ({ support: new Map(), losses: 0 }));
  }
}
