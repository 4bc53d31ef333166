/** Compression with gzip, by node:zlib (Curator's `GzipCompressionProvider`; each reads what the other wrote). */
import { promisify } from 'node:util';
// Its functions are looked up at each call, because the simulator may wrap them later.
import zlib from 'node:zlib';
import { shareClasses } from 'zookeeper-protocol-ts/internal';
import { checkOptions, optionNames } from '../checks/option-checks.ts';
import { InvalidArgumentError } from '../errors/errors.ts';
import type { CompressionProvider } from './compression.ts';

/** A few compressed kilobytes can expand to gigabytes. */
const DATA_BYTES_MAX_DEFAULT = 64 * 1024 * 1024;

const OPTIONS = optionNames<'dataBytesMax'>({ dataBytesMax: true });

/** Compresses with gzip, in the format that Curator reads and writes. */
export class GzipCompressionProvider implements CompressionProvider {
  readonly #dataBytesMax: number;

  /** @param options `dataBytesMax`: the size limit of decompressed data; 64 MiB by default */
  constructor(options: { readonly dataBytesMax?: number | undefined } = {}) {
    checkOptions('new GzipCompressionProvider(options)', options, OPTIONS);
    const { dataBytesMax = DATA_BYTES_MAX_DEFAULT } = options;
    if (!(Number.isInteger(dataBytesMax) && dataBytesMax > 0)) {
      throw new InvalidArgumentError('dataBytesMax', `${String(dataBytesMax)} is not a whole number of bytes`);
    }
    this.#dataBytesMax = dataBytesMax;
  }

  compress(_path: string, data: Uint8Array): Promise<Uint8Array> {
    return promisify(zlib.gzip)(data);
  }

  decompress(_path: string, data: Uint8Array): Promise<Uint8Array> {
    return promisify<Uint8Array, zlib.ZlibOptions, Buffer>(zlib.gunzip)(data, { maxOutputLength: this.#dataBytesMax });
  }
}

shareClasses({ GzipCompressionProvider });
