/** The search in a job queue: its form, its progress, and the groups of jobs that it has found. */
import { useLayoutEffect } from 'preact/hooks';
import type { JobGroup, JobSearchStatus } from '../../src/api.ts';
import { counted } from '../../src/wording.ts';
import { call } from '../call.ts';
import { ago, number } from '../format.ts';
import { go, hrefTo } from '../route.ts';
import type { ViewProps } from '../view/view.ts';
import type { OnOffer } from './action-dialog.tsx';
import { Moment } from './contents.tsx';
import { NOT_BLANK, Notice, useAction, wordsIn } from './controls.tsx';

/** The route's `group` from the start of a search until it has found one. */
const FIRST_GROUP = 'first';

interface Props extends ViewProps {
  readonly hasFailedJobs: boolean;
  readonly onOffer: OnOffer | undefined;
}

/** A URL fills the form, but only a person starts a search. */
export function JobSearch({ route, ensemble, report: { selected, now }, hasFailedJobs, onOffer }: Props) {
  const { run, onSubmit, failure } = useAction();
  // A report on the earlier query may have the earlier search.
  const isCurrent = route.group !== FIRST_GROUP || selected?.contents?.query.group === FIRST_GROUP;
  const isOpen = route.group !== '' && isCurrent;
  const search = selected?.jobSearch;
  const where = { ensemble: ensemble.index, path: route.path };
  const start = async (text?: string): Promise<void> => {
    await call(text === undefined ? 'group-jobs' : 'search-jobs', { ...where, text, first: route.state });
    go({ filter: text ?? '', group: FIRST_GROUP, page: '' });
  };
  const groups = (isOpen && search?.groups) || [];
  const shown = (groups.find(({ id }) => id === route.group) ?? groups[0])?.id;
  useLayoutEffect(() => {
    if (shown !== undefined && shown !== route.group) go({ group: shown, page: '' }, { replaces: true });
  }, [shown, route.group]);
  const label = 'Search id, key, data and error';
  return (
    <>
      <form class="bar job-search" onSubmit={onSubmit((form) => start(wordsIn(form, 'text')))}>
        <input
          key={route.filter}
          name="text"
          {...NOT_BLANK}
          aria-label={label}
          placeholder={label}
          defaultValue={route.filter}
          autocomplete="off"
        />
        <button type="submit">Search</button>
        {hasFailedJobs && (
          <button type="button" onClick={() => run(() => start())}>
            Group by error
          </button>
        )}
      </form>
      {failure}
      {isOpen && !search && <Notice level="hint">The console no longer has this search. Start it again.</Notice>}
      {search && isCurrent && (
        <Progress {...{ search, now, isOpen }} onStop={() => run(() => call('stop-job-search', where))} />
      )}
      {isOpen && search?.problem && <Notice level="warning">{search.problem}</Notice>}
      {groups.length > 0 && (
        <ul class="card job-groups" aria-label="Groups of jobs">
          {groups.map((group) => (
            <Group
              key={group.id}
              {...{ group, now }}
              isShown={group.id === shown}
              onOffer={search?.state === 'running' ? undefined : onOffer}
            />
          ))}
        </ul>
      )}
    </>
  );
}

const VERBS = {
  search: { running: 'Searching', done: 'Searched', stopped: 'Stopped searching' },
  group: { running: 'Grouping', done: 'Grouped', stopped: 'Stopped grouping' },
};

function Progress({
  search,
  now,
  isOpen,
  onStop,
}: {
  search: JobSearchStatus;
  now: number;
  isOpen: boolean;
  onStop(): void;
}) {
  const { state, text, visited, total, groups, startedAt } = search;
  const matches = groups.reduce((sum, { error, count }) => sum + (error === undefined ? count : 0), 0);
  return (
    <div class="card bar progress">
      <span>
        <strong>
          {text === undefined ? (
            `${VERBS.group[state]} by error:`
          ) : (
            <>
              {VERBS.search[state]} for “<bdi>{text}</bdi>”:
            </>
          )}
        </strong>{' '}
        {state === 'done' || total === undefined
          ? counted(visited, 'job')
          : `${number(visited)} of ${number(Math.max(visited, total))} jobs`}
        {text !== undefined && `, ${counted(matches, 'match', 'matches')}`}
      </span>
      {state === 'running' ? (
        <>
          <progress aria-label="Search" {...(total !== undefined && { value: visited, max: total })} />
          <button type="button" onClick={onStop}>
            Stop
          </button>
        </>
      ) : (
        <small class="grow">As of {ago(startedAt, now)}</small>
      )}
      <a class="button" href={hrefTo({ group: isOpen ? '' : FIRST_GROUP, page: '' })}>
        {isOpen ? 'Back to all jobs' : 'Show the result'}
      </a>
    </div>
  );
}

function Group({
  group,
  now,
  isShown,
  onOffer,
}: {
  group: JobGroup;
  now: number;
  isShown: boolean;
  onOffer: OnOffer | undefined;
}) {
  const { id, state, error, count, firstAt, lastAt } = group;
  const button = (name: string, verb: string) => (
    <button
      type="button"
      onClick={() =>
        onOffer?.(name, { title: `${verb} these ${state} jobs`, verb, isDangerous: name === 'remove-group' }, group)
      }
    >
      {verb}
    </button>
  );
  return (
    <li aria-current={isShown}>
      <strong>{number(count)}</strong>
      <a class={error && 'fault'} href={hrefTo({ group: id, page: '' })}>
        {error === undefined ? `All ${state} matches` : <bdi>{error}</bdi>}
      </a>
      <div class="moments">
        <Moment label="First" at={firstAt} now={now} />
        <Moment label="Last" at={lastAt} now={now} />
      </div>
      {onOffer && (
        <div class="actions">
          {state === 'failed' && button('retry-group', 'Retry')}
          {state !== 'running' && button('remove-group', 'Remove')}
        </div>
      )}
    </li>
  );
}
