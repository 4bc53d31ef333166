import {
  ErrorCode,
  type JuteWriter,
  MarshallingError,
  OpCode,
  operations,
  Permission,
  type SessionId,
  STAT_BYTES,
} from 'zookeeper-protocol-ts';
import { readReplyLimit } from 'zookeeper-protocol-ts/internal';
import type { DataTree } from '../tree/data-tree.ts';
import { isAllowed, userOf, withoutHashes } from '../tree/permissions.ts';
import { mayRead } from '../tree/read-access.ts';
import { type Traffic, ZnodePath } from '../tree/znode-path.ts';
import type { WatchTable } from '../watch/watch-table.ts';
import { addWatch, checkWatches, removeWatches, WATCH_REFUSED } from './change-watches.ts';
import { answerContainerQuestion, isContainerQuestion } from './container-question.ts';
import { multiRead } from './multi-read.ts';
import type { ClientRequest, Origin } from './request.ts';

/**
 * Executes a read or a connection-level request. A read sets its watch in the same step, so the watch can't miss a
 * change.
 * @param areAllOurs whether no member of the ensemble is Apache's
 * @returns the error code; the caller must drop the written body unless it is OK
 */
export function read<O extends Origin>(
  request: ClientRequest<O>,
  tree: DataTree,
  watches: WatchTable<O>,
  writer: JuteWriter,
  traffic?: Traffic,
  areAllOurs = false,
): ErrorCode {
  try {
    switch (request.type) {
      case OpCode.exists:
        return exists(request, tree, watches, writer, traffic, areAllOurs);
      case OpCode.getData:
        return getData(request, tree, watches, writer, traffic);
      case OpCode.getChildren:
      case OpCode.getChildren2:
        return getChildren(request, tree, watches, writer, traffic);
      case OpCode.getACL:
        return getAcl(request, tree, writer);
      case OpCode.multiRead: {
        const reads = operations.multiRead.request.read(request.body);
        operations.multiRead.response.write(
          writer,
          multiRead(reads, tree, request.origin, readReplyLimit(request.body)),
        );
        return ErrorCode.OK;
      }
      case OpCode.getEphemerals:
        return getEphemerals(request, tree, writer);
      case OpCode.getAllChildrenNumber:
        return getAllChildrenNumber(request, tree, writer);
      case OpCode.whoAmI:
        return whoAmI(request, writer);
      case OpCode.addWatch:
        return addWatch(request, watches, writer);
      case OpCode.checkWatches:
        return checkWatches(request, watches);
      case OpCode.removeWatches:
        return removeWatches(request, watches);
      default:
        return ErrorCode.UNIMPLEMENTED;
    }
  } catch (error) {
    if (error instanceof MarshallingError) return ErrorCode.MARSHALLING_ERROR;
    throw error;
  }
}

/** The path of the read in progress. */
const PATH = new ZnodePath();

/** A missing znode needs no permission, and its watch fires on creation. */
function exists<O extends Origin>(
  request: ClientRequest<O>,
  tree: DataTree,
  watches: WatchTable<O>,
  writer: JuteWriter,
  traffic: Traffic | undefined,
  areAllOurs: boolean,
): ErrorCode {
  const path = PATH.read(request.body);
  const watch = request.body.readBool();
  if (path.hasNul) return ErrorCode.BAD_ARGUMENTS;
  const node = tree.findAt(path);
  if (node !== undefined && !mayRead(tree, node, request.origin)) return ErrorCode.NO_AUTH;
  if (watch && !watches.addData(path.toString(), request.origin)) return WATCH_REFUSED;
  if (node === undefined) {
    if (watch || !isContainerQuestion(path)) return ErrorCode.NO_NODE;
    answerContainerQuestion(path, tree, areAllOurs, writer);
    return ErrorCode.OK;
  }
  tree.writeStat(node, writer);
  traffic?.recordAt(path, STAT_BYTES);
  return ErrorCode.OK;
}

function getData<O extends Origin>(
  request: ClientRequest<O>,
  tree: DataTree,
  watches: WatchTable<O>,
  writer: JuteWriter,
  traffic?: Traffic,
): ErrorCode {
  const path = PATH.read(request.body);
  const watch = request.body.readBool();
  const node = tree.findAt(path);
  if (node === undefined) return ErrorCode.NO_NODE;
  if (!mayRead(tree, node, request.origin)) return ErrorCode.NO_AUTH;
  if (watch && !watches.addData(path.toString(), request.origin)) return WATCH_REFUSED;
  traffic?.recordAt(path, STAT_BYTES + tree.dataLength(node));
  tree.writeData(node, writer);
  tree.writeStat(node, writer);
  return ErrorCode.OK;
}

function getChildren<O extends Origin>(
  request: ClientRequest<O>,
  tree: DataTree,
  watches: WatchTable<O>,
  writer: JuteWriter,
  traffic?: Traffic,
): ErrorCode {
  const path = PATH.read(request.body);
  const watch = request.body.readBool();
  const node = tree.findAt(path);
  if (node === undefined) return ErrorCode.NO_NODE;
  if (!mayRead(tree, node, request.origin)) return ErrorCode.NO_AUTH;
  if (watch && !watches.addChild(path.toString(), request.origin)) return WATCH_REFUSED;
  const bytes = tree.writeChildren(node, writer);
  traffic?.recordAt(path, STAT_BYTES + bytes);
  if (request.type === OpCode.getChildren2) tree.writeStat(node, writer);
  return ErrorCode.OK;
}

/** READ or ADMIN is enough; without ADMIN the hashes are left out. */
function getAcl(request: ClientRequest<Origin>, tree: DataTree, writer: JuteWriter): ErrorCode {
  const { path } = operations.getACL.request.read(request.body);
  const node = tree.find(path);
  if (node === undefined) return ErrorCode.NO_NODE;
  const acl = tree.aclOf(node);
  const isAdmin = isAllowed(acl, Permission.ADMIN, request.origin);
  if (!mayRead(tree, node, request.origin, Permission.READ | Permission.ADMIN)) return ErrorCode.NO_AUTH;
  operations.getACL.response.write(writer, { acl: isAdmin ? acl : withoutHashes(acl), stat: tree.stat(node) });
  return ErrorCode.OK;
}

/** Lists the requesting session's ephemerals. The prefix matches characters, not whole path components. */
function getEphemerals(request: ClientRequest<Origin>, tree: DataTree, writer: JuteWriter): ErrorCode {
  const { prefixPath } = operations.getEphemerals.request.read(request.body);
  const ephemerals = ephemeralsWith(prefixPath ?? '', request.sessionId, tree);
  operations.getEphemerals.response.write(writer, { ephemerals });
  return ErrorCode.OK;
}

function ephemeralsWith(prefix: string, sessionId: SessionId, tree: DataTree): readonly string[] {
  const paths = tree.ephemeralsOf(sessionId);
  const trimmed = prefix.trim();
  return trimmed === '' || trimmed === '/' ? paths : paths.filter((path) => path.startsWith(prefix));
}

function getAllChildrenNumber(request: ClientRequest<Origin>, tree: DataTree, writer: JuteWriter): ErrorCode {
  const { path } = operations.getAllChildrenNumber.request.read(request.body);
  const node = tree.find(path);
  if (node === undefined) return ErrorCode.NO_NODE;
  if (!mayRead(tree, node, request.origin)) return ErrorCode.NO_AUTH;
  operations.getAllChildrenNumber.response.write(writer, { totalNumber: tree.allChildrenNumber(path) });
  return ErrorCode.OK;
}

function whoAmI({ origin }: ClientRequest<Origin>, writer: JuteWriter): ErrorCode {
  const clientInfo = origin.identities.map((id) => ({ authScheme: id.scheme ?? '', user: userOf(id) }));
  operations.whoAmI.response.write(writer, { clientInfo });
  return ErrorCode.OK;
}
