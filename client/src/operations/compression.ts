/**
 * Compresses data on writes and decompresses it on reads (Curator's `CompressionProvider`). A znode does not record
 * whether it is compressed. Writers and readers must agree, per call or for the whole client.
 */
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { ZooKeeperError } from '../errors/errors.ts';
import { toOwnBytes } from '../zookeeper/arguments.ts';

export interface CompressionProvider {
  /** @param path as the caller gave it */
  compress(path: string, data: Uint8Array): Uint8Array | Promise<Uint8Array>;
  /** Must throw, and not return garbage, for data that `compress` cannot have produced. */
  decompress(path: string, data: Uint8Array): Uint8Array | Promise<Uint8Array>;
}

export interface Compression {
  readonly provider: CompressionProvider;
  /** Whether calls compress by default. */
  readonly isDefault: boolean;
}

/** The client settings that compression needs. */
export interface CompressionScope {
  readonly compression: Compression;
  readonly defaultData: Uint8Array;
}

/** A znode's data is not what it was expected to be: not compressed, or damaged. */
export class DataInconsistencyError extends ZooKeeperError {
  override readonly name = 'DataInconsistencyError';
  override readonly code = 'DATA_INCONSISTENCY';
}

shareClasses({ DataInconsistencyError });

/**
 * Returns the bytes to store. Uncompressed data is returned synchronously, so that requests are sent in call order.
 * @throws InvalidArgumentError if it is neither bytes nor a string
 */
export function toStored(
  { compression, defaultData }: CompressionScope,
  path: string,
  { data, compressed = compression.isDefault }: StoredData,
): Uint8Array | Promise<Uint8Array> {
  const bytes = toGiven({ defaultData }, data);
  return compressed ? compression.provider.compress(path, bytes) : bytes;
}

/**
 * A copy of the data as bytes, or of the client's default data.
 * @throws InvalidArgumentError if it is neither bytes nor a string
 */
export const toGiven = (
  { defaultData }: Pick<CompressionScope, 'defaultData'>,
  data: Uint8Array | string | undefined,
): Uint8Array => toOwnBytes(data ?? defaultData);

/** The data that a caller passes to a write. */
export interface StoredData {
  /** Strings are written in UTF-8. The client's default data when absent. */
  readonly data?: Uint8Array | string | undefined;
  /** Write it compressed. False by default, unless compression is enabled for the whole client. */
  readonly compressed?: boolean | undefined;
}

/**
 * Decompresses stored data. Empty data is returned as it is.
 * @throws DataInconsistencyError if it was not compressed, or is damaged
 */
export async function fromStored(
  { compression }: Pick<CompressionScope, 'compression'>,
  path: string,
  stored: Buffer,
): Promise<Buffer> {
  if (stored.length === 0) return stored;
  try {
    return Buffer.from(await compression.provider.decompress(path, stored));
  } catch (cause) {
    throw new DataInconsistencyError(`the data can't be decompressed: ${path}`, { path, cause });
  }
}
