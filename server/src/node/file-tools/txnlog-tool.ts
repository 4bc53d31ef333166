import { readdirSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { JuteReader, toHex, txn, type Zxid } from 'zookeeper-protocol-ts';
import { codeOf } from 'zookeeper-protocol-ts/internal';
import { VERSION } from '../../admin/version.ts';
import { logsInOrder } from '../../storage/log-replay.ts';
import { zxidOfRecord } from '../../storage/txn-log-format.ts';
import type { TxnLogEnd } from '../../storage/txn-log-reader.ts';
import { OpenedFile } from '../readable-file.ts';
import { type LogPart, readDamagedLog } from './damaged-log.ts';
import { chopLog, gapBetween, LOG_TITLE, recoverLog } from './log-copy.ts';
import { parseTool } from './tool-arguments.ts';
import { filesIn, openInput, type ToolInput } from './tool-input.ts';
import { printAll, ToolError, ToolExit, type ToolOutput, toErrorMessage } from './tool-output.ts';
import { txnLine } from './txn-line.ts';

/**
 * The `zktxnlog` command prints transaction logs of this server or of Apache ZooKeeper. It has the flags and output
 * format of `TxnLogToolkit`. It never changes a log: it truncates and repairs copies.
 */

const USAGE = `usage: zktxnlog [--verify | --follow] FILE...
       zktxnlog --recover [--yes] [--verbose] FILE
       zktxnlog --chop --zxid ZXID FILE
  Prints the transactions of logs (version-2/log.*), one a line. FILE may be compressed, a folder, or - for standard input.
  --verify       prints one line a file: how many transactions there are, and whether the file is sound
  --follow       keeps printing as the server writes, also from later logs, until it is interrupted
  -r, --recover  writes FILE.fixed, and asks before it corrects each checksum; -y corrects all of them
  -v, --verbose  with --recover, prints all transactions, not only the damaged ones
  -c, --chop     writes FILE.choppedZXID, with the transactions up to -z ZXID
  -d, --dump     prints the transactions (the default)
  -h, --help, --version`;

const FLAGS = {
  verify: { type: 'boolean' },
  follow: { type: 'boolean' },
  recover: { type: 'boolean', short: 'r' },
  yes: { type: 'boolean', short: 'y' },
  verbose: { type: 'boolean', short: 'v' },
  chop: { type: 'boolean', short: 'c' },
  zxid: { type: 'string', short: 'z' },
  dump: { type: 'boolean', short: 'd' },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean' },
} as const;

type Parsed = ReturnType<typeof parseTool<typeof FLAGS>>;

/** The polling interval of `--follow`. */
const FOLLOW_EVERY_MS = 200;

/** Runs the command. @returns the exit code */
export async function txnlogTool(words: readonly string[], output: ToolOutput): Promise<number> {
  let parsed: Parsed;
  try {
    parsed = parseTool(words, FLAGS);
  } catch (error) {
    return refuse(output, toErrorMessage(error));
  }
  const { values: flags, positionals: paths } = parsed;
  const [path, ...others] = paths;
  if (flags.help || flags.version) {
    await printAll(flags.help ? USAGE.split('\n') : [`zktxnlog ${VERSION}`], output);
    return ToolExit.OK;
  }
  const modes = [flags.verify, flags.follow, flags.recover, flags.chop].filter((isGiven) => isGiven === true);
  if (modes.length > 1) return refuse(output);
  if (flags.recover || flags.chop) return copy(parsed, output);
  if (path === undefined) return refuse(output);
  if (flags.follow && others.length > 0) return refuse(output, 'one file at a time');
  if (flags.follow && path === '-') return refuse(output, 'standard input can only be read');
  if (flags.follow) return attempt(output, () => follow(path, output));
  return readAll(paths, flags.verify === true ? verify : dump, output);
}

/** The exit code of `TxnLogToolkit` for a file that is not a log. Its other failures have 1, also invalid arguments. */
const NOT_A_LOG = 2;

/** Runs `--recover` or `--chop`, with the exit codes of `TxnLogToolkit`. */
async function copy({ values: flags, positionals: [path, ...others] }: Parsed, output: ToolOutput): Promise<number> {
  const { yes: isForced = false, verbose: isVerbose = false, zxid = '' } = flags;
  try {
    if (path === undefined || others.length > 0) throw new ToolError(`name one file\n${USAGE}`);
    if (path === '-') throw new ToolError(`standard input can only be read\n${USAGE}`);
    if (flags.recover) return await recoverLog(path, { isForced, isVerbose }, output);
    if (!/^(\d+|0x[0-9a-f]+)$/i.test(zxid)) throw new ToolError(`--chop needs --zxid, in decimal or as 0x…\n${USAGE}`);
    return await chopLog(path, BigInt(zxid), output);
  } catch (error) {
    output.complain(toErrorMessage(error));
    return codeOf(error) === 'LOG_UNREADABLE' ? NOT_A_LOG : ToolExit.FAILED;
  }
}

function refuse({ complain }: ToolOutput, problem?: string): number {
  complain(problem === undefined ? USAGE : `${problem}\n${USAGE}`);
  return ToolExit.BAD_INVOCATION;
}

async function attempt(output: ToolOutput, work: () => Promise<number>): Promise<number> {
  try {
    return await work();
  } catch (error) {
    output.complain(toErrorMessage(error));
    return ToolExit.FAILED;
  }
}

type Reading = (input: ToolInput, output: ToolOutput) => Promise<number>;

/** Reads the files in order, and continues after a file fails. */
async function readAll(paths: readonly string[], reading: Reading, output: ToolOutput): Promise<number> {
  let exitCode: number = ToolExit.OK;
  for (const path of paths) {
    const failed = await attempt(output, async () => {
      for (const file of logsAt(path)) {
        const outcome = await attempt(output, async () => {
          using input = await openInput(file);
          const code = await reading(input, output);
          if (input.problem === undefined) return code;
          throw new ToolError(input.problem);
        });
        exitCode ||= outcome;
      }
      return ToolExit.OK;
    });
    exitCode ||= failed;
  }
  return exitCode;
}

/**
 * The logs of a folder, oldest first, or the file itself. Skips an empty last log, which a server may have just
 * created.
 */
function logsAt(path: string): string[] {
  const found = filesIn(path);
  if (found === undefined) return [path];
  const logs = logsInOrder(found.names).map((name) => join(found.folder, name));
  const last = logs.at(-1);
  if (last !== undefined && statSync(last).size === 0) logs.pop();
  if (logs.length === 0) throw new ToolError(`${path}: there are no transaction logs in it`);
  return logs;
}

async function dump({ file, name }: ToolInput, output: ToolOutput): Promise<number> {
  output.print(LOG_TITLE);
  const { end, count, isSound } = await printParts(readDamagedLog(file, name), output);
  if (end.kind === 'torn') output.print(`the remains of an unfinished write at byte ${end.offset}: ${end.problem}`);
  output.print(`EOF reached after ${count} txns.`);
  return isSound ? ToolExit.OK : ToolExit.FAILED;
}

interface Printed {
  readonly end: TxnLogEnd;
  /** The number of transactions, damaged ones included. */
  readonly count: number;
  readonly isSound: boolean;
}

async function printParts(parts: Generator<LogPart, TxnLogEnd>, output: ToolOutput): Promise<Printed> {
  let count = 0;
  let isSound = true;
  for (let next = parts.next(); ; next = parts.next()) {
    if (next.done === true) return { end: next.value, count, isSound };
    const { lines, problem } = toLines(next.value);
    if (problem !== undefined) {
      isSound = false;
      output.complain(problem);
    }
    if (next.value.kind === undefined || next.value.record !== undefined) count++;
    await printAll(lines, output);
  }
}

interface Lines {
  readonly lines: readonly string[];
  readonly problem?: string;
}

/** A transaction with a wrong checksum is printed twice, first with a mark, as Apache ZooKeeper does. */
function toLines(part: LogPart): Lines {
  if (part.kind === undefined) return decoded(part.bytes, part.zxid);
  const { record, offset, endOffset, problem } = part;
  if (record === undefined)
    return { lines: [`CRC ERROR - bytes ${offset} to ${endOffset - 1} can't be read`], problem };
  const { lines } = decoded(record, zxidOfRecord(record));
  return { lines: lines.flatMap((line) => [`CRC ERROR - ${line}`, line]), problem };
}

/** Reports a transaction that cannot be decoded, so that reading can continue. */
function decoded(record: Uint8Array, zxid: Zxid): Lines {
  try {
    return { lines: [txnLine(txn.read(new JuteReader(record)))] };
  } catch (error) {
    const problem = `transaction ${toHex(zxid)} can't be decoded: ${toErrorMessage(error)}`;
    return { lines: [problem], problem };
  }
}

async function verify({ file, name }: ToolInput, { print, complain }: ToolOutput): Promise<number> {
  const parts = readDamagedLog(file, name);
  const problems: string[] = [];
  let first: Zxid | undefined;
  let last: Zxid | undefined;
  let count = 0;
  let isAfterDamage = false;
  let next = parts.next();
  for (; next.done !== true; next = parts.next()) {
    const part = next.value;
    const { problem } = toLines(part);
    if (problem !== undefined) problems.push(problem);
    if (part.kind === undefined) {
      const isMissing =
        last !== undefined && !isAfterDamage && part.zxid > last && gapBetween(last, part.zxid) === 'intra-epoch';
      if (isMissing)
        problems.push(`${name} at byte ${part.offset}: transactions are missing before ${toHex(part.zxid)}`);
      first ??= part.zxid;
      last = part.zxid;
      count++;
    }
    isAfterDamage = part.kind !== undefined;
  }
  for (const problem of problems) complain(problem);
  const { value: end } = next;
  const range = first === undefined || last === undefined ? '' : `, ${toHex(first)} to ${toHex(last)}`;
  const tail = end.kind === 'clean' ? 'sound' : `sound up to the remains of an unfinished write at byte ${end.offset}`;
  const places = `damaged in ${problems.length} ${problems.length === 1 ? 'place' : 'places'}`;
  print(
    `${name.startsWith('/dev/') ? name : basename(name)}: ${count} transactions${range}: ${problems.length === 0 ? tail : places}`,
  );
  return problems.length === 0 ? ToolExit.OK : ToolExit.FAILED;
}

/** Follows a growing log. Its end may look torn during a write, so the next poll resumes there. */
async function follow(path: string, output: ToolOutput): Promise<number> {
  let file = logsAt(path).at(-1) ?? path;
  let from = 0;
  while (output.signal?.aborted !== true) {
    const next = nextLog(file);
    // If the next file existed before this read, this file is complete.
    from = await followTo(file, from, output);
    if (next === undefined) {
      await sleep(FOLLOW_EVERY_MS);
    } else {
      file = next;
      from = 0;
    }
  }
  return ToolExit.OK;
}

/** @returns where the transactions end now */
async function followTo(path: string, from: number, output: ToolOutput): Promise<number> {
  using file = new OpenedFile(path);
  const { end } = await printParts(readDamagedLog(file, path, from), output);
  return end.offset;
}

function nextLog(path: string): string | undefined {
  const logs = logsInOrder(readdirSync(dirname(path)));
  const at = logs.indexOf(basename(path));
  const next = at === -1 ? undefined : logs[at + 1];
  return next === undefined ? undefined : join(dirname(path), next);
}
