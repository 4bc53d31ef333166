/** A znode as a value. Watch streams emit it, and tests can build one without a server. */
import { NO_SESSION, type Stat, toZxid } from 'zookeeper-protocol-ts';
import { shareClasses, toJson, withJson } from 'zookeeper-protocol-ts/internal';
import { checkOptions, nameOfKind } from '../checks/option-checks.ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import { checkPath } from '../zookeeper/arguments.ts';

/** A znode in logs. */
export interface ZnodeJson {
  readonly path: string;
  /** As text where it is UTF-8. */
  readonly data: string;
  /** Present only if the data is not valid UTF-8. */
  readonly encoding?: 'base64';
  /** With zxids and session ids as decimal numbers in text. */
  readonly stat: Readonly<Record<string, unknown>>;
}

/** A znode as it was when it was read. */
export class Znode {
  /** The path relative to the namespace. */
  readonly path: string;
  /** Empty if the znode has no data. */
  readonly data: Buffer;
  readonly stat: Stat;

  constructor(path: string, { data, stat }: { readonly data: Buffer; readonly stat: Stat }) {
    this.path = path;
    this.data = data;
    this.stat = stat;
  }

  /**
   * Builds a znode without a server, for tests: `Znode.of('/settings', { limit: 10 })`.
   * @param data text and bytes as they are, anything else as JSON; no data by default
   * @param stat the fields to set. Others are 0, and `dataLength` is the length of the data
   * @throws InvalidArgumentError if the path is invalid, or JSON can't hold the data
   */
  static of(path: string, data?: unknown, stat: Partial<Stat> = {}): Znode {
    checkOptions('Znode.of(path, data, stat)', stat, new Set([...Object.keys(NEW_STAT), 'dataLength']));
    for (const [name, value] of Object.entries(stat)) {
      if (typeof value === 'string') throw new InvalidArgumentError(`stat.${name}`, 'a number is needed, not a string');
    }
    const bytes = toData(data);
    return new Znode(checkPath(path), {
      data: bytes,
      stat: withJson({ ...NEW_STAT, dataLength: bytes.length, ...stat }),
    });
  }

  /** The data as UTF-8. */
  text(): string {
    return this.data.toString();
  }

  /** The same as {@link text}. So `Number(node)` and `String(node)` read the data. */
  toString(): string {
    return this.text();
  }

  /** The data as JSON. @throws SyntaxError that names path and version */
  json(): unknown {
    try {
      return JSON.parse(this.text());
    } catch (cause) {
      // It throws nothing else.
      const { message } = cause as SyntaxError;
      throw new SyntaxError(`${this.path}, version ${this.stat.version}, has no JSON: ${message}`, { cause });
    }
  }

  /** For `JSON.stringify`. Optional, so that an object with the other members can stand in for a znode. */
  toJSON?(): ZnodeJson {
    const text = this.text();
    const isText = Buffer.from(text).equals(this.data);
    return {
      path: this.path,
      ...(isText ? { data: text } : { data: this.data.toString('base64'), encoding: 'base64' }),
      stat: toJson.call(this.stat),
    };
  }
}

shareClasses({ Znode });

const NEW_STAT: Stat = {
  czxid: toZxid(0n),
  mzxid: toZxid(0n),
  ctime: 0,
  mtime: 0,
  version: 0,
  cversion: 0,
  aversion: 0,
  ephemeralOwner: NO_SESSION,
  dataLength: 0,
  numChildren: 0,
  pzxid: toZxid(0n),
};

function toData(value: unknown): Buffer {
  if (value === undefined) return Buffer.alloc(0);
  if (typeof value === 'string' || value instanceof Uint8Array) return Buffer.from(value);
  let json: string | undefined;
  try {
    json = JSON.stringify(value);
  } catch (cause) {
    throw new InvalidArgumentError('data', `it can't be JSON: ${String(cause)}`, { cause });
  }
  if (json === undefined) throw new InvalidArgumentError('data', `JSON has no words for ${nameOfKind(value)}`);
  return Buffer.from(json);
}
