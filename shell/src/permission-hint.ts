import type { ZooKeeper } from 'zookeeper-client-ts';
import { permissionLetters } from './commands/acl-text.ts';

/** Puts the connection's ids beside those of the ACL that refused it. x509 and SASL ids are easy to get slightly wrong. */
export async function permissionHint(
  zookeeper: ZooKeeper,
  { command, path }: { command: string | undefined; path: string },
): Promise<string | undefined> {
  const isParentChecked = command === 'create' || command === 'delete';
  const checked = isParentChecked ? path.slice(0, path.lastIndexOf('/')) || '/' : path;
  // The hint is optional: reading an ACL needs a permission too, and servers before 3.7 lack whoAmI.
  const acl = (await zookeeper.getACL(checked).catch(() => undefined))?.acl;
  const own = await zookeeper.whoAmI().catch(() => undefined);
  if (own === undefined) return undefined;
  const entries = acl?.map(({ id, perms }) => `${id.scheme}:${id.id}:${permissionLetters(perms)}`);
  const ids = own.map(({ authScheme, user }) => `${authScheme}:${user}`);
  return `This connection is ${ids.join(' and ')}; the ACL of ${checked} is ${entries?.join(' and ') ?? 'not readable'}`;
}
