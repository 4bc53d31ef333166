import { closeSync, ftruncateSync, openSync, rmSync, writeSync } from 'node:fs';
import { counterOf, epochOf, JuteReader, JuteWriter, txn, type Zxid } from 'zookeeper-protocol-ts';
import { DATA_FILE_MODE, keepPrivate } from 'zookeeper-protocol-ts/folder/internal';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import { LOG_HEADER_BYTES, paddedSize, writeLogEntry, writeLogHeader } from '../../storage/txn-log-format.ts';
import { readDamagedLog } from './damaged-log.ts';
import { openInput } from './tool-input.ts';
import { ToolError, ToolExit, type ToolOutput } from './tool-output.ts';
import { txnLine } from './txn-line.ts';

/**
 * Copies of a transaction log, as Apache ZooKeeper's `TxnLogToolkit` makes them: `--recover` with new checksums,
 * `--chop` up to a transaction. The log itself stays as it is. A copy that can't be finished is removed.
 */

export const LOG_TITLE = 'ZooKeeper Transactional Log File with dbid 0 txnlog format version 2';

export interface RecoveryOptions {
  /** Repairs all checksums without asking. */
  readonly isForced: boolean;
  /** All transactions are printed. */
  readonly isVerbose: boolean;
}

/** Writes `FILE.fixed`. Damage that leaves no recognizable record cannot be repaired. */
export async function recoverLog(
  path: string,
  { isForced, isVerbose }: RecoveryOptions,
  output: ToolOutput,
): Promise<number> {
  using input = await openInput(path);
  using copy = new LogCopy(`${path}.fixed`, { isNew: true, isPadded: true });
  output.print(LOG_TITLE);
  let mended = 0;
  let count = 0;
  for (const part of readDamagedLog(input.file, input.name)) {
    count++;
    if (part.kind === undefined) {
      copy.add(entryOf(part.bytes));
      if (isVerbose) output.print(lineOf(part.bytes));
      continue;
    }
    const { record, offset, endOffset, problem } = part;
    if (record === undefined) throw new ToolError(`${problem}. It can't be repaired`);
    output.print(`${isForced ? 'CRC FIXED' : 'CRC ERROR'} - ${lineOf(record)}`);
    const isMended = isForced || (await confirmRepair(output));
    if (isMended) mended++;
    copy.add(isMended ? entryOf(record) : input.file.readAt(offset, endOffset - offset));
    if (isVerbose) output.print(lineOf(record));
  }
  copy.finish();
  output.print(`EOF reached after ${count} txns.`);
  output.print(`Recovery file ${copy.path} has been written with ${mended} fixed CRC error(s)`);
  return ToolExit.OK;
}

async function confirmRepair({ ask }: ToolOutput): Promise<boolean> {
  for (;;) {
    const answer = await ask?.('Would you like to fix it (Yes/No/Abort) ? ');
    if (answer === undefined || /^a/i.test(answer)) throw new ToolError('Recovery aborted.');
    if (/^[yn]/i.test(answer)) return /^y/i.test(answer);
  }
}

/** Writes `FILE.choppedZXID`, with the transactions up to `upTo`. As in Apache's tool, a log without it is no failure. */
export async function chopLog(path: string, upTo: bigint, output: ToolOutput): Promise<number> {
  const { print } = output;
  using input = await openInput(path);
  using copy = new LogCopy(`${path}.chopped${upTo}`);
  print(LOG_TITLE);
  let count = 0;
  let last: Zxid | undefined;
  for (const part of readDamagedLog(input.file, input.name)) {
    if (part.kind !== undefined) throw new ToolError(part.problem);
    const { zxid, bytes } = part;
    const gap = last === undefined ? undefined : gapBetween(last, zxid);
    if (gap !== undefined) print(`There is ${gap} gap between ${last?.toString(16)} and ${zxid.toString(16)}`);
    if (zxid > upTo) break;
    copy.add(entryOf(bytes));
    last = zxid;
    count++;
  }
  if (last === upTo) {
    copy.finish();
    print(`Chopping at ${upTo.toString(16)} new log has ${count} records`);
  } else output.complain(`This log does not contain zxid ${upTo.toString(16)}`);
  return ToolExit.OK;
}

/** Within an epoch each transaction has the next number, and an epoch begins with 1. */
export function gapBetween(last: Zxid, next: Zxid): 'intra-epoch' | 'inter-epoch' | undefined {
  if (epochOf(next) === epochOf(last)) return counterOf(next) === counterOf(last) + 1 ? undefined : 'intra-epoch';
  return counterOf(next) === 1 ? undefined : 'inter-epoch';
}

function entryOf(record: Uint8Array): Uint8Array {
  const writer = new JuteWriter();
  writeLogEntry(writer, record);
  return writer.take();
}

const lineOf = (record: Uint8Array): string => txnLine(txn.read(new JuteReader(record)));

/** Apache ZooKeeper preallocates this many zero bytes at a time. */
const PREALLOCATE_BYTES = 64 * 1024 * 1024;

class LogCopy implements Disposable {
  readonly path: string;
  readonly #descriptor: number;
  readonly #isPadded: boolean;
  #bytes = 0;
  /** The file size, including the space that Apache ZooKeeper would preallocate. */
  #paddedBytes = LOG_HEADER_BYTES;
  #isFinished = false;

  constructor(path: string, { isNew = false, isPadded = false } = {}) {
    this.path = path;
    this.#isPadded = isPadded;
    this.#descriptor = openCopy(path, isNew);
    const header = new JuteWriter();
    writeLogHeader(header);
    this.#write(header.take());
  }

  /** Adds a transaction with its checksum. */
  add(entry: Uint8Array): void {
    this.#paddedBytes = paddedSize(this.#bytes, this.#paddedBytes, PREALLOCATE_BYTES);
    this.#write(entry);
  }

  #write(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length;) {
      at += writeSync(this.#descriptor, bytes, at, bytes.length - at, this.#bytes + at);
    }
    this.#bytes += bytes.length;
  }

  finish(): void {
    if (this.#isPadded) ftruncateSync(this.#descriptor, Math.max(this.#bytes, this.#paddedBytes));
    this.#isFinished = true;
  }

  [Symbol.dispose](): void {
    closeSync(this.#descriptor);
    if (!this.#isFinished) rmSync(this.path, { force: true });
  }
}

function openCopy(path: string, isNew: boolean): number {
  try {
    const descriptor = openSync(path, isNew ? 'wx' : 'w', DATA_FILE_MODE);
    keepPrivate(descriptor);
    return descriptor;
  } catch (error) {
    if (codeOf(error) !== 'EEXIST') throw error;
    throw new ToolError(`Recovery file ${path} already exists or not writable`);
  }
}
