/** What docs/console.md says about writes and exports, on a simulated server. */
import { expect, it } from 'vitest';
import { OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { planEdit } from '../../../console/src/edit/plan.ts';
import { exportSubtree } from '../../../console/src/edit/subtree-file.ts';
import { Stage } from '../modes/modes.fixture.ts';

it('a new znode gets the ACL of its parent, and an export has its secret', async () => {
  const stage = await Stage.start({ voters: 1 });
  const zk = await stage.open('s1');
  const { signal } = new AbortController();
  const acl = [{ ...OPEN_ACL[0], perms: Permission.READ | Permission.CREATE }];
  const exported = await stage.run(async () => {
    await zk.create('/app', { acl });
    const plan = await planEdit(zk, { kind: 'create', path: '/app/password', base64: btoa('sesame') }, signal);
    await plan.carryOut();
    return exportSubtree(zk, '/app', signal);
  });
  expect(exported).toMatchObject({ znodes: [{ path: '/' }, { path: '/password', text: 'sesame', acl }] });
});
