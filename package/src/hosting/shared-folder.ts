/** Recognizes folders that other machines may share. A live socket of another kernel looks dead there. */
import { execFileSync } from 'node:child_process';
import { realpathSync, statfsSync } from 'node:fs';

/** By the numbers of Linux's `statfs`. */
const SHARED_TYPES: ReadonlyMap<number, string> = new Map([
  [0x6969, 'NFS'],
  [0x517b, 'SMB'],
  [0xff53_4d42, 'SMB'],
  [0xfe53_4d42, 'SMB'],
  [0x6573_5546, 'FUSE or virtiofs'],
  [0x0102_1997, '9P'],
  [0x00c3_6400, 'Ceph'],
  [0x5346_414f, 'AFS'],
  [0x6b41_4653, 'AFS'],
  [0x0bd0_0bd0, 'Lustre'],
  [0x0116_1970, 'GFS2'],
  [0x7461_636f, 'OCFS2'],
  [0x4750_4653, 'GPFS'],
  [0x1983_0326, 'BeeGFS'],
  [0x786f_4256, 'a shared folder of VirtualBox'],
  [0x7c7c_6673, 'a shared folder of Parallels'],
  [0x6a65_6a63, 'a shared folder of Docker Desktop'],
]);

/** Folder → what `mount` has said of it. That takes a process, and a start asks many times. */
const mountedOn = new Map<string, string | undefined>();

/** @returns undefined for a local folder. @throws Error with a system code */
export function whyShared(folder: string): string | undefined {
  const kind = sharedKindOf(folder);
  return kind && `it lies on ${kind}`;
}

function sharedKindOf(folder: string): string | undefined {
  if (process.platform === 'linux') return SHARED_TYPES.get(statfsSync(folder).type >>> 0);
  // This also resolves a mapped drive.
  const path = realpathSync.native(folder);
  if (process.platform === 'win32') return path.startsWith('\\\\') ? 'a network share' : undefined;
  if (!mountedOn.has(path)) mountedOn.set(path, remoteTypeIn(listMounts(), path));
  return mountedOn.get(path);
}

function listMounts(): string {
  try {
    return execFileSync('/sbin/mount', { encoding: 'utf8', timeout: 2000, stdio: ['ignore', 'pipe', 'ignore'] });
  } catch {
    // A sandbox may refuse. The host lock is a lock of the file system there, which still keeps a second host out.
    return '';
  }
}

/** @param mounts lines such as `/dev/disk3s1 on / (apfs, local, journaled)`, as macOS and the BSDs print them */
export function remoteTypeIn(mounts: string, path: string): string | undefined {
  const above = [...mounts.matchAll(/ on (\/.*) \((.*)\)$/gm)]
    .map(([, point = '', options = '']) => ({ point: point.replace(/\/?$/, '/'), options: options.split(', ') }))
    .filter(({ point }) => `${path}/`.startsWith(point));
  const nearest = above.sort((one, other) => one.point.length - other.point.length).at(-1);
  return nearest?.options.includes('local') ? undefined : nearest?.options[0];
}
