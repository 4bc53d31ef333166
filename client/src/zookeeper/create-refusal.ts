/**
 * The error for a refused create. NO_NODE means that the parent is missing. At the top level that parent is the chroot,
 * which the user's paths do not show.
 */
import { ErrorCode, OpCode, parentOf } from 'zookeeper-protocol-ts';
import { errorFromCode, NoNodeError, type ZooKeeperError } from '../errors/errors.ts';
import type { Chroot } from '../session/chroot.ts';
import { lackOf } from '../session/features/optional-operations.ts';

interface RefusedCreate {
  readonly path: string;
  /** Only for a create in a multi. `Call` explains an UNIMPLEMENTED that answers a whole request. */
  readonly hasTtl?: boolean;
  readonly chroot: Chroot;
  readonly operationCodes?: readonly string[];
}

export function createRefusal(code: number, { path, hasTtl, chroot, operationCodes }: RefusedCreate): ZooKeeperError {
  if (code === ErrorCode.UNIMPLEMENTED && hasTtl) return lackOf(OpCode.createTTL, { path, operationCodes });
  if (code !== ErrorCode.NO_NODE) return errorFromCode(code, path, operationCodes);
  const parent = parentOf(path);
  if (parent !== '/' || chroot.path === '/') {
    return new NoNodeError(`no such znode: ${path}: its parent ${parent} does not exist`, { path, operationCodes });
  }
  const advice =
    path === '/' ? 'nor does its parent' : `create('/') makes it${hasParent(chroot) ? ', if its parent exists' : ''}`;
  return new NoNodeError(
    `no such znode: ${path}: the chroot of the connect string, ${chroot.path}, does not exist; ${advice}`,
    { path, operationCodes },
  );
}

const hasParent = ({ path }: Chroot): boolean => parentOf(path) !== '/';
