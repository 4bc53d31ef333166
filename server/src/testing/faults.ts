import { ErrorCode, type ErrorCodeName, JuteReader, MarshallingError, OpCode, operations } from 'zookeeper-protocol-ts';
import { LEASES_PATH, OFFERS_PATH, readReplyLimit, shareClasses } from 'zookeeper-protocol-ts/internal';
import { ConfigError } from '../config/config.ts';
import { checkOptions } from '../node/unknown-options.ts';

/** Operations by the client's method names. A transaction also matches each operation in it. */
const OPERATIONS = {
  create: [OpCode.create, OpCode.create2, OpCode.createContainer, OpCode.createTTL],
  delete: [OpCode.delete],
  setData: [OpCode.setData],
  setACL: [OpCode.setACL],
  checkExists: [OpCode.exists],
  getData: [OpCode.getData],
  getChildren: [OpCode.getChildren, OpCode.getChildren2],
  getACL: [OpCode.getACL],
  addWatch: [OpCode.addWatch],
  sync: [OpCode.sync],
  transaction: [OpCode.multi, OpCode.multiRead],
} as const satisfies Record<string, readonly OpCode[]>;

const WRITES = ['create', 'delete', 'setData', 'setACL'] as const;
const READS = ['checkExists', 'getData', 'getChildren', 'getACL'] as const;

/** The operation that a fault applies to: a client method name, or all writes, or all reads. */
export type TestingOperation = keyof typeof OPERATIONS | 'write' | 'read';

/** Selects the requests that a fault applies to. */
export interface TestingRequests {
  /** Matches this znode and its descendants. Use the full server path, with any chroot or namespace. Default: all. */
  readonly path?: string | undefined;
}

/** Our client reads these by itself. That must not use up a fault that is meant for the program's own reads. */
const QUESTIONS: readonly string[] = ['/keeper/api_version', LEASES_PATH, OFFERS_PATH];

const REQUEST_OPTIONS = new Set<keyof TestingRequests>(['path']);

/** The effect of a fault on a request. */
export type Effect =
  | { readonly kind: 'lost' }
  | { readonly kind: 'late'; readonly ms: number }
  | { readonly kind: 'refused'; readonly code: ErrorCode };

/** An injected fault. */
export class TestingFault implements Disposable {
  readonly #isFor: (request: RequestParts) => boolean;
  readonly #isOnce: boolean;
  readonly effect: Effect;
  #count = 0;
  #isEnded = false;

  /** For `Faults`. */
  constructor(isFor: (request: RequestParts) => boolean, { isOnce, effect }: { isOnce: boolean; effect: Effect }) {
    this.#isFor = isFor;
    this.#isOnce = isOnce;
    this.effect = effect;
  }

  /** How many requests the fault has affected. */
  get count(): number {
    return this.#count;
  }

  /** Whether the fault has ended. */
  get isEnded(): boolean {
    return this.#isEnded;
  }

  /** Ends the fault, so that later requests are served normally. May be called twice. */
  end(): void {
    this.#isEnded = true;
  }

  [Symbol.dispose](): void {
    this.end();
  }

  /** For `Faults`: checks whether the fault applies to a request, and counts it if so. */
  meets(request: RequestParts): boolean {
    if (this.#isEnded || !this.#isFor(request)) return false;
    this.#count++;
    if (this.#isOnce) this.end();
    return true;
  }
}

/** A selection of requests. Each method injects a fault for them. */
export class FaultyRequests {
  readonly #add: (effect: Effect) => TestingFault;

  /** For `Faults`. */
  constructor(add: (effect: Effect) => TestingFault) {
    this.#add = add;
  }

  /**
   * Executes the request, then closes the connection instead of replying, so the client can't know the outcome. The
   * client reconnects and keeps its session.
   */
  loseAnswer(): TestingFault {
    return this.#add({ kind: 'lost' });
  }

  /**
   * Executes the request immediately, and delays its reply by `ms`. Later replies and events for that client wait too.
   */
  delayAnswer(ms: number): TestingFault {
    if (!(ms >= 0 && Number.isFinite(ms))) throw new TypeError(`an answer can't be delayed by ${String(ms)} ms`);
    return this.#add({ kind: 'late', ms });
  }

  /** Skips the request. The client's call rejects with this error `code`, such as `NO_AUTH` or `QUOTA_EXCEEDED`. */
  refuse(code: ErrorCodeName): TestingFault {
    const error: ErrorCode | undefined = ErrorCode[code];
    if (error === undefined || error === ErrorCode.OK) {
      throw new TypeError(`${String(code)} is not a server error code such as NO_AUTH, QUOTA_EXCEEDED or NO_NODE`);
    }
    return this.#add({ kind: 'refused', code: error });
  }
}

/** The faults of a testing server, or of all servers of a cluster together. */
export class Faults {
  #faults: TestingFault[] = [];

  get isEmpty(): boolean {
    return this.#faults.length === 0;
  }

  get delaysAnswers(): boolean {
    return this.#faults.some(({ isEnded, effect }) => !isEnded && effect.kind === 'late');
  }

  choose(
    operation: TestingOperation | undefined,
    requests: TestingRequests,
    { isOnce }: { isOnce: boolean },
  ): FaultyRequests {
    // With a path in the place of the object, the fault would hit all paths.
    if (typeof requests !== 'object')
      throw new ConfigError(`requests are chosen by { path }, not by a ${typeof requests}`);
    checkOptions(`${isOnce ? 'next' : 'every'}(operation, requests)`, requests, REQUEST_OPTIONS);
    const { path } = requests;
    const types = typesOf(operation);
    const below = path === undefined || path === '/' ? '/' : `${path}/`;
    const isFor = (parts: RequestParts): boolean =>
      parts.some(
        ({ type, path: at }) =>
          types.has(type) && (below === '/' ? !QUESTIONS.includes(at) : `${at}/`.startsWith(below)),
      );
    return new FaultyRequests((effect) => {
      const fault = new TestingFault(isFor, { isOnce, effect });
      this.#faults.push(fault);
      return fault;
    });
  }

  /** Returns the effect of the newest fault that matches the request, if any. */
  meet(type: number, body: Uint8Array): Effect | undefined {
    this.#faults = this.#faults.filter(({ isEnded }) => !isEnded);
    const request = partsOf(type, body);
    return this.#faults.findLast((fault) => fault.meets(request))?.effect;
  }

  endAll(): void {
    for (const fault of this.#faults) fault.end();
    this.#faults = [];
  }
}

shareClasses({ TestingFault, FaultyRequests });

function typesOf(operation: TestingOperation | undefined): ReadonlySet<number> {
  const known = { ...OPERATIONS, write: WRITES.flatMap(codesOf), read: READS.flatMap(codesOf) };
  if (operation === undefined) return new Set(Object.values(known).flat());
  if (!Object.hasOwn(known, operation)) {
    throw new TypeError(`there is no operation ${String(operation)}, but ${Object.keys(known).join(', ')}`);
  }
  return new Set(known[operation]);
}

const codesOf = (operation: keyof typeof OPERATIONS): readonly number[] => OPERATIONS[operation];

/** Whether the request is a batch in which our client reads a tree. Its last four bytes are then its limit. */
export function isTreeBatch(type: number, body: Uint8Array): boolean {
  if (type !== OpCode.multiRead) return false;
  const reader = new JuteReader(Buffer.from(body));
  try {
    operations.multiRead.request.read(reader);
    return readReplyLimit(reader) !== undefined;
  } catch (error) {
    if (error instanceof MarshallingError) return false;
    throw error;
  }
}

/** A single request, or a transaction and its operations. */
type RequestParts = readonly { readonly type: number; readonly path: string }[];

function partsOf(type: number, body: Uint8Array): RequestParts {
  if (!ALL.has(type)) return [];
  const reader = new JuteReader(Buffer.from(body));
  try {
    if (type !== OpCode.multi && type !== OpCode.multiRead) return [{ type, path: reader.readRequiredString('path') }];
    const parts = operations.multi.request.read(reader).map((part) => ({ type: part.type, path: part.request.path }));
    return [...parts, ...parts.map(({ path }) => ({ type, path }))];
  } catch (error) {
    // The server itself reports a malformed request.
    if (error instanceof MarshallingError) return [];
    throw error;
  }
}

const ALL = typesOf(undefined);
