/**
 * Apache's counter of sequence numbers stops at 2147483647. Later children get that number again, or negative ones. The
 * recipes then order them by czxid, and so does the console.
 */
import { joinPath, type Stat } from 'zookeeper-client-ts';
import type { LookUp } from '../znode/summary.ts';

/** `cversion` is twice the counter, minus the children. */
export const hasStopped = (stat: Stat | undefined): boolean =>
  stat !== undefined && ((stat.cversion + stat.numChildren) | 0) === -2;

/** Whether a stopped counter may have given this name its number. */
export const isLate = (name: string): boolean => /(2147483647|(?<!lock|latch|lease|queue|qn)-[12]\d{9})$/.test(name);

/** Puts the late names last, by czxid. Those without a stat come after all others. */
export function byCzxid(names: readonly string[], statOf: (name: string) => Stat | undefined): string[] {
  const late = names.filter(isLate).map((name) => ({ name, czxid: statOf(name)?.czxid ?? 2n ** 63n }));
  late.sort((a, b) => Number(a.czxid - b.czxid));
  return [...names.filter((name) => !isLate(name)), ...late.map(({ name }) => name)];
}

/** @param names children of `folder`, by sequence number */
export const inLineOrder = (folder: string, names: readonly string[], lookUp: LookUp): readonly string[] =>
  hasStopped(lookUp(folder)?.stat) ? byCzxid(names, (name) => lookUp(joinPath(folder, name))?.stat) : names;
