/**
 * Checks a session's requests against the table of features. Before the first one that ClickHouse Keeper may lack, it
 * asks whether the ensemble is Keeper. That costs ZooKeeper one read, and Keeper two. No chroot applies.
 */
import { ErrorCode, OpCode, operations } from 'zookeeper-protocol-ts';
import { errorFromCode, type UnimplementedError } from '../errors/errors.ts';
import { lackOf, OPTIONAL_OPERATIONS } from './features/optional-operations.ts';
import type { Product, ServerFeatures } from './features/server-features.ts';
import type { SessionRequest } from './request/session-request.ts';

/** These say nothing about the znode. */
const UNDECIDED: readonly number[] = [
  ErrorCode.CONNECTION_LOSS,
  ErrorCode.OPERATION_TIMEOUT,
  ErrorCode.SESSION_EXPIRED,
  ErrorCode.SESSION_MOVED,
];

export class FeatureGate {
  readonly #features: ServerFeatures;
  readonly #sendFirst: (request: SessionRequest) => void;
  #isAsking = false;

  /** @param sendFirst puts a request ahead of all that wait */
  constructor(features: ServerFeatures, sendFirst: (request: SessionRequest) => void) {
    this.#features = features;
    this.#sendFirst = sendFirst;
  }

  /** Asks what kind of ensemble this is, unless that is known or being asked. */
  recognize(): void {
    if (this.#features.product !== undefined || this.#isAsking) return;
    this.#isAsking = true;
    this.#read('/keeper/api_version', (version) => {
      if (!/^\d+$/.test(version.toString())) return this.#onAnswer({ name: 'ZooKeeper' });
      // A Keeper without this znode has none of the features.
      this.#read('/keeper/feature_flags', (flags) => this.#onAnswer({ name: 'Keeper', flags }));
    });
  }

  /** `later`: the answer is missing. A request that the server lacks turns into its fallback, if it has one. */
  check(request: SessionRequest, server: string): 'send' | 'later' | UnimplementedError {
    const features = this.#features;
    const { opCode, needs = opCode } = request;
    if (!OPTIONAL_OPERATIONS.has(needs)) return 'send';
    if (features.product === undefined) {
      this.recognize();
      return 'later';
    }
    const isAllowed = request.isProbe
      ? features.supportOf(needs, server) !== 'lacking'
      : features.allows(needs, server);
    if (isAllowed || request.fallBack?.()) return 'send';
    return lackOf(needs, { path: request.path, isKeeper: features.product.name === 'Keeper' });
  }

  /** Without a product if the connection has ended first. */
  #onAnswer(product?: Product): void {
    this.#isAsking = false;
    this.#features.product ??= product;
  }

  #read(path: string, onData: (data: Buffer) => void): void {
    this.#sendFirst({
      opCode: OpCode.getData,
      path,
      settled: false,
      write: (writer) => operations.getData.request.write(writer, { path, watch: false }),
      onReply: (code, body) => {
        // That drops the connection, and the next one asks again.
        if (UNDECIDED.includes(code)) throw errorFromCode(code, path);
        onData(Buffer.from((code === ErrorCode.OK && operations.getData.response.read(body).data) || []));
      },
      onFailure: () => this.#onAnswer(),
    });
  }
}
