/** The list on a recipe's page, and the parts of its rows. */
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { CONTENTS_PAGE_SIZE, type ContentsQuery, type Payload } from '../../src/api.ts';
import { indentJson } from '../bytes.ts';
import { ago, date, duration, size } from '../format.ts';
import { go, hrefTo, type Route } from '../route.ts';
import type { ViewProps } from '../view/view.ts';
import { Empty, Notice, Pager, pageOf } from './controls.tsx';

/** From this pause on, the list says how old it is. */
const SLOW_MS = 3000;

export const contentsQueryOf = (route: Route): ContentsQuery => ({
  state: route.state,
  id: route.id,
  from: pageOf(route) * CONTENTS_PAGE_SIZE,
  ...(route.group !== '' && { group: route.group }),
});

interface Props<Value> extends ViewProps {
  readonly noun: string;
  readonly findBy: string;
  /** Of the search field, if that finds something else than the list shows. */
  readonly findLabel?: string;
  /** The title for an empty list. */
  readonly nothing: string;
  readonly columns: readonly string[];
  /** Tabs and buttons, before the search field. */
  readonly children?: ComponentChildren;
  /** Between those and the list. */
  readonly above?: ComponentChildren;
  rowsOf(value: Value): readonly ComponentChildren[];
}

export function Contents<Value extends { total: number }>(props: Props<Value>) {
  const { route, report, ensemble, state, update, noun, findBy, nothing, columns, rowsOf, children } = props;
  const reported = report.selected?.contents;
  const isCurrent = JSON.stringify(reported?.query) === JSON.stringify(contentsQueryOf(route));
  const contents = isCurrent ? reported : undefined;
  // The back end's module of the same kind has made this value.
  const value = contents && (ensemble.contents as Value | undefined);
  const rows = value && rowsOf(value);
  // The pager stays while the next page loads, so that its link keeps the focus.
  const total = useRef(0);
  total.current = value?.total ?? total.current;
  const { secrets = 'none', problem } = contents ?? {};
  const whyNoRows = (count: number): string => {
    if (route.id !== '') return `No ${noun} has the ${findBy} “${route.id}”`;
    if (count === 0) return nothing;
    return count > contentsQueryOf(route).from
      ? `These ${noun}s change too fast to show`
      : 'The list ends before this page';
  };
  useLayoutEffect(() => () => update({ revealed: undefined }), [route.path]);
  return (
    <>
      <div class="bar tools">
        {children}
        <span class="grow" />
        {secrets !== 'none' && (
          <button type="button" onClick={() => update({ revealed: secrets === 'hidden' ? route : undefined })}>
            {secrets === 'hidden' ? 'Show secrets' : 'Hide secrets'}
          </button>
        )}
        <Find key={route.id} id={route.id} label={props.findLabel ?? `Find by ${findBy}`} />
      </div>
      {props.above}
      {problem && <Notice level="warning">{problem}</Notice>}
      {contents && contents.pauseMs >= SLOW_MS && (
        <div class="bar">
          <small>
            Read {ago(contents.readAt, report.now)}. This long list is read every {duration(contents.pauseMs)}.
          </small>
          <button type="button" class="chip offer" onClick={() => update({ refreshes: state.refreshes + 1 })}>
            Read it now
          </button>
        </div>
      )}
      {rows === undefined && !problem && <Empty title="Loading…" />}
      {rows?.length === 0 && <Empty title={whyNoRows(value?.total ?? 0)} />}
      {rows !== undefined && rows.length > 0 && (
        <table class={`entries ${route.id && 'alone'}`} aria-label={`The ${noun}s`}>
          <thead>
            <tr>
              {columns.map((column) => (
                <th key={column}>{column}</th>
              ))}
            </tr>
          </thead>
          <tbody>{rows}</tbody>
        </table>
      )}
      {route.id !== '' && (
        <div class="bar pager">
          <a class="button" href={hrefTo({ id: '', page: '' })}>
            Back to the list
          </a>
        </div>
      )}
      <Pager route={route} total={total.current} size={CONTENTS_PAGE_SIZE} />
    </>
  );
}

function Find({ id, label }: { id: string; label: string }) {
  const [draft, setDraft] = useState(id);
  const onSubmit = (event: Event): void => {
    event.preventDefault();
    go({ id: draft.trim(), page: '' });
  };
  return (
    <form class="find" onSubmit={onSubmit}>
      <input
        type="search"
        aria-label={label}
        placeholder={label}
        value={draft}
        onInput={(event) => setDraft(event.currentTarget.value)}
      />
      <button type="submit">Find</button>
    </form>
  );
}

/** Small facts below an entry's name. Leaves out those without a value. */
export const Marks = ({ marks }: { marks: readonly (readonly [string, ComponentChildren])[] }) => (
  <>
    {marks.map(
      ([name, value]) =>
        value !== undefined && (
          <small key={name} class="mark">
            {name} <bdi>{value}</bdi>
          </small>
        ),
    )}
  </>
);

/** Only a planned time can be in the future. Another one that seems to be is the work of unequal clocks. */
export function Moment({
  label,
  at,
  now,
  isPlanned,
}: {
  label: string;
  at: number | undefined;
  now: number;
  isPlanned?: boolean;
}) {
  if (at === undefined) return null;
  return (
    <p title={date(at)}>
      <span class="muted">{label}</span> {isPlanned && at > now ? `in ${duration(at - now)}` : ago(at, now)}
    </p>
  );
}

interface PayloadProps {
  readonly payload: Payload;
  readonly label?: string;
  /** In a list, the link to the entry's own page, which shows more. */
  readonly more: string | undefined;
  readonly isFault?: boolean;
}

export function PayloadText({ payload, label, more, isFault }: PayloadProps) {
  const { form, text, bytes, isCut, isUnzipped } = payload;
  const shown = useMemo(() => (more === undefined && indentJson(text)) || text, [text, more]);
  const isPartial = isCut || form === 'large';
  const note = [
    form === 'secret' && 'Hidden, because a name looks secret.',
    form === 'large' && `Too large to show here: ${size(bytes)} as stored.`,
    form === 'hex' && `Binary, ${size(bytes)}.`,
    form === 'text' && isCut && `The beginning of ${size(bytes)}.`,
    form === 'text' && text === '' && 'No data.',
    isUnzipped && text !== '' && 'Unzipped.',
  ].filter(Boolean);
  return (
    <div class={isFault ? 'payload fault' : 'payload'}>
      {label && <small>{label}</small>}
      {text !== '' && <code>{shown}</code>}
      {note.length > 0 && (
        <small>
          {note.join(' ')} {isPartial && more !== undefined && <a href={more}>Show more</a>}
        </small>
      )}
    </div>
  );
}

export const Trace = ({ trace }: { trace: Payload | undefined }) =>
  trace?.text ? <small class="mark">Trace {trace.text}</small> : null;
