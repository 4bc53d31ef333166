import { useLayoutEffect, useState } from 'preact/hooks';
import type { Job, JobQueueContents, JobQueueDetails, JobState } from '../../src/kind/job-queue.ts';
import { capitalized } from '../../src/wording.ts';
import { number } from '../format.ts';
import type { CardProps, Look } from '../look.ts';
import { ActionDialog, type Offer } from '../part/action-dialog.tsx';
import { Trend } from '../part/chart.tsx';
import { Contents, Marks, Moment, PayloadText, Trace } from '../part/contents.tsx';
import { Choices, Facts } from '../part/controls.tsx';
import { go, hrefTo } from '../route.ts';
import type { ViewProps } from '../view/view.ts';

const STATES: readonly JobState[] = ['waiting', 'delayed', 'running', 'failed', 'done'];
/** The page opens with the first of these that has jobs. */
const BY_INTEREST: readonly JobState[] = ['failed', 'running', 'waiting', 'delayed', 'done'];
const TONES = { waiting: 'slate', delayed: 'violet', running: 'blue', failed: 'error', done: 'good' };

export const look: Look<JobQueueDetails> = {
  singular: 'job queue',
  plural: 'Job queues',
  icon: 'M3.5 7l2 2 3.5-4M3.5 16l2 2 3.5-4M13 7.5h7.5M13 16.5h7.5',
  tone: 'blue',
  summaryOf: ({ details }) => (details?.isPaused ? 'paused' : ''),
  summaryTone: 'warning',
  Body: ({ recipe: { details, trend } }) => (
    <>
      <Facts
        layout="figures"
        facts={STATES.map((state) => [
          capitalized(state),
          <span key={state} class={state === 'failed' && details?.counts.failed ? 'alarming' : ''}>
            {number(details?.counts[state])}
          </span>,
        ])}
      />
      <Trend of="Waiting jobs" values={trend?.values} />
    </>
  ),
  Contents: Jobs,
};

type OnOffer = (name: string, words: Omit<Offer, 'action'>, job?: Job) => void;

function Jobs(props: ViewProps & CardProps<JobQueueDetails>) {
  const { hello, route, ensemble, recipe, now } = props;
  const { counts, isPaused } = recipe.details ?? {};
  const [offer, setOffer] = useState<Offer>();
  const isAlone = route.id !== '';
  const hasState = STATES.some((state) => state === route.state);
  useLayoutEffect(() => {
    if (counts && !hasState)
      go({ state: BY_INTEREST.find((state) => counts[state] > 0) ?? 'waiting' }, { replaces: true });
  }, [counts, hasState]);
  const onOffer: OnOffer | undefined = hello.allowsWrites
    ? (name, words, job) =>
        setOffer({
          ...words,
          action: { kind: 'action', path: recipe.path, name, id: job?.id ?? '', state: job?.state ?? '' },
        })
    : undefined;
  const toggle = isPaused ? 'Resume' : 'Pause';
  if (counts === undefined) return null;
  return (
    <>
      <Contents<JobQueueContents>
        {...props}
        noun="job"
        findBy="id"
        nothing={`No ${route.state} jobs`}
        columns={['Job', 'Data', 'Time', ...(onOffer ? ['Actions'] : [])]}
        rowsOf={({ jobs }) => jobs.map((job) => <Row key={job.id} {...{ job, now, isAlone, onOffer }} />)}
      >
        <Choices
          parameter="state"
          chosen={isAlone ? '' : route.state}
          choices={STATES.map((state) => [state, capitalized(state), counts[state]])}
        />
        {onOffer && (
          <button
            type="button"
            onClick={() => onOffer(toggle.toLowerCase(), { title: `${toggle} ${recipe.path}`, verb: toggle })}
          >
            {toggle}
          </button>
        )}
        {onOffer && route.state === 'failed' && !isAlone && counts.failed > 0 && (
          <button
            type="button"
            onClick={() => onOffer('retry-all', { title: 'Retry all failed jobs', verb: 'Retry all' })}
          >
            Retry all
          </button>
        )}
      </Contents>
      {offer && <ActionDialog offer={offer} ensemble={ensemble} onClose={() => setOffer(undefined)} />}
    </>
  );
}

function Row({
  job,
  now,
  isAlone,
  onOffer,
}: {
  job: Job;
  now: number;
  isAlone: boolean;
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
    finishedAt,
    attempts,
    crashes,
    worker,
    error,
    stack,
    result,
  } = job;
  const href = hrefTo({ id, page: '' });
  const more = isAlone ? undefined : href;
  const button = (name: string, verb: string) => (
    <button
      type="button"
      onClick={() => onOffer?.(name, { title: `${verb}: ${id}`, verb, isDangerous: name === 'remove' }, job)}
    >
      {verb}
    </button>
  );
  return (
    <tr>
      <td>
        <a class="path" href={href}>
          <bdi>{id}</bdi>
        </a>{' '}
        {isAlone && <span class={`badge ${TONES[state]}`}>{state}</span>}
        <Marks
          marks={[
            state === 'running' ? ['Attempt', attempts + 1] : ['Attempts', attempts || undefined],
            ['Crashes', crashes || undefined],
            ['Worker', worker],
            ['Priority', priority || undefined],
            ['Key', key],
          ]}
        />
      </td>
      <td class="payloads">
        {data ? <PayloadText payload={data} more={more} /> : <small>The queue has not kept the data.</small>}
        <Trace trace={trace} />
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
          isPlanned={state === 'delayed'}
        />
        <Moment label="Added" at={addedAt} now={now} />
      </td>
      {onOffer && (
        <td class="actions">
          {state === 'failed' && button('retry', 'Retry')}
          {state === 'delayed' && button('promote', 'Run now')}
          {state !== 'running' && button('remove', 'Remove')}
        </td>
      )}
    </tr>
  );
}
