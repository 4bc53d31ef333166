import { expect, it } from 'vitest';
import { ErrorCode } from 'zookeeper-protocol-ts';
import { Chroot } from '../session/chroot.ts';
import { createRefusal } from './create-refusal.ts';

it.each([
  ['/a', '/app', "the chroot of the connect string, /app, does not exist; create('/') makes it"],
  ['/a', '/apps/app', "create('/') makes it, if its parent exists"],
  ['/', '/apps/app', 'nor does its parent'],
  ['/a/b', '/app', 'its parent /a does not exist'],
  ['/a/b', '/', 'its parent /a does not exist'],
])('a create of %s below %s says what is missing: %s', (path, chroot, message) => {
  const refusal = createRefusal(ErrorCode.NO_NODE, { path, chroot: new Chroot(chroot) });
  expect(refusal).toMatchObject({ code: 'NO_NODE', path, message: expect.stringContaining(message) });
});
