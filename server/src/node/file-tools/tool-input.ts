import { readdirSync, statSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { createGunzip } from 'node:zlib';
import { toError } from 'zookeeper-protocol-ts/internal';
import { decompressSnappy, SNAPPY_HEADER, SnappyError } from '../../storage/compression/snappy.ts';
import type { ReadableFile } from '../../storage/txn-log-reader.ts';
import { OpenedFile } from '../readable-file.ts';
import { folderPathOf } from './folder-argument.ts';
import { ToolError } from './tool-output.ts';

/**
 * Opens the input of a file tool: a file, a folder, a pipe (`<(zcat log.1.gz)`), or `-` for standard input. Detects
 * gzip and snappy from the contents, not the name.
 */

export interface ToolInput extends Disposable {
  /** For messages. */
  readonly name: string;
  readonly file: ReadableFile;
  /** Set if decompression stopped early. The file then holds the part that could be decompressed. */
  readonly problem: string | undefined;
}

/** @throws Error with a system code; ToolError for an empty file, such as a failed backup */
export async function openInput(path: string): Promise<ToolInput> {
  if (path === '-') return fromBytes('standard input', await buffer(process.stdin));
  // A pipe has no size, and can be read once only.
  if (!statSync(path).isFile()) return fromBytes(path, await readFile(path));
  const opened = new OpenedFile(path);
  if (opened.size > 0 && compressionOf(opened.readAt(0, MAGIC_BYTES)) === undefined) {
    return { name: path, file: opened, problem: undefined, [Symbol.dispose]: () => opened[Symbol.dispose]() };
  }
  using compressed = opened;
  return fromBytes(path, compressed.readAt(0, compressed.size));
}

/** Lists a folder, or its `version-2` subfolder if it has one. Undefined if the path is not a folder. */
export function filesIn(word: string): { readonly folder: string; readonly names: readonly string[] } | undefined {
  const path = folderPathOf(word);
  if (path === '-' || !statSync(path).isDirectory()) return undefined;
  const names = readdirSync(path);
  if (!names.includes('version-2')) return { folder: path, names };
  const folder = join(path, 'version-2');
  return { folder, names: readdirSync(folder) };
}

async function fromBytes(name: string, bytes: Uint8Array): Promise<ToolInput> {
  if (bytes.length === 0) throw new ToolError(`${name}: it is empty`);
  const { content, problem } = await decompress(name, bytes);
  const file = {
    size: content.length,
    readAt: (offset: number, length: number) => content.subarray(offset, offset + length),
  };
  return { name, file, problem, [Symbol.dispose]: () => undefined };
}

const MAGIC_BYTES = 8;
const GZIP_MAGIC = Buffer.from('1f8b', 'hex');

function compressionOf(start: Uint8Array): 'gzip' | 'snappy' | undefined {
  if (GZIP_MAGIC.equals(start.subarray(0, GZIP_MAGIC.length))) return 'gzip';
  return Buffer.from(start.subarray(0, MAGIC_BYTES)).equals(SNAPPY_HEADER.subarray(0, MAGIC_BYTES))
    ? 'snappy'
    : undefined;
}

async function decompress(
  name: string,
  bytes: Uint8Array,
): Promise<{ readonly content: Uint8Array; readonly problem: string | undefined }> {
  switch (compressionOf(bytes)) {
    case 'gzip':
      return gunzip(name, bytes);
    case 'snappy':
      try {
        return { content: decompressSnappy(bytes), problem: undefined };
      } catch (error) {
        if (error instanceof SnappyError) throw new ToolError(`${name}: it can't be decompressed: ${error.message}`);
        throw error;
      }
    default:
      return { content: bytes, problem: undefined };
  }
}

/** Keeps what comes before damage: a backup that was cut short still has most of its transactions. */
async function gunzip(name: string, bytes: Uint8Array): ReturnType<typeof decompress> {
  const chunks: Buffer[] = [];
  try {
    for await (const chunk of Readable.from([bytes]).pipe(createGunzip())) chunks.push(chunk);
    return { content: Buffer.concat(chunks), problem: undefined };
  } catch (error) {
    const reason = toError(error).message;
    return { content: Buffer.concat(chunks), problem: `${name}: it can't be decompressed to its end: ${reason}` };
  }
}
