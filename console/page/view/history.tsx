import { useState } from 'preact/hooks';
import { capitalized, shownPath } from '../../src/wording.ts';
import type { Sample } from '../feed.ts';
import { number, time } from '../format.ts';
import { Changes, changesOf } from '../part/changes.tsx';
import { Chart, type Point } from '../part/chart.tsx';
import { Choices, Empty, Filter, Pager, pageOf } from '../part/controls.tsx';
import type { View, ViewProps } from './view.ts';

const PAGE_SIZE = 100;
const TOPICS = [
  ['', 'All'],
  ['recipe', 'Recipes'],
  ['znode', 'Znodes'],
  ['ensemble', 'Servers'],
] as const;

export const historyView: View = { name: 'history', title: 'History', Content: History };

function History({ hello, route, ensemble, report }: ViewProps) {
  const [pausedAt, setPausedAt] = useState<number>();
  const filter = route.filter.trim().toLowerCase();
  const changes = changesOf(
    ensemble,
    ({ at, topic, path, text, by }) =>
      at <= (pausedAt ?? at) &&
      topic === (route.kind || topic) &&
      [path, path && shownPath(path), text, by].join(' ').toLowerCase().includes(filter),
  );
  const from = pageOf(route) * PAGE_SIZE;
  const { samples } = ensemble;
  return (
    <>
      <div class="cards fitted">
        {!hello.isMounted && <Rate title="Requests" tone="blue" samples={samples} rate="requests" />}
        {!hello.isMounted && <Rate title="Writes" tone="violet" samples={samples} rate="writes" />}
        <Rate title="Changes in followed folders" tone="green" samples={samples} rate="changes" />
      </div>
      <div class="bar">
        <Choices parameter="kind" chosen={route.kind} choices={TOPICS} />
        <span class="grow" />
        <button type="button" onClick={() => setPausedAt(pausedAt ? undefined : report.now)}>
          {pausedAt ? 'Resume' : 'Pause'}
        </button>
        <Filter route={route} label="Filter the changes" />
      </div>
      {changes.length > 0 ? (
        <Changes changes={changes.slice(from, from + PAGE_SIZE)} />
      ) : (
        <Empty title="No changes yet">
          The history begins when the page opens. It covers the servers, the recipes and the open folders.
        </Empty>
      )}
      <Pager route={route} total={changes.length} size={PAGE_SIZE} />
    </>
  );
}

function Rate({
  title,
  tone,
  samples,
  rate,
}: {
  title: string;
  tone: string;
  samples: readonly Sample[];
  rate: Exclude<keyof Sample, 'at'>;
}) {
  const points = samples.map((sample): Point => [sample.at, sample[rate]]);
  const [first, last] = [samples[0], samples.at(-1)];
  return (
    <section class={`card rate ${tone}`} aria-label={title}>
      <div class="bar spread">
        <h2>{title}</h2>
        <p>
          <strong>{number(last?.[rate])}</strong> <small>/ s</small>
        </p>
      </div>
      <Chart
        points={points}
        label={`${capitalized(rate)} a second`}
        ends={first && last ? [time(first.at), time(last.at)] : ['', '']}
      />
    </section>
  );
}
