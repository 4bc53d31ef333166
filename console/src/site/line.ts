/** What elections, locks and semaphores share: a line of contenders. */
import type { Member, Recipe } from '../api.ts';
import { counted } from '../wording.ts';
import { membersOf, type Site, totalsOf } from './site.ts';
import { inLineOrder } from './stopped-counter.ts';

export const isReader = (name: string): boolean => /__(READ|rlock)__[-\d]+$/.test(name);

export const isReadWrite = ({ names }: Site): boolean =>
  names.contenders.some((name) => isReader(name) || name.includes('__WRIT__'));

export const isKazoo = ({ names }: Site): boolean => /__r?lock__/.test(names.contenders[0] ?? '');

/** The first contender is active, or all the readers before the first writer. */
export function lineAt(site: Site) {
  const contenders = inLineOrder(site.path, site.names.contenders, site.lookUp);
  const firstWriter = contenders.findIndex((name) => !isReader(name));
  const active = firstWriter < 0 ? contenders.length : Math.max(firstWriter, 1);
  const members = [
    ...membersOf(site, site.path, contenders.slice(0, active), 'active'),
    ...membersOf(site, site.path, contenders.slice(active), 'waiting'),
  ];
  return { active, waiting: contenders.length - active, members, totals: totalsOf(site.stat) };
}

export const waitersOf = ({ waiting }: Recipe): string => counted(waiting, 'process waits', 'processes wait');

export function stateOfLine(recipe: Recipe): string {
  const { kind, active, members } = recipe;
  const hold = active === 1 ? `${members[0]?.label} holds` : `${counted(active, 'process', 'processes')} hold`;
  return `${waitersOf(recipe)} for this ${kind}, and ${hold} it`;
}

export function lossInLine(member: Member | undefined): string | undefined {
  if (member === undefined) return undefined;
  return member.isActive
    ? `${member.label} may not notice, and go on working while another process takes over.`
    : `${member.label} loses its place.`;
}
