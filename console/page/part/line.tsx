import type { Member, Recipe } from '../../src/api.ts';
import { duration, number } from '../format.ts';
import type { CardProps } from '../look.ts';

const SHOWN_MAX = 3;
/** From this many turns a second on, a card shows the rate. */
const BUSY_TURNS = 2;

export const waitersOf = ({ waiting }: Recipe): string => (waiting > 0 ? `${number(waiting)} waiting` : '');

/** The members on a card. */
export function Line({ recipe, now, look, nobody }: CardProps & { nobody: string }) {
  const [active = [], waiting = []] = [true, false].map((role) =>
    recipe.members.filter(({ isActive }) => isActive === role).slice(0, SHOWN_MAX),
  );
  const more = recipe.active + recipe.waiting - active.length - waiting.length;
  const turns = recipe.trend?.removed ?? 0;
  const isBusy = turns >= BUSY_TURNS;
  if (recipe.members.length === 0 && !isBusy) return <p class="nobody">{nobody}</p>;
  return (
    <ol class="members">
      {[...active, ...waiting].map((member) => (
        <li key={member.path} class={member.isActive ? 'active' : 'waiting'}>
          <span class="role">{roleOf(member, { recipe, look })}</span>
          <span class="who">
            <span>
              <bdi>{member.label || (isBusy ? 'changes too fast to name' : '…')}</bdi>{' '}
              {member.note && <span class="badge">{member.note}</span>}
            </span>
            {member.isActive && active.length === 1 && <small class="clipped path">{member.session}</small>}
          </span>
          <small>{timeOf(member, now)}</small>
        </li>
      ))}
      {isBusy && (
        <li>
          <span class="role">Busy</span>
          <small>{number(turns)} turns a second</small>
        </li>
      )}
      {more > 0 && (
        <li>
          <span class="role" />
          <small>and {number(more)} more</small>
        </li>
      )}
    </ol>
  );
}

export const roleOf = (member: Member, { recipe: { members }, look }: Omit<CardProps, 'now'>): string =>
  member.isActive
    ? (look.activeRole ?? 'Active')
    : `#${members.filter(({ isActive }) => !isActive).indexOf(member) + 1}`;

export function timeOf({ isActive, joinedAt, activeSince }: Member, now: number): string {
  if (activeSince !== undefined) return `for ${duration(now - activeSince)}`;
  if (joinedAt === undefined) return '';
  return isActive ? `joined ${duration(now - joinedAt)} ago` : `waits ${duration(now - joinedAt)}`;
}
