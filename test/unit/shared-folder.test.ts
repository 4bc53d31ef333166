/** How `embedded` reads the list of mounts on macOS. The lines are written from the manual of `mount`, not recorded. */
import { expect, it } from 'vitest';
import { remoteTypeIn } from '../../package/src/hosting/shared-folder.ts';

const MOUNTS = `/dev/disk3s1s1 on / (apfs, sealed, local, read-only, journaled)
files:/export on /Volumes/team (nfs, nodev, nosuid)
/dev/disk5s1 on /Volumes/team/image (hfs, local, nodev)
//ann@files/home on /Volumes/my files (smbfs, nodev, nosuid, mounted by ann)
`;

it.each([
  ['/Users/ann/data', undefined],
  ['/Volumes/team', 'nfs'],
  ['/Volumes/team/data', 'nfs'],
  ['/Volumes/teams/data', undefined],
  ['/Volumes/team/image/data', undefined],
  ['/Volumes/my files/data', 'smbfs'],
])('the nearest mount above %s has the remote type %s', (path, type) => {
  expect(remoteTypeIn(MOUNTS, path)).toBe(type);
});
