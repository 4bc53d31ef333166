/** A client with small frames, whose chroot, namespace and ACL lengthen each operation. */
import { expect } from 'vitest';
import { type ConnectOptions, type CuratorFramework, connect, OPEN_ACL, Permission } from 'zookeeper-client-ts';
import { Stage } from '../grace/stage.fixture.ts';

export const BYTES_MAX = 8_192;
export const range = (length: number): number[] => [...Array(length).keys()];

export interface Scene {
  readonly client: CuratorFramework;
  /** It has the default limits. */
  readonly other: CuratorFramework;
  readonly stage: Stage;
  readonly until: (isTrue: () => unknown) => Promise<void>;
}

const CHROOT = `/${'ü'.repeat(30)}`;
const ACL = [...OPEN_ACL, { perms: Permission.READ, id: { scheme: 'digest', id: `reader:${'x'.repeat(60)}` } }];

/** Also fails if the client reports an error in the background. */
export async function play(limits: ConnectOptions, story: (scene: Scene) => Promise<unknown>): Promise<void> {
  const stage = await new Stage({ voters: 1 }).start();
  const { client: admin, process, run, server } = await stage.connect();
  const open = (options: ConnectOptions) =>
    connect(`${server()}:2181${CHROOT}`, {
      ports: process.clientPorts,
      ensembleTracker: false,
      namespace: 'n'.repeat(60),
      aclProvider: { getDefaultAcl: () => ACL, getAclForPath: () => undefined },
      ...options,
    });
  const errors: unknown[] = [];
  const until = async (isTrue: () => unknown) => {
    while (!(await isTrue())) {
      expect(errors).toEqual([]);
      await new Promise<void>((resolve) => admin.clock.after(100, resolve));
    }
  };
  await run(async () => {
    await admin.create(CHROOT);
    const [client, other] = [await open(limits), await open({})];
    client.on('error', (error) => void errors.push(error));
    await story({ client, other, stage, until });
  });
  expect(errors).toEqual([]);
}
