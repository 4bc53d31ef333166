import { describe, expect, it } from 'vitest';
import { type Acl, EventType, OPEN_ACL, Permission } from 'zookeeper-protocol-ts';
import { ServerMetrics } from '../admin/metrics.ts';
import type { ClientConnection } from '../connection/client-connection.ts';
import type { Change } from '../database.ts';
import { DataTree } from '../tree/data-tree.ts';
import { WatchTable } from '../watch/watch-table.ts';
import { WatchNotifier } from './watch-notifier.ts';

const { NodeCreated, NodeDeleted, NodeDataChanged, NodeChildrenChanged } = EventType;
const ownersAlone: readonly Acl[] = [{ perms: Permission.ALL, id: { scheme: 'digest', id: 'owner:hash' } }];

/** Two watch `/p`, its children, and `/p/a`: the owner of what is protected, and a stranger. */
function stage() {
  const told: string[] = [];
  const watcher = (name: string, id: string) =>
    ({
      ...{ identities: [{ scheme: 'digest', id }], isSuperuser: false },
      notify: (type: EventType, path: string) => told.push(`${name} ${type} ${path}`),
    }) as unknown as ClientConnection;
  const watches = new WatchTable<ClientConnection>();
  for (const each of [watcher('owner', 'owner:hash'), watcher('stranger', 'x:y')]) {
    watches.addChild('/p', each);
    watches.addData('/p/a', each);
  }
  const metrics = new ServerMetrics();
  const notifier = new WatchNotifier(watches, metrics, { tree: new DataTree() });
  const tell = (change: Change): string[] => {
    notifier.tell(change);
    return told.splice(0);
  };
  return { tell, watches, metrics };
}

describe('who watches a change', () => {
  it.each([NodeCreated, NodeDeleted] as const)('is told of event %s, and of that of the children', (type) => {
    const { tell, watches } = stage();
    expect(tell({ type, path: '/p/a', acl: OPEN_ACL, parentAcl: OPEN_ACL })).toEqual([
      ...[`owner ${type} /p/a`, `stranger ${type} /p/a`],
      ...[`owner ${NodeChildrenChanged} /p`, `stranger ${NodeChildrenChanged} /p`],
    ]);
    expect(watches.counts.watches).toBe(0);
  });

  it('and may not read it is told nothing, and watches it no more', () => {
    const { tell, watches } = stage();
    expect(tell({ type: NodeDataChanged, path: '/p/a', acl: ownersAlone })).toEqual([`owner ${NodeDataChanged} /p/a`]);
    expect(tell({ type: NodeDataChanged, path: '/p/a', acl: OPEN_ACL })).toEqual([]);
    expect(watches.counts.watches).toBe(2);
  });

  it('is told of children by what the parent allows, and of the znode by its own ACL', () => {
    const change = { type: NodeCreated, path: '/p/a' };
    expect(stage().tell({ ...change, acl: ownersAlone, parentAcl: OPEN_ACL })).toEqual([
      ...[`owner ${NodeCreated} /p/a`, `owner ${NodeChildrenChanged} /p`, `stranger ${NodeChildrenChanged} /p`],
    ]);
    expect(stage().tell({ ...change, acl: OPEN_ACL, parentAcl: ownersAlone })).toEqual([
      ...[`owner ${NodeCreated} /p/a`, `stranger ${NodeCreated} /p/a`, `owner ${NodeChildrenChanged} /p`],
    ]);
  });

  it('is counted, by the kind of change', () => {
    const { tell, metrics } = stage();
    tell({ type: NodeDataChanged, path: '/p/a', acl: OPEN_ACL });
    tell({ type: NodeDataChanged, path: '/nobody/watches', acl: OPEN_ACL });
    tell({ type: NodeDeleted, path: '/p/b', acl: OPEN_ACL, parentAcl: OPEN_ACL });
    const { node_changed_watch_count, node_children_watch_count, node_deleted_watch_count } = metrics.summaries;
    expect([node_changed_watch_count, node_children_watch_count, node_deleted_watch_count]).toMatchObject([
      { count: 1, sum: 2 },
      { count: 1, sum: 2 },
      { count: 0, sum: 0 },
    ]);
  });
});
