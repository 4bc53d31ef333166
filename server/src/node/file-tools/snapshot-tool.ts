import { basename, join } from 'node:path';
import { performance } from 'node:perf_hooks';
import { type Stat, toHex, ZERO_ZXID } from 'zookeeper-protocol-ts';
import { VERSION } from '../../admin/version.ts';
import { parseSnapshotName, snapshotsIn } from '../../storage/snapshot-format.ts';
import { readSnapshot, type Snapshot } from '../../storage/snapshot-reader.ts';
import type { Znode } from '../../tree/znode.ts';
import { SystemMachine } from '../system-machine.ts';
import { compareSizes, MeasuredTree } from './snapshot-comparer.ts';
import { summaryLines } from './snapshot-summary.ts';
import { walk } from './snapshot-tree.ts';
import { parseTool } from './tool-arguments.ts';
import { filesIn, openInput } from './tool-input.ts';
import { printAll, ToolError, ToolExit, type ToolOutput, toErrorMessage } from './tool-output.ts';

/**
 * The command `zksnapshot`: shows what is in a snapshot, of this server or of Apache ZooKeeper, or compares two of
 * them. It takes the flags and prints the lines of Apache ZooKeeper's `SnapshotFormatter`, `SnapshotComparer` and
 * `SnapshotRecursiveSummary`. It reads only, and checks every checksum.
 */

const USAGE = `usage: zksnapshot [--data | --json] FILE...
       zksnapshot --compare FILE FILE
       zksnapshot FILE ZNODE DEPTH
       zksnapshot --left FILE --right FILE --bytes N --nodes N [--debug] [--interactive]
  Prints the znodes and sessions of a snapshot (version-2/snapshot.*). FILE may be compressed, a folder, or - for standard input.
  -d, --data  with the data, in base64, instead of its length
  --json      the sizes of the znodes, for ncdu
  --compare   lists what the second snapshot adds, removes and changes; exits with 1 if they differ
  With ZNODE and DEPTH: prints the subtree sizes down to DEPTH levels below ZNODE (0: all levels).
  --left, --right (-l, -r)  where the trees differ by more than N bytes (-b) or N znodes (-n)
  --debug, --interactive (-d, -i)  with --left and --right: shows every znode; asks what to show next
  -h, --help, --version`;

const FLAGS = {
  data: { type: 'boolean', short: 'd' },
  json: { type: 'boolean' },
  compare: { type: 'boolean' },
  left: { type: 'string', short: 'l' },
  right: { type: 'string', short: 'r' },
  bytes: { type: 'string', short: 'b' },
  nodes: { type: 'string', short: 'n' },
  debug: { type: 'boolean' },
  interactive: { type: 'boolean', short: 'i' },
  help: { type: 'boolean', short: 'h' },
  version: { type: 'boolean' },
} as const;

type Parsed = ReturnType<typeof parseTool<typeof FLAGS>>;

/** Runs the command. @returns the exit code */
export async function snapshotTool(words: readonly string[], output: ToolOutput): Promise<number> {
  try {
    const work = toWork(parseTool(words, FLAGS));
    if (work === undefined) {
      output.complain(USAGE);
      return ToolExit.BAD_INVOCATION;
    }
    try {
      return await work(output);
    } catch (error) {
      output.complain(toErrorMessage(error));
      return ToolExit.FAILED;
    }
  } catch (error) {
    output.complain(`${toErrorMessage(error)}\n${USAGE}`);
    return ToolExit.BAD_INVOCATION;
  }
}

type Work = (output: ToolOutput) => Promise<number>;

/** Selects the action for the arguments, or undefined if they fit none. @throws ToolError naming the invalid flag */
function toWork({ values: flags, positionals: paths }: Parsed): Work | undefined {
  if (flags.help || flags.version) return printLines(flags.help ? USAGE.split('\n') : [`zksnapshot ${VERSION}`]);
  const [first, second, third, ...rest] = paths;
  const { left, right, bytes, nodes } = flags;
  if ([left, right, bytes, nodes, flags.debug, flags.interactive].some((flag) => flag !== undefined)) {
    return paths.length > 0 || flags.json || flags.compare ? undefined : toComparison(flags);
  }
  if ([flags.data, flags.json, flags.compare].filter((isGiven) => isGiven).length > 1) {
    throw new ToolError('--data, --json and --compare exclude each other');
  }
  if (first === undefined) return undefined;
  if (flags.compare) {
    return second === undefined || third !== undefined
      ? undefined
      : async (output) => compare(await load(first), await load(second), output);
  }
  // Treat FILE ZNODE DEPTH as Apache ZooKeeper's summary tool does. A snapshot named by a bare number is unlikely.
  if (second?.startsWith('/') && third !== undefined && /^\d+$/.test(third) && rest.length === 0) {
    return async (output) => {
      await printAll(summaryLines((await load(first)).tree, second, Number(third)), output);
      return ToolExit.OK;
    };
  }
  return async (output) => {
    let exitCode: number = ToolExit.OK;
    for (const path of paths) {
      try {
        const snapshot = await load(path);
        await printAll(
          flags.json ? jsonLines(snapshot) : detailLines(snapshot, { withData: flags.data === true }),
          output,
        );
      } catch (error) {
        output.complain(toErrorMessage(error));
        exitCode = ToolExit.FAILED;
      }
    }
    return exitCode;
  };
}

const printLines =
  (lines: readonly string[]): Work =>
  async (output) => {
    await printAll(lines, output);
    return ToolExit.OK;
  };

/** Emulates Apache ZooKeeper's `SnapshotComparer`, which requires all four flags and uses `-d` for debug. */
function toComparison({ left, right, bytes, nodes, ...flags }: Parsed['values']): Work {
  const limits = [bytes, nodes].map((limit) => (/^\d+$/.test(limit ?? '') ? Number(limit) : undefined));
  const [bytesMax, nodesMax] = limits;
  if (left === undefined || right === undefined) throw new ToolError('--left and --right name two snapshots');
  if (bytesMax === undefined || nodesMax === undefined) throw new ToolError('--bytes and --nodes are two numbers');
  return async (output) => {
    output.print('Successfully parsed options!');
    const trees: MeasuredTree[] = [];
    for (const path of [left, right]) {
      const startedAt = performance.now();
      const { tree } = await load(path);
      const seconds = (performance.now() - startedAt) / 1000;
      output.print(`Deserialized snapshot in ${basename(path)} in ${seconds.toFixed(6)} seconds`);
      const measured = new MeasuredTree(tree);
      output.print(measured.timeLine);
      trees.push(measured);
    }
    const [before, after] = trees as [MeasuredTree, MeasuredTree];
    for (const measured of trees) await printAll([...measured.lines()], output);
    const isDebug = flags.debug === true || flags.data === true;
    const isInteractive = flags.interactive === true;
    await compareSizes(before, after, { bytes: bytesMax, nodes: nodesMax, isDebug, isInteractive }, output);
    return ToolExit.OK;
  };
}

/** Loads a snapshot under any file name, because backups rename them. For a folder, loads the newest. */
async function load(path: string): Promise<Snapshot> {
  const found = filesIn(path);
  const [newest] = snapshotsIn(found?.names ?? []);
  if (found !== undefined && newest === undefined) throw new ToolError(`${path}: there are no snapshots in it`);
  const file = found === undefined || newest === undefined ? path : join(found.folder, newest.name);
  using input = await openInput(file);
  if (input.problem !== undefined) throw new ToolError(input.problem);
  const name = basename(input.name);
  return readSnapshot(input.file, { name, zxid: parseSnapshotName(name)?.zxid ?? ZERO_ZXID, compression: 'none' });
}

function* detailLines({ tree, sessions, zxid }: Snapshot, { withData }: { withData: boolean }): Generator<string> {
  yield `ZNode Details (count=${tree.nodeCount}):`;
  // A fuzzy snapshot reflects transactions after the zxid in its name. Report the latest one, as Apache ZooKeeper does.
  let lastZxid = zxid;
  for (const [node, path] of walk(tree)) {
    for (const seen of [tree.mzxid(node), tree.pzxid(node)]) if (seen > lastZxid) lastZxid = seen;
    yield '----';
    yield path;
    const stat = tree.stat(node);
    yield `  cZxid = ${padded(stat.czxid)}`;
    yield `  ctime = ${formatTime(stat.ctime)}`;
    yield `  mZxid = ${padded(stat.mzxid)}`;
    yield `  mtime = ${formatTime(stat.mtime)}`;
    yield `  pZxid = ${padded(stat.pzxid)}`;
    yield `  cversion = ${tree.cversion(node)}`;
    yield `  dataVersion = ${stat.version}`;
    yield `  aclVersion = ${stat.aversion}`;
    yield `  ephemeralOwner = ${padded(tree.owner(node))}`;
    if (withData) yield `  data = ${Buffer.from(tree.data(node) ?? []).toString('base64')}`;
    else yield `  dataLength = ${stat.dataLength}`;
  }
  yield '----';
  yield 'Session Details (sid, timeout, ephemeralCount):';
  for (const [sessionId, timeoutMs] of sessions) {
    yield `${padded(sessionId)}, ${timeoutMs}, ${tree.ephemeralsOf(sessionId).length}`;
  }
  yield '----';
  yield `Last zxid: ${toHex(lastZxid)}`;
}

/** What ncdu reads: `[1, 0, about, [znode, child…]]`. */
function* jsonLines({ tree }: Snapshot): Generator<string> {
  yield `[1,0,${JSON.stringify({ progname: 'zksnapshot', progver: '0.01', timestamp: Date.now() })}`;
  let inode = 1000;
  const open: string[] = [];
  for (const [node, path] of walk(tree)) {
    let ends = '';
    while (open.length > 0 && !isBelow(path, open.at(-1) ?? '')) {
      open.pop();
      ends += ']';
    }
    const name = path === '/' ? '/' : path.slice(path.lastIndexOf('/') + 1);
    const size = tree.stat(node).dataLength;
    const isLeaf = tree.numChildren(node) === 0;
    const entry = JSON.stringify({ name, asize: size, dsize: size, dev: 0, ino: ++inode });
    yield `${ends},${isLeaf ? '' : '['}${entry}`;
    if (!isLeaf) open.push(path);
  }
  yield `${']'.repeat(open.length)}]`;
}

const isBelow = (path: string, above: string): boolean => path.startsWith(above === '/' ? '/' : `${above}/`);

async function compare(before: Snapshot, after: Snapshot, output: ToolOutput): Promise<number> {
  const differences: string[] = [];
  for (const [node, path] of walk(before.tree)) {
    const other = after.tree.find(path);
    if (other === undefined) differences.push(`- ${path}`);
    else for (const change of changesOf(path, fieldsOf(before, node), fieldsOf(after, other))) differences.push(change);
  }
  for (const [, path] of walk(after.tree)) if (before.tree.find(path) === undefined) differences.push(`+ ${path}`);
  const sessions = new Set([...before.sessions.keys(), ...after.sessions.keys()]);
  for (const sessionId of sessions) {
    const [was, is] = [before.sessions.get(sessionId), after.sessions.get(sessionId)];
    if (was === is) continue;
    const name = `session ${toHex(sessionId)}`;
    if (is === undefined) differences.push(`- ${name}`);
    else differences.push(was === undefined ? `+ ${name}, ${is} ms` : `~ ${name} timeout: ${was} → ${is} ms`);
  }
  await printAll(differences, output);
  const [from, to] = [before, after].map(
    ({ tree, zxid }) => `zxid ${toHex(zxid)}, ${tree.nodeCount} znodes, digest ${toHex(tree.digest)}`,
  );
  output.print(`${differences.length} differences between ${from} and ${to}`);
  return differences.length === 0 ? ToolExit.OK : ToolExit.FAILED;
}

type Fields = ReadonlyMap<string, string>;

function fieldsOf({ tree }: Snapshot, node: Znode): Fields {
  const { numChildren: _, ...stat }: Stat = tree.stat(node);
  const fields = new Map<string, string>();
  for (const [name, value] of Object.entries(stat))
    fields.set(name, typeof value === 'bigint' ? toHex(value) : String(value));
  fields.set('cversion', String(tree.cversion(node)));
  fields.set('ephemeralOwner', toHex(tree.owner(node)));
  fields.set('acl', JSON.stringify(tree.aclOf(node)));
  fields.set('data', Buffer.from(tree.data(node) ?? []).toString('base64'));
  return fields;
}

function changesOf(path: string, before: Fields, after: Fields): string[] {
  const changes: string[] = [];
  for (const [name, was] of before) {
    const is = after.get(name);
    if (is !== was) changes.push(`~ ${path} ${name}: ${was} → ${is}`);
  }
  return changes;
}

/** Apache ZooKeeper's `%#016x`: at least 16 characters, including the prefix. */
const padded = (id: bigint): string => `0x${BigInt.asUintN(64, id).toString(16).padStart(14, '0')}`;

const machine = new SystemMachine();
const formatTime = (ms: number): string => machine.formatTime(ms);
