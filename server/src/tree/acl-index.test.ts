import { expect, test } from 'vitest';
import { type Acl, Permission } from 'zookeeper-protocol-ts';
import { AclIndex } from './acl-index.ts';
import { isAllowed } from './permissions.ts';

const entry = (perms: number, scheme: string, id: string): Acl => ({ perms, id: { scheme, id } });

test('the permissions of all matching entries add up, for each client anew', () => {
  const index = AclIndex.of([
    entry(1, 'world', 'anyone'),
    entry(2, 'ip', '200.1.2.3/9'),
    entry(4, 'ip', '200.127.0.1'),
    entry(8, 'ip', 'fd00::/64'),
    entry(16, 'digest', 'a:b'),
  ]);
  const addresses = ['200.127.0.1', '200.0.0.0', '200.128.0.1', 'fd00::1', 'fd00:1::1', 'a:b'];
  expect(addresses.map((id) => index.permissionsOf([{ scheme: 'ip', id }]))).toEqual([7, 3, 1, 9, 1, 1]);
  expect(index.permissionsOf([{ scheme: 'digest', id: 'a:b' }])).toBe(17);
});

test('a long ACL is read once, however many clients are checked', () => {
  let reads = 0;
  const acl = Array.from({ length: 1000 }, (_, i) => ({
    perms: Permission.READ,
    get id() {
      reads++;
      return { scheme: 'digest', id: `${i}:x` };
    },
  }));
  for (let i = 990; i < 1010; i++) {
    const identities = [{ scheme: 'digest', id: `${i}:x` }];
    expect(isAllowed(acl, Permission.READ, { identities, isSuperuser: false })).toBe(i < 1000);
  }
  expect(reads).toBe(1000);
});
