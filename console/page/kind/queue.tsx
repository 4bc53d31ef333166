import type { QueueContents, QueueDetails, QueueItem } from '../../src/kind/queue.ts';
import { duration, number } from '../format.ts';
import type { Look } from '../look.ts';
import { Trend } from '../part/chart.tsx';
import { Contents, Marks, Moment, PayloadText, Trace } from '../part/contents.tsx';
import { Facts, PathLink } from '../part/controls.tsx';
import { hrefTo, nameOf } from '../route.ts';

export const look: Look<QueueDetails> = {
  singular: 'queue',
  plural: 'Queues',
  icon: 'M4 7v10M8 7v10M12 7v10M17 8l4 4-4 4',
  tone: 'blue',
  summaryOf: ({ active }) => (active > 0 ? `${number(active)} in progress` : ''),
  Body({ recipe: { waiting, trend, oldestAt, details }, now }) {
    const dueAt = details?.firstDueAt;
    const age = oldestAt === undefined ? '–' : duration(now - oldestAt);
    return (
      <>
        <Facts
          layout="figures"
          facts={[
            ['Depth', number(waiting)],
            ['In / s', number(trend?.added)],
            ['Out / s', number(trend?.removed)],
            dueAt === undefined
              ? ['Oldest', age]
              : dueAt > now
                ? ['First due in', duration(dueAt - now)]
                : ['Due for', duration(now - Math.max(dueAt, oldestAt ?? 0))],
          ]}
        />
        <Trend of="Depth" values={trend?.values} />
      </>
    );
  },
  Contents: (props) => (
    <Contents<QueueContents>
      {...props}
      noun="item"
      findBy="id or name"
      nothing="The queue is empty"
      columns={['Item', 'Data', 'Time']}
      rowsOf={({ items }) =>
        items.map((item) => <Row key={item.path} item={item} now={props.now} isAlone={props.route.id !== ''} />)
      }
    />
  ),
};

function stateOf({ takenBy, dueAt = 0, retryAt = 0 }: QueueItem, now: number): [label: string, tone: string] {
  if (takenBy !== undefined) return ['in progress', 'blue'];
  if (retryAt > now) return ['retry pause', 'amber'];
  return dueAt > now ? ['delayed', 'violet'] : ['waiting', 'slate'];
}

function Row({ item, now, isAlone }: { item: QueueItem; now: number; isAlone: boolean }) {
  const {
    path,
    id,
    priority,
    addedAt,
    dueAt,
    retryAt = 0,
    failures,
    crashes,
    takenBy,
    values,
    valueCount,
    problem,
  } = item;
  const [state, tone] = stateOf(item, now);
  const href = hrefTo({ id: nameOf(path), page: '' });
  return (
    <tr>
      <td>
        <a class="path" href={href}>
          <bdi>{id || `#${Number(/\d{9,10}$/.exec(path))}`}</bdi>
        </a>{' '}
        <span class={`badge ${tone}`}>{state}</span>
        <Marks
          marks={[
            ['Priority', priority],
            ['Failed attempts', failures || undefined],
            ['Crashes', crashes || undefined],
            ['Session', takenBy],
            ['Values', valueCount > 1 ? number(valueCount) : undefined],
            [
              'Znode',
              isAlone ? (
                <PathLink key="znode" path={path}>
                  {nameOf(path)}
                </PathLink>
              ) : undefined,
            ],
          ]}
        />
      </td>
      <td class="payloads">
        {problem && <p class="fault">{problem}</p>}
        {values.map(({ data, trace }) => (
          <>
            <PayloadText payload={data} more={isAlone ? undefined : href} />
            <Trace trace={trace} />
          </>
        ))}
        {valueCount > values.length && <small>and {number(valueCount - values.length)} more</small>}
      </td>
      <td class="moments">
        {/* A time of 0 means at once. */}
        <Moment label="Due" at={dueAt || undefined} now={now} isPlanned />
        <Moment label="Retry" at={retryAt > now ? retryAt : undefined} now={now} isPlanned />
        <Moment label="Added" at={addedAt} now={now} />
      </td>
    </tr>
  );
}
