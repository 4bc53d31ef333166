import type { Member, Recipe, RecipeKind } from '../../src/api.ts';
import { duration, number } from '../format.ts';
import { hrefTo, type Route } from '../route.ts';
import { Chart } from './chart.tsx';
import { Facts } from './controls.tsx';
import { Icon } from './icon.tsx';

export const KINDS: Readonly<Record<RecipeKind, { plural: string; active: string; nobody?: string }>> = {
  election: { plural: 'Elections', active: 'Leader', nobody: 'Nobody leads' },
  lock: { plural: 'Locks', active: 'Holder', nobody: 'Nobody holds this lock' },
  semaphore: { plural: 'Semaphores', active: 'Lease', nobody: 'Nobody holds a lease' },
  queue: { plural: 'Queues', active: '' },
  barrier: { plural: 'Barriers', active: 'Inside', nobody: 'Nobody waits' },
  counter: { plural: 'Counters', active: '' },
  service: { plural: 'Services', active: 'Instance', nobody: 'No instance is registered' },
};

const SHOWN_MAX = 3;
/** From this many turns a second on, a card shows the rate. */
const BUSY_TURNS = 2;
const GUESS = "Other znodes look the same. The path's name or the shape of the data decided.";

interface Props {
  readonly recipe: Recipe;
  readonly now: number;
}

/** `place` leads the link to another ensemble. */
export function RecipeCard({ recipe, now, place }: Props & { place?: Partial<Route> }) {
  const { path, kind, variant, isGuess } = recipe;
  const summary = summaryOf(recipe);
  const Heading = place ? 'h3' : 'h2';
  return (
    <article class={`card recipe ${kind}`} aria-label={path}>
      <header>
        <span class="emblem">
          <Icon name={kind} />
        </span>
        <div>
          <Heading>
            <a class="path" href={hrefTo({ view: 'recipe', path, ...place })}>
              {path}
            </a>
          </Heading>
          <small>
            {variant}
            {isGuess && <span title={GUESS}>, probably</span>}
          </small>
        </div>
        {summary && <span class="badge">{summary}</span>}
      </header>
      {kind === 'queue' || recipe.changedAt !== undefined ? (
        <Figures recipe={recipe} now={now} />
      ) : (
        <Line recipe={recipe} now={now} />
      )}
    </article>
  );
}

function summaryOf({ kind, active, waiting, value, changedAt }: Recipe): string {
  if (kind === 'queue') return active > 0 ? `${number(active)} in progress` : '';
  if (kind === 'service') return `${number(active)} registered`;
  return [
    kind === 'barrier' && changedAt === undefined && value,
    kind === 'semaphore' && `${number(active)}${value ? ` of ${value}` : ''} held`,
    waiting > 0 && `${number(waiting)} waiting`,
  ]
    .filter(Boolean)
    .join(', ');
}

function Line({ recipe, now }: Props) {
  const [active = [], waiting = []] = [true, false].map((role) =>
    recipe.members.filter(({ isActive }) => isActive === role).slice(0, SHOWN_MAX),
  );
  const more = recipe.active + recipe.waiting - active.length - waiting.length;
  const turns = recipe.trend?.removed ?? 0;
  const isBusy = turns >= BUSY_TURNS;
  if (recipe.members.length === 0 && !isBusy) return <p class="nobody">{KINDS[recipe.kind].nobody}</p>;
  return (
    <ol class="members">
      {[...active, ...waiting].map((member) => (
        <li key={member.path} class={member.isActive ? 'active' : 'waiting'}>
          <span class="role">{roleOf(member, recipe)}</span>
          <span class="who">
            <span class="clipped">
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

export const roleOf = (member: Member, { kind, members }: Recipe): string =>
  member.isActive ? KINDS[kind].active : `#${members.filter(({ isActive }) => !isActive).indexOf(member) + 1}`;

export function timeOf({ isActive, joinedAt, activeSince }: Member, now: number): string {
  if (activeSince !== undefined) return `for ${duration(now - activeSince)}`;
  if (joinedAt === undefined) return '';
  return isActive ? `joined ${duration(now - joinedAt)} ago` : `waits ${duration(now - joinedAt)}`;
}

function Figures({ recipe, now }: Props) {
  const { kind, waiting, value = '', trend, oldestAt, changedAt } = recipe;
  const since = changedAt ?? oldestAt;
  const age = since === undefined ? '–' : duration(now - since);
  if (kind === 'barrier')
    return (
      <Facts
        layout="figures"
        facts={[
          ['State', 'Closed'],
          ['For', age],
        ]}
      />
    );
  const values = trend?.values ?? [];
  const floor = kind === 'queue' ? 0 : values.reduce((a, b) => Math.min(a, b), Number.POSITIVE_INFINITY);
  const facts: [string, string][] =
    kind === 'queue'
      ? [
          ['Depth', number(waiting)],
          ['In / s', number(trend?.added)],
          ['Out / s', number(trend?.removed)],
          ['Oldest', age],
        ]
      : [
          ['Value', /^-?\d+$/.test(value) ? BigInt(value).toLocaleString('en') : value],
          ['Writes / s', number(trend?.added)],
          ['Changed', `${age} ago`],
        ];
  return (
    <>
      <Facts layout="figures" facts={facts} />
      <Chart
        label={`${facts[0]?.[0]} in the last minute`}
        points={values.map((each, index) => [index, each - floor])}
        top={values.reduce((a, b) => Math.max(a, b), Number.NEGATIVE_INFINITY) - floor}
      />
    </>
  );
}
