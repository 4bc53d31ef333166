/**
 * The order of a line, also where the server's counter has stopped (`stopped-counter.ts`).
 *
 * What must always hold: the order is that in which the server has created the znodes, and a downgraded reader has the
 * place of its writer. Only a czxid can place a late contender, so a late writer must not downgrade.
 */
import { type CuratorFramework, joinPath, type Stat } from 'zookeeper-client-ts';
import { listWithStat } from '../requests/listing.ts';
import { type LineName, type LineUp, lineUp, sequenceIn } from './contender-names.ts';
import { isAtEnd, isLate } from './stopped-counter.ts';

export const hasLateNumber = (name: string): boolean => isLate(sequenceIn(name) ?? 0);

/** Whether the numbers fail to show the order. @param stat of the line's path, as it came with the list */
export const needsCzxids = ({ names }: LineUp, stat: Stat | undefined): boolean =>
  isAtEnd(stat) && names.length > 1 && names.some(hasLateNumber);

/** Puts the late contenders behind the others, in the order of their czxids. Leaves out those that are gone. */
export async function byCzxids(line: LineUp, statOf: (name: string) => Promise<Stat | undefined>): Promise<LineUp> {
  const read = async (name: string) => ({ name, czxid: (await statOf(name))?.czxid });
  const late = (await Promise.all(line.names.filter(hasLateNumber).map(read)))
    .flatMap(({ name, czxid }) => (czxid === undefined ? [] : [{ name, czxid }]))
    .sort((a, b) => Number(a.czxid - b.czxid));
  return { ...line, names: [...line.names.filter((name) => !hasLateNumber(name)), ...late.map(({ name }) => name)] };
}

interface LineRead {
  readonly lineName: LineName;
  readonly plainName?: string | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** The contenders of a path in grant order; none if it does not exist. One request, unless the counter has stopped. */
export async function readLine(client: CuratorFramework, path: string, read: LineRead): Promise<readonly string[]> {
  const { lineName, plainName, signal } = read;
  const { children, stat } = await listWithStat(client, path, { signal });
  const line = lineUp(children, lineName, plainName);
  if (!needsCzxids(line, stat)) return line.names;
  return (await byCzxids(line, (name) => client.checkExists(joinPath(path, name), { signal }))).names;
}
