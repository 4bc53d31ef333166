/** Where the znodes of a name lie. Plain programs and the console find them there, so these paths never change. */
import { InvalidArgumentError } from 'zookeeper-client-ts';
import { nameOfKind } from 'zookeeper-client-ts/internal';

const FOLDERS = { queue: '/jobs', cron: '/schedules', leader: '/leaders' } as const;

export const LOCKS_PATH = '/locks';

/** A name that begins with a slash is a path already. */
export const pathOf = (kind: keyof typeof FOLDERS, name: string): string =>
  name.startsWith('/') ? name : `${FOLDERS[kind]}/${name}`;

/** @param what such as `a queue` */
export function checkName(what: string, name: unknown): string {
  if (typeof name === 'string' && name !== '') return name;
  const given = name === '' ? 'an empty one' : nameOfKind(name);
  throw new InvalidArgumentError('name', `${what} needs a name by which all instances find it, not ${given}`);
}
