/**
 * No stat shows whether a znode is a container, so our recipes ask before they store a value in an empty one
 * (`recipes/src/container/ask-server.ts`). The question is an `exists` without a watch, on a child of this name that is
 * missing. Other servers answer "no node". Ours answers with a stat whose other fields are 0:
 *
 * - `version` is 1 if the parent is a container.
 * - `aversion` is 1 if all members are ours, so that each leader keeps a container with data or an ACL.
 */
import { type JuteWriter, NO_SESSION, operations, ZERO_ZXID } from 'zookeeper-protocol-ts';
import type { DataTree } from '../tree/data-tree.ts';
import { CONTAINER_OWNER } from '../tree/owner.ts';
import type { ZnodePath } from '../tree/znode-path.ts';

const QUESTION = '/curator-ts:is-container';

export const isContainerQuestion = (path: ZnodePath): boolean =>
  path.range.length - path.lastSlash === QUESTION.length && path.toString().endsWith(QUESTION);

export function answerContainerQuestion(
  path: ZnodePath,
  tree: DataTree,
  areAllOurs: boolean,
  writer: JuteWriter,
): void {
  const parent = tree.findAt(path.parent());
  const isContainer = parent !== undefined && tree.owner(parent) === CONTAINER_OWNER;
  const stat = { ...ZEROS, version: Number(isContainer), aversion: Number(areAllOurs) };
  operations.exists.response.write(writer, { stat });
}

const ZEROS = {
  czxid: ZERO_ZXID,
  mzxid: ZERO_ZXID,
  pzxid: ZERO_ZXID,
  ctime: 0,
  mtime: 0,
  cversion: 0,
  ephemeralOwner: NO_SESSION,
  dataLength: 0,
  numChildren: 0,
};
