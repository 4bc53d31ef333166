/** The commands that change znodes: `create`, `set`, `delete`, `deleteall`. */
import { readFile } from 'node:fs/promises';
import type { ZooKeeper } from 'zookeeper-client-ts';
import { parseConnectString } from 'zookeeper-client-ts/internal';
import { CreateMode } from 'zookeeper-protocol-ts';
import { parseAcl } from './acl-text.ts';
import { type Commands, firstWord, type SessionAccess, versionFlag, wholeNumber } from './command.ts';
import { CommandError } from './command-error.ts';
import { fromBase64 } from './data-text.ts';
import { statLines } from './stat-text.ts';
import { readSubtree } from './subtree.ts';

const CREATE_USAGE = '[-s] [-e] [-c] [-t ttl] path [data] [acl]';
const SET_USAGE = '[-s] [-v version] path data';

export const writeCommands: Commands = {
  create: {
    kind: 'session',
    usage: CREATE_USAGE,
    notes: ['-file file  the data are in a file; - is standard input'],
    flags: { s: 'switch', e: 'switch', c: 'switch', t: 'value', file: 'value' },
    words: { min: 1, max: 3 },
    async run(typed, { zookeeper, readInput }) {
      const { words, flags } = typed;
      const file = flags.get('file');
      if (file !== undefined && words.length > 2) throw new CommandError(`create ${CREATE_USAGE}`);
      const [data, acl] = file === undefined ? words.slice(1) : [await readData(file, readInput), words[1]];
      const { path, stat } = await zookeeper.create(firstWord(typed), {
        ...modeAndTtl(flags),
        data,
        acl: acl === undefined ? undefined : parseAcl(acl),
      });
      return { err: [`Created ${path}`], json: { path, stat } };
    },
  },
  set: {
    kind: 'session',
    usage: SET_USAGE,
    notes: ['-b  the data are in base64', '-file file  the data are in a file; - is standard input'],
    flags: { s: 'switch', v: 'value', b: 'switch', file: 'value' },
    words: { min: 1, max: 2 },
    async run(typed, { zookeeper, readInput }) {
      const path = firstWord(typed);
      const file = typed.flags.get('file');
      const [, word] = typed.words;
      if ((file === undefined) === (word === undefined)) throw new CommandError(`set ${SET_USAGE}`);
      const given = file === undefined ? (word ?? '') : await readData(file, readInput);
      const data = typed.flags.has('b') ? fromBase64(given.toString()) : given;
      const stat = await zookeeper.setData(path, data, { version: versionFlag(typed) });
      return { out: typed.flags.has('s') ? statLines(stat) : [], json: { path, stat } };
    },
  },
  delete: {
    kind: 'session',
    usage: '[-v version] path',
    flags: { v: 'value' },
    words: { min: 1, max: 1 },
    async run(typed, { zookeeper }) {
      const path = firstWord(typed);
      await zookeeper.delete(path, { version: versionFlag(typed) });
      return { json: { path } };
    },
  },
  deleteall: {
    kind: 'session',
    usage: 'path [-b batch size]',
    flags: { b: 'value' },
    words: { min: 1, max: 1 },
    async run(typed, { zookeeper, frameBytesMax = Infinity }) {
      const path = firstWord(typed);
      const batchSize = wholeNumber(typed.flags.get('b') ?? String(BATCH_SIZE), '-b argument must be an int value');
      if (batchSize < 1) throw new CommandError('-b argument must be at least 1');
      const subtree = await readSubtree(zookeeper, path);
      const batches = toBatches([...subtree.keys()].reverse(), {
        size: batchSize,
        bytesMax: Math.min(BATCH_BYTES_MAX, frameBytesMax - HEADER_BYTES),
        chroot: parseConnectString(zookeeper.connectString).chroot,
      });
      const areAllGone = await deleteInBatches(zookeeper, batches);
      if (!areAllGone) throw new CommandError('Failed to delete some node(s) in the subtree!');
      return { json: { path, deleted: subtree.size } };
    },
  },
};

/** Reads the exact bytes of a file, or of standard input for `-`. */
export async function readData(file: string, readInput: SessionAccess['readInput']): Promise<Buffer> {
  if (file === '-') {
    if (readInput === undefined) throw new CommandError('-file -: standard input has the commands');
    return readInput();
  }
  return readFile(file).catch((cause: Error) => {
    throw new CommandError(`Error processing ${file}: ${cause.message}`);
  });
}

/**
 * How many znodes one transaction deletes, and how many transactions are under way at once: Apache ZooKeeper's numbers.
 */
const BATCH_SIZE = 1000;
const BATCHES_IN_FLIGHT_MAX = 10;

/**
 * A transaction of long paths has fewer of them: the servers refuse one that is larger than `jute.maxbuffer`, 1 MiB by
 * default.
 */
const BATCH_BYTES_MAX = 512 * 1024;

function toBatches(
  paths: readonly string[],
  { size, bytesMax, chroot }: { size: number; bytesMax: number; chroot: string },
): string[][] {
  const batches: string[][] = [];
  let bytes = Number.POSITIVE_INFINITY;
  for (const path of paths) {
    bytes += Buffer.byteLength(chroot + path) + DELETE_BYTES;
    const batch = batches.at(-1);
    if (batch !== undefined && batch.length < size && bytes <= bytesMax) {
      batch.push(path);
    } else {
      batches.push([path]);
      bytes = Buffer.byteLength(chroot + path) + DELETE_BYTES;
    }
  }
  return batches;
}

/** The size of a delete in a transaction, without its path. */
const DELETE_BYTES = 17;
/** The size of a transaction without operations. */
const HEADER_BYTES = 17;

/** Deletes from the leaves up, one transaction per batch. Sends no further batches after a failure. */
async function deleteInBatches(zookeeper: ZooKeeper, batches: readonly string[][]): Promise<boolean> {
  for (let at = 0; at < batches.length; at += BATCHES_IN_FLIGHT_MAX) {
    const underWay = batches
      .slice(at, at + BATCHES_IN_FLIGHT_MAX)
      .map((paths) => zookeeper.multi(paths.map((path) => ({ kind: 'delete', path }))));
    const outcomes = await Promise.allSettled(underWay);
    if (outcomes.some(({ status }) => status === 'rejected')) return false;
  }
  return true;
}

/** 40 bits on disk. */
const TTL_MS_MAX = 0xff_ffff_ffff;

function modeAndTtl(flags: ReadonlyMap<string, string>): { mode: CreateMode; ttlMs?: number } {
  const isSequential = flags.has('s');
  const isEphemeral = flags.has('e');
  const isContainer = flags.has('c');
  const ttl = flags.get('t');
  if (isContainer && (isEphemeral || isSequential)) {
    throw new CommandError('-c cannot be combined with -s or -e. Containers cannot be ephemeral or sequential.');
  }
  if (ttl !== undefined) {
    const ttlMs = wholeNumber(ttl, '-t argument must be a long value');
    if (isEphemeral) throw new CommandError('TTLs cannot be used with Ephemeral znodes');
    if (isContainer) throw new CommandError('TTLs cannot be used with Container znodes');
    if (ttlMs < 1 || ttlMs > TTL_MS_MAX) {
      throw new CommandError(`ttl must be positive and cannot be larger than: ${TTL_MS_MAX}`);
    }
    return { mode: isSequential ? CreateMode.PERSISTENT_SEQUENTIAL_WITH_TTL : CreateMode.PERSISTENT_WITH_TTL, ttlMs };
  }
  if (isContainer) return { mode: CreateMode.CONTAINER };
  if (isEphemeral) return { mode: isSequential ? CreateMode.EPHEMERAL_SEQUENTIAL : CreateMode.EPHEMERAL };
  return { mode: isSequential ? CreateMode.PERSISTENT_SEQUENTIAL : CreateMode.PERSISTENT };
}
