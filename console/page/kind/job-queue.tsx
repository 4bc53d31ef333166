import { useLayoutEffect, useState } from 'preact/hooks';
import { JOB_STATES, type JobState } from '../../src/api.ts';
import type { Job, JobQueueContents, JobQueueDetails, StoredSchedule } from '../../src/kind/job-queue.ts';
import { burstNote, capitalized, counted, shownPath, span } from '../../src/wording.ts';
import { date, duration, joined, number } from '../format.ts';
import { type CardProps, hasTrouble, type Look } from '../look.ts';
import { ActionDialog, type Offer, type OnOffer } from '../part/action-dialog.tsx';
import { Trend } from '../part/chart.tsx';
import { Contents, Marks, Moment, PayloadText, Trace } from '../part/contents.tsx';
import { Choices, Facts } from '../part/controls.tsx';
import { JobSearch } from '../part/job-search.tsx';
import { go, hrefTo } from '../route.ts';
import type { ViewProps } from '../view/view.ts';

/** The page opens with the first of these that has jobs. */
const BY_INTEREST: readonly JobState[] = ['failed', 'running', 'waiting', 'dependent', 'delayed', 'done'];
const TONES = {
  waiting: 'slate',
  delayed: 'violet',
  dependent: 'violet',
  running: 'blue',
  failed: 'error',
  done: 'good',
};

export const look: Look<JobQueueDetails> = {
  singular: 'job queue',
  plural: 'Job queues',
  icon: 'M3.5 7l2 2 3.5-4M3.5 16l2 2 3.5-4M13 7.5h7.5M13 16.5h7.5',
  tone: 'blue',
  summaryOf: ({ details }) => (details?.isPaused ? 'paused' : ''),
  summaryTone: 'warning',
  Body: ({ recipe: { details, trend, troubles } }) => (
    <>
      <Facts
        layout="figures"
        facts={JOB_STATES.map((state) => [
          capitalized(state),
          <span key={state} class={state === 'failed' && hasTrouble(troubles, 'failed-jobs') ? 'alarming' : ''}>
            {number(details?.counts[state])}
          </span>,
        ])}
      />
      <Trend of="Waiting jobs" values={trend?.values} />
      {details && (
        <Facts
          facts={[
            ['Workers', details.workerCount > 0 ? number(details.workerCount) : 'none'],
            ['Limits', textOf(details.limits)],
            ['Limits per key', textOf(details.limits.perKey)],
          ]}
        />
      )}
    </>
  ),
  Contents: Jobs,
};

type Limits = NonNullable<JobQueueDetails['limits']['perKey']>;

const textOf = ({ concurrency, rate, fair, ordered }: Limits = {}): string | undefined =>
  joined(
    concurrency !== undefined && `${number(concurrency)} at once`,
    rate && `${number(rate.max)} ${rate.max === 1 ? 'start' : 'starts'} in ${span(rate.perMs)}${burstNote(rate)}`,
    fair && 'keys take turns',
    ordered === false && 'no order within a key',
  ) || undefined;

const HOUR_MS = 3_600_000;
const AGES = [
  ['', 'All'],
  [String(HOUR_MS), 'Older than an hour'],
  [String(24 * HOUR_MS), 'Older than a day'],
  [String(7 * 24 * HOUR_MS), 'Older than a week'],
] as const;

/** The lists beside those of jobs. */
const LISTS = new Map([
  ['workers', { noun: 'worker', nothing: 'No worker is up', columns: ['Worker', 'Runs', 'Time'] }],
  ['schedules', { noun: 'schedule', nothing: 'No stored schedules', columns: ['Schedule', 'Data', 'Time'] }],
]);

function Jobs(props: ViewProps & CardProps<JobQueueDetails>) {
  const { hello, route, ensemble, recipe, now } = props;
  const { counts, isPaused, workerCount = 0 } = recipe.details ?? {};
  const [offer, setOffer] = useState<Offer>();
  const isAlone = route.id !== '';
  // Beside matches, “Retry all” and “Clean up” would seem to mean only those.
  const isWholeList = !isAlone && route.group === '';
  const hasState = JOB_STATES.some((state) => state === route.state) || LISTS.has(route.state);
  useLayoutEffect(() => {
    if (counts && !hasState)
      go({ state: BY_INTEREST.find((state) => counts[state] > 0) ?? 'waiting' }, { replaces: true });
  }, [counts, hasState]);
  const onOffer: OnOffer | undefined = hello.allowsWrites
    ? (name, words, target) =>
        setOffer({
          ...words,
          action: { kind: 'action', path: recipe.path, name, id: target?.id ?? '', state: target?.state ?? '' },
        })
    : undefined;
  const toggle = isPaused ? 'Resume' : 'Pause';
  if (counts === undefined) return null;
  const ended = route.state === 'done' || route.state === 'failed' ? route.state : undefined;
  return (
    <>
      <Contents<JobQueueContents>
        {...props}
        noun="job"
        findBy="id"
        nothing={isWholeList ? `No ${route.state} jobs` : 'No matches to show'}
        above={!isAlone && <JobSearch {...props} hasFailedJobs={counts.failed > 0} onOffer={onOffer} />}
        columns={['Job', 'Data', 'Time', ...(onOffer ? ['Actions'] : [])]}
        {...(isWholeList ? LISTS.get(route.state) : undefined)}
        findLabel="Find a job by id"
        rowsOf={({ jobs, workers, schedules }) =>
          workers?.map((worker) => <WorkerRow key={worker.id} {...{ worker, now }} />) ??
          schedules?.map((schedule) => <ScheduleRow key={schedule.jobId} {...{ schedule, now }} />) ??
          jobs.map((job) => (
            <Row key={job.id} {...{ job, now, isAlone, onOffer }} path={recipe.path} showsState={!isWholeList} />
          ))
        }
      >
        <Choices
          parameter="state"
          chosen={isWholeList ? route.state : ''}
          choices={[
            ...JOB_STATES.map((state) => [state, capitalized(state), counts[state]] as const),
            ['workers', 'Workers', workerCount],
            ['schedules', 'Schedules'],
          ]}
        />
        {onOffer && (
          <button
            type="button"
            onClick={() => onOffer(toggle.toLowerCase(), { title: `${toggle} ${recipe.path}`, verb: toggle })}
          >
            {toggle}
          </button>
        )}
        {onOffer && route.state === 'failed' && isWholeList && counts.failed > 0 && (
          <button
            type="button"
            onClick={() => onOffer('retry-all', { title: 'Retry all failed jobs', verb: 'Retry all' })}
          >
            Retry all
          </button>
        )}
        {onOffer && ended && isWholeList && counts[ended] > 0 && (
          <button
            type="button"
            onClick={() => {
              const words = { title: `Clean up the ${ended} jobs`, verb: 'Clean up', isDangerous: true };
              onOffer('clean-up', { ...words, choice: { label: 'Which jobs', ids: AGES } }, { id: '', state: ended });
            }}
          >
            Clean up
          </button>
        )}
      </Contents>
      {offer && <ActionDialog offer={offer} ensemble={ensemble} onClose={() => setOffer(undefined)} />}
    </>
  );
}

const WorkerRow = ({ worker, now }: { worker: NonNullable<JobQueueContents['workers']>[number]; now: number }) => (
  <tr>
    <td>
      <bdi class="path">{worker.name || 'unnamed'}</bdi> <Marks marks={[['Id', worker.id]]} />
    </td>
    <td>{capitalized(counted(worker.running, 'running job'))}</td>
    <td class="moments">
      <Moment label="Started" at={worker.startedAt} now={now} />
    </td>
  </tr>
);

function ScheduleRow({
  schedule: { name, timing, data, jobId, dueAt },
  now,
}: {
  schedule: StoredSchedule;
  now: number;
}) {
  const href = hrefTo({ id: jobId, page: '' });
  return (
    <tr>
      <td>
        <bdi class="path">{name}</bdi>{' '}
        <Marks
          marks={[
            ['Cron', timing.cron],
            ['Time zone', timing.timeZone],
            ['Every', timing.everyMs && span(timing.everyMs)],
          ]}
        />
      </td>
      <td class="payloads">{data && <PayloadText payload={data} more={href} />}</td>
      <td class="moments">
        <Moment label="Due" at={dueAt} now={now} isPlanned />
        <a href={href}>Show its job</a>
      </td>
    </tr>
  );
}

function Row({
  job,
  path,
  now,
  isAlone,
  showsState,
  onOffer,
}: {
  job: Job;
  path: string;
  now: number;
  isAlone: boolean;
  showsState: boolean;
  onOffer: OnOffer | undefined;
}) {
  const {
    id,
    state,
    data,
    trace,
    priority,
    key,
    addedAt,
    dueAt,
    expiresAt,
    waitsFor,
    startedAt,
    finishedAt,
    durationMs,
    progress,
    schedule,
    attempts,
    crashes,
    worker,
    error,
    stack,
    result,
  } = job;
  const href = hrefTo({ id, page: '' });
  const more = isAlone ? undefined : href;
  const button = (name: string, verb: string, words?: Partial<Offer>) => (
    <button type="button" onClick={() => onOffer?.(name, { title: `${verb}: ${id}`, verb, ...words }, job)}>
      {verb}
    </button>
  );
  return (
    <tr>
      <td>
        <a class="path" href={href}>
          <bdi>{id}</bdi>
        </a>{' '}
        {showsState && <span class={`badge ${TONES[state]}`}>{state}</span>}
        <Marks
          marks={[
            state === 'running' ? ['Attempt', attempts + 1] : ['Attempts', attempts || undefined],
            ['Crashes', crashes || undefined],
            ['Worker', worker],
            ['Priority', priority || undefined],
            ['Key', key],
            ['Schedule', schedule],
          ]}
        />
      </td>
      <td class="payloads">
        {data ? <PayloadText payload={data} more={more} /> : <small>The queue has not kept the data.</small>}
        <Trace trace={trace} />
        {waitsFor && <Inputs {...{ waitsFor, path, more }} />}
        {progress && <PayloadText label="Progress" payload={progress} more={more} />}
        {result && <PayloadText label="Result" payload={result} more={more} />}
        {error && (
          <PayloadText label={finishedAt === undefined ? 'Last error' : 'Error'} payload={error} more={more} isFault />
        )}
        {stack && (
          <details open={isAlone}>
            <summary>Stack</summary>
            <PayloadText payload={stack} more={more} />
          </details>
        )}
      </td>
      <td class="moments">
        <Moment label={state === 'failed' ? 'Failed' : 'Done'} at={finishedAt} now={now} />
        <Moment
          label="Due"
          at={state === 'delayed' || dueAt - addedAt > 1000 ? dueAt : undefined}
          now={now}
          isPlanned={state !== 'running' && finishedAt === undefined}
        />
        {expiresAt !== undefined && startedAt === undefined && finishedAt === undefined && (
          <Moment label={expiresAt > now ? 'Expires' : 'Expired'} at={expiresAt} now={now} isPlanned />
        )}
        {state === 'running' && startedAt !== undefined && (
          <Time label="Running for" text={duration(now - startedAt)} />
        )}
        {durationMs !== undefined && <Time label="Took" text={span(durationMs)} />}
        {startedAt !== undefined && <Time label="Started" text={date(startedAt)} />}
        <Moment label="Added" at={addedAt} now={now} />
      </td>
      {onOffer && (
        <td class="actions">
          {state === 'failed' && button('retry', 'Retry')}
          {state === 'delayed' && button('promote', 'Run now')}
          {finishedAt === undefined && button('cancel', 'Cancel job', { back: 'Keep it' })}
          {state !== 'running' && button('remove', 'Remove', { isDangerous: true })}
        </td>
      )}
    </tr>
  );
}

interface InputsProps {
  readonly waitsFor: NonNullable<Job['waitsFor']>;
  /** Of the job's own queue. */
  readonly path: string;
  /** In a list, the link to the job's own page, which shows more. */
  readonly more: string | undefined;
}

function Inputs({ waitsFor: { first, count }, path, more }: InputsProps) {
  const rest = `and ${number(count - first.length)} more`;
  return (
    <div class="payload">
      <small>Waits for {counted(count, 'job')}</small>
      <ul class="inputs" aria-label="Inputs that are not done">
        {first.map(({ queue, id }, at) => (
          // A job may name an input twice.
          <li key={at}>
            <a class="path" href={hrefTo({ view: 'recipe', path: queue, id })}>
              <bdi>{id}</bdi>
            </a>{' '}
            {queue !== path && (
              <small>
                in <bdi>{shownPath(queue)}</bdi>
              </small>
            )}
          </li>
        ))}
      </ul>
      {count > first.length && <small>{more === undefined ? rest : <a href={more}>{rest}</a>}</small>}
    </div>
  );
}

const Time = ({ label, text }: { label: string; text: string }) => (
  <p>
    <span class="muted">{label}</span> {text}
  </p>
);
