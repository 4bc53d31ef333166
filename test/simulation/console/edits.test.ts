/** What docs/reference/console.md says about writes and exports, on a simulated server. */
import { expect, it } from 'vitest';
import { CreateMode, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { toHex } from 'zookeeper-client-ts/internal';
import { planEdit } from '../../../console/src/edit/plan.ts';
import { exportSubtree } from '../../../console/src/edit/subtree-file.ts';
import { readSummary } from '../../../console/src/znode/summary.ts';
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

it('the mark of a write is not listed, counted or exported, and is deleted with its znode', async () => {
  const stage = await Stage.start({ voters: 1 });
  const zk = await stage.open('s1');
  const { signal } = new AbortController();
  await stage.run(async () => {
    await zk.create('/limits');
    await zk.create('/limits/_c_00000000-0000-4000-8000-000000000000-write', { mode: CreateMode.EPHEMERAL });
    const summary = await readSummary(zk, '/limits');
    expect(summary).toMatchObject({ children: [], stat: { numChildren: 0 } });
    expect(await exportSubtree(zk, '/limits', signal)).toMatchObject({ ephemerals: 0, znodes: [{ path: '/' }] });
    const plan = await planEdit(zk, { kind: 'delete', path: '/limits', czxid: toHex(summary.stat.czxid) }, signal);
    expect(plan.effects).toEqual(['This deletes /limits.']);
    await plan.carryOut();
    expect(await zk.exists('/limits')).toBeUndefined();
  });
});
